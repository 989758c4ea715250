// Runs inside the namespaces of test/support/rig/run-rig.ts: a consensus-based cluster starts with agents of the last release,
// which are upgraded one by one while a client writes to every member. Sites fail and rejoin while the releases are
// mixed, and finally one site is downgraded. Prints one line for each step, and then how many acknowledged writes each
// member lacks.
import { fileURLToPath } from "node:url";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { type RigAgents, startRigAgents } from "../../support/rig/agents.ts";
import { startClientProcess } from "../../support/rig/client-process.ts";
import { logProgress } from "../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName, RIG_SITES } from "../../support/rig/sites.ts";
import { until } from "../../support/until.ts";
import { twoReleases } from "./two-releases.ts";
import { type AcknowledgedWrite, printWrittenIds, runWriter } from "../../support/rig/writer.ts";

const [role = "main", directory = "", released = ""] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const HEALTHY_WITHIN_MS = 90_000;
const ARRIVES_WITHIN_MS = 10_000;
const printLine = (what: unknown) => process.stdout.write(`${JSON.stringify(what)}\n`);
const { options, replaceAgent } = twoReleases(released);

/** Waits until every site's agent reports that it can commit. */
const waitUntilHealthy = (agents: RigAgents) =>
  until("every site can commit", HEALTHY_WITHIN_MS, async () => {
    const all = await Promise.all(RIG_SITES.map(agents.status));
    return all.every((each) => each?.frontend.report?.ableToCommit === true) ? true : null;
  });

async function missingKeys(site: RigSiteName, acknowledged: readonly AcknowledgedWrite[]): Promise<string[]> {
  const argv = ["ip", "netns", "exec", site, process.execPath, self, "list", rigAddressOf(site)];
  const storedKeys = new Set((await runCommandOk(argv)).stdout.split("\n"));
  return acknowledged.map(({ id }) => id).filter((id) => !storedKeys.has(id));
}

async function main(): Promise<void> {
  const agents = await startRigAgents(directory, {
    frontend: true,
    listRole: [],
    example: "etcd",
    ...options,
  });
  const acknowledged: AcknowledgedWrite[] = [];
  const replaced = async (site: RigSiteName, release: "last" | "this") => {
    const awayMs = await replaceAgent(agents, site, release);
    await waitUntilHealthy(agents);
    printLine({ step: release === "this" ? "upgrade" : "downgrade", site, awayMs });
  };
  try {
    await waitUntilHealthy(agents);
    const client = await startClientProcess<AcknowledgedWrite>([process.execPath, self, "write"], (one) => {
      acknowledged.push(one);
    });
    await until("writes are acknowledged", 10_000, () => acknowledged[0] ?? null);
    await replaced("frankfurt", "this");
    for (const site of ["paris", "frankfurt"] as const) {
      await agents.lose(site);
      const before = acknowledged.length;
      await until("the others acknowledge", 20_000, () => (acknowledged.length > before + 50 ? true : null));
      await agents.comeBack(site);
      await waitUntilHealthy(agents);
      printLine({ step: "lost", site });
    }
    await replaced("london", "this");
    await replaced("paris", "this");
    await replaced("london", "last");
    client.process.kill("SIGKILL");
    await client.read;
    for (const site of RIG_SITES) {
      const missing = await until(
        "what is on its way arrives",
        ARRIVES_WITHIN_MS,
        async () => {
          const lacking = await missingKeys(site, acknowledged);
          return lacking.length === 0 ? lacking : null;
        },
        500,
      ).catch(() => missingKeys(site, acknowledged));
      printLine({ site, acknowledged: acknowledged.length, missing: missing.length });
    }
    process.exit(0); // this also kills every other process in the namespace
  } catch (cause) {
    logProgress(await agents.diagnostics());
    throw cause;
  }
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main,
  write: () => runWriter("etcd"),
  list: () => printWrittenIds("etcd", directory),
};
await ROLES[role]?.();
