// Runs inside the namespaces of test/support/rig/run-rig.ts: switches a volume over to a site that cannot take it.
// Prints one JSON line.
import assert from "node:assert/strict";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { runRigDrill } from "../../support/rig/rig-drill.ts";
import { until } from "../../support/until.ts";

const [, directory = ""] = process.argv.slice(2);

async function drill(agents: RigAgents): Promise<unknown> {
  const first = await agents.untilHealthy(120_000);
  const { primary } = first;
  const target = primary === "paris" ? "frankfurt" : "paris";
  const switchOver = () => agents.runCli(primary, "switchover", "--to", target);
  const show = async (verb: string) =>
    (await runCommand(outlastCommand(verb, "-f", `${directory}/plan.yaml`))).stdout;
  const status = () => show("status");
  /** The site has a mount namespace of its own. */
  async function atTarget(script: string): Promise<void> {
    const pattern = ` agent .*${directory}/${target}`;
    const pid = (await runCommandOk(["pgrep", "--oldest", "--full", pattern])).stdout.trim();
    await runCommandOk(["nsenter", "--mount", "--pid", `--target=${pid}`, "sh", "-ec", script]);
  }

  agents.killAgent(target);
  assert.match((await switchOver()).stderr, /does not answer/);
  await agents.reviveAgent(target);

  await atTarget(`cd ${directory}; mkdir dev; cp -a /dev/null /dev/urandom dev; mount --bind dev /dev`);
  await until("a problem", 30_000, async () => (await status()).includes("/dev/fuse does not exist"));
  assert.match((await switchOver()).stderr, /cannot be promoted: .dev.fuse/);
  await atTarget("umount --lazy /dev");
  await until("a healthy status", 60_000, async () => !(await status()).includes("/dev/fuse"));
  assert.deepEqual(await agents.untilHealthy(60_000), first, "a refusal does not disturb the primary");

  await atTarget("mount --bind /dev/null /dev/fuse"); // no check notices this
  assert.match((await switchOver()).stderr, /ANOTHER_SERVES/);
  assert.equal((await agents.untilHealthy(60_000)).primary, primary);
  assert.match(await status(), /PROMOTION_ABANDONED/);
  assert.match(await show("history"), /did not take over/);

  await atTarget("umount /dev/fuse");
  agents.killAgent(target);
  await agents.reviveAgent(target);
  await agents.untilHealthy(60_000);
  return { isRepaired: (await agents.moveTo(target)).primary === target };
}

await runRigDrill(directory, { frontend: false, listRole: [], example: "volume" }, drill);
