// Runs inside the namespaces of test/support/rig/run-rig.ts: switches over a volume whose application
// writes a file only while it shuts down. Prints one JSON line.
// Arguments: the example whose strategy is used, then the scenario of each switchover.
import { existsSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { fetchFailoverHistory } from "../../../src/failover/client/history.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { isProcessRunning, parseProcessIdentity } from "../../../src/platform/runtime/process-identity.ts";
import { outlastCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { runRigDrill } from "../../support/rig/rig-drill.ts";
import { isolateRigSite, reconnectRigSite } from "../../support/rig/sites.ts";
import { until } from "../../support/until.ts";

const [, directory = "", example = "", ...scenarios] = process.argv.slice(2);
/** The application deletes this file when it gets its stop signal. */
const shutdownFile = join(directory, "shutdown-ms");

const APPLICATION = `
const fs = require("node:fs");
const [address, port, shutdownFile] = process.argv.slice(1);
const failures = fs.existsSync(shutdownFile + ".fails") ? fs.readFileSync(shutdownFile + ".fails", "utf8") : "";
if (failures !== "") { fs.writeFileSync(shutdownFile + ".fails", failures.slice(1)); process.exit(1); }
require("node:net").createServer((socket) => socket.on("error", () => {}).end()).listen(Number(port), address);
process.on("SIGTERM", () => {
  const shutdownMs = Number(fs.readFileSync(shutdownFile, "utf8"));
  fs.rmSync(shutdownFile);
  setTimeout(() => {
    fs.appendFileSync("shutdowns", "x");
    process.exit(0);
  }, shutdownMs);
});`.replaceAll("\n", " ");

const { strategy, objectives } = await loadPlan(`examples/${example}.yaml`);
const withApplication = (plan: Plan): Plan => ({
  ...plan,
  strategy,
  objectives,
  workload: {
    ...plan.workload,
    program: {
      command: [process.execPath, "-e", APPLICATION, "{address}", "{port}", shutdownFile],
      port: 6379,
      probe: { kind: "tcp" },
      probeTimeoutMs: 1_000,
      stop: "SIGTERM",
    },
  },
});

const agentPidAt = async (site: string): Promise<string> =>
  (await runCommandOk(["pgrep", "--oldest", "--full", ` agent .*${directory}/${site}`])).stdout.trim();

/** Each site has a mount namespace of its own. */
async function outputAt(site: string, script: string): Promise<string> {
  const pid = await agentPidAt(site);
  const command = `cd ${directory}/${site}/member; ${script}`;
  return (await runCommandOk(["nsenter", "--mount", `--target=${pid}`, "sh", "-c", command])).stdout.trim();
}

/** How long the application takes to shut down. Even "saves" takes longer than the lease lasts and than any other stop allows. */
const SHUTDOWN_MS = {
  saves: 2_500,
  hangs: 600_000,
  "fails-to-start": 0,
  "agent-killed": 2_500,
  "target-isolated": 2_500,
} as const;
type SwitchoverScenario = keyof typeof SHUTDOWN_MS;

async function switchOver(agents: RigAgents, scenario: SwitchoverScenario) {
  const { primary } = await agents.untilHealthy(60_000);
  const target = primary === "paris" ? "frankfurt" : "paris";
  await writeFile(shutdownFile, String(SHUTDOWN_MS[scenario]));
  if (scenario === "fails-to-start") await writeFile(`${shutdownFile}.fails`, "xx");
  const switchover = agents.runCli(primary, "switchover", "--to", target);
  await until("the application gets its stop signal", 60_000, () => !existsSync(shutdownFile));
  if (scenario === "agent-killed") {
    agents.killAgent(primary);
    await until("the agent is dead", 5_000, async () => (await agents.status(primary)) === null);
    await agents.reviveAgent(primary);
  } else if (scenario === "target-isolated") {
    await isolateRigSite(target);
    const log = () => readFileSync(join(directory, primary, "member.log"), "utf8");
    await until("the primary gives up", 60_000, () =>
      /has not received the final snapshot|could not be flushed/.test(log()),
    );
    await reconnectRigSite(target);
  }
  const serving = await agents.untilHealthy(60_000);
  const { code, stdout, stderr } = await switchover;
  const plan = await loadPlan(join(directory, "plan.yaml"));
  const history = await fetchFailoverHistory(plan, serving.primary, AbortSignal.timeout(10_000));
  return {
    code,
    isWarned: (stdout + stderr).includes("not handed over cleanly"),
    hasMoved: serving.primary === target,
    savedShutdowns: (await outputAt(serving.primary, "find disk -name shutdowns -exec cat {} +")).length,
    preserved: await outputAt(primary, "ls volume volume/moments | grep only-here; true"),
    lost:
      history?.items.findLast(({ epoch }) => epoch === serving.epoch)?.reallyLost?.transactions ?? "unknown",
  };
}

/** Stops the primary's agent without a switchover, while the application's shutdown hangs. */
async function stopAgent(agents: RigAgents) {
  const { primary } = await agents.untilHealthy(60_000);
  await writeFile(shutdownFile, String(SHUTDOWN_MS.hangs));
  const application = parseProcessIdentity(
    readFileSync(join(directory, primary, "member/engine.process"), "utf8"),
  );
  const isRunning = () => application !== null && isProcessRunning(application);
  const [wasRunning, pid] = [isRunning(), await agentPidAt(primary)];
  process.kill(Number(pid), "SIGTERM");
  await until("the agent has exited", 60_000, () => !existsSync(`/proc/${pid}/cwd`));
  return { wasRunning, isRunning: isRunning() };
}

const MOUNT_INSIDE = "mkdir -p outside && mount --mkdir --bind outside disk/nested";

/** A refusal would only turn this switchover into a failover. */
async function stopAgentWithNestedMount(agents: RigAgents) {
  const { primary } = await agents.untilHealthy(60_000);
  await writeFile(shutdownFile, String(SHUTDOWN_MS.saves));
  await outputAt(primary, MOUNT_INSIDE);
  const pid = await agentPidAt(primary);
  process.kill(Number(pid), "SIGTERM");
  await until("the agent has exited", 90_000, () => !existsSync(`/proc/${pid}/cwd`));
  const target = primary === "paris" ? "frankfurt" : "paris";
  return {
    savedShutdowns: (await outputAt(target, "find disk -name shutdowns -exec cat {} +")).length,
    isWarned: readFileSync(join(directory, primary, "member.log"), "utf8").includes(
      "disk/nested is not replicated",
    ),
  };
}

async function switchOverWithNestedMount(agents: RigAgents) {
  const { primary } = await agents.untilHealthy(60_000);
  await writeFile(shutdownFile, "0");
  await outputAt(primary, MOUNT_INSIDE);
  const target = primary === "paris" ? "frankfurt" : "paris";
  const { code, stdout, stderr } = await agents.runCli(primary, "switchover", "--to", target);
  return {
    code,
    isNamed: (stdout + stderr).includes("disk/nested is not replicated"),
    hasMoved: !existsSync(shutdownFile),
  };
}

const OTHER_SCENARIOS: Record<string, (agents: RigAgents) => Promise<object>> = {
  "agent-stopped": stopAgent,
  "nested-mount": switchOverWithNestedMount,
  "stopped-with-nested-mount": stopAgentWithNestedMount,
};

await runRigDrill(
  directory,
  {
    frontend: false,
    listRole: [],
    example: "any-program",
    readHostname: false,
    change: withApplication,
    ...(scenarios.includes("stopped-with-nested-mount") && {
      agentCommand: (...args: string[]) => outlastCommand("agent", ...args, "--switchover-on-stop"),
    }),
  },
  async (agents) => {
    const results = [];
    for (const scenario of scenarios)
      results.push(
        await (OTHER_SCENARIOS[scenario]?.(agents) ?? switchOver(agents, scenario as SwitchoverScenario)),
      );
    return results;
  },
);
