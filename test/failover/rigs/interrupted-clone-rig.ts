// Runs inside the namespaces of test/support/rig/run-rig.ts: an empty site is being cloned when its link fails briefly, and
// then its source fails for good. Prints one JSON line.
import { rmSync } from "node:fs";
import type { Plan } from "../../../src/core/plan/plan.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { runRigDrill } from "../../support/rig/rig-drill.ts";
import { RIG_SITES, setRigPartition } from "../../support/rig/sites.ts";
import {
  administer,
  rigMemberDirectory,
  USER_DATABASE_AGENTS,
  withUserDatabases,
} from "../../support/rig/user-databases.ts";
import { until } from "../../support/until.ts";

const [, directory = ""] = process.argv.slice(2);
const OUTAGE_MS = 15_000;

async function drill(agents: RigAgents): Promise<unknown> {
  const { primary } = await agents.untilHealthy(120_000);
  const [empty = primary, standby = primary] = RIG_SITES.filter((site) => site !== primary);
  const newestPid = async (condition: string): Promise<number | null> => {
    const text = `SELECT max(pid) AS pid FROM pg_stat_activity WHERE ${condition}`;
    return (await administer(directory, primary, "postgres", text)).rows[0]?.["pid"];
  };
  const cloneSender = () => newestPid("application_name LIKE 'clone%'");
  await agents.lose(empty);
  rmSync(rigMemberDirectory(directory, empty), { recursive: true });
  // The clone waits for a checkpoint, and so lasts as long as that of a large database.
  agents.rigSites
    .get(primary)
    ?.runInBackground(`kill -STOP ${await newestPid("backend_type = 'checkpointer'")}`);
  await agents.comeBack(empty);
  const sender = await until("the clone begins", 90_000, cloneSender);
  await setRigPartition([empty], [primary], true);
  await clock.sleep(OUTAGE_MS);
  await setRigPartition([empty], [primary], false);
  await clock.sleep(OUTAGE_MS);
  const isSameClone = (await cloneSender()) === sender;

  await agents.lose(primary);
  const lostAtMs = clock.nowMs();
  await until("the site turns to the new primary", 120_000, async () => {
    const recovery = (await agents.status(empty))?.recovery;
    return recovery?.copy?.source === standby || recovery?.role === "standby";
  });
  const turnedAfterMs = Math.round(clock.nowMs() - lostAtMs);
  await agents.comeBack(primary);
  await agents.untilHealthy(180_000);
  return { isSameClone, turnedAfterMs };
}

/** A needless failover on a busy machine would end the clone too. */
const withTolerance = (plan: Plan): Plan =>
  withUserDatabases({ ...plan, strategy: { ...plan.strategy, toleranceMs: 3_000 } as Plan["strategy"] });

await runRigDrill(directory, { ...USER_DATABASE_AGENTS, change: withTolerance }, drill);
