// Runs inside the namespaces of test/support/rig/run-rig.ts: operator interference under a client's writes. All sites are
// power-cycled, a standby is promoted without the agent's knowledge, and the store is restored from an old backup.
// Prints one JSON line.
import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { type RigAgents } from "../../support/rig/agents.ts";
import { startClientProcess } from "../../support/rig/client-process.ts";
import { missingWritesAt, logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { type RigSiteName, RIG_SITES } from "../../support/rig/sites.ts";
import { type AcknowledgedWrite, printWrittenIds, runWriter } from "../../support/rig/writer.ts";
import { until } from "../../support/until.ts";

const [role = "main", directory = ""] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const acknowledged: AcknowledgedWrite[] = [];

const missing = async (agents: RigAgents) => (await missingWritesAt(RIG_SITES, agents, acknowledged)).length;

const everywhere = (act: (site: RigSiteName) => Promise<void>) => Promise.all(RIG_SITES.map(act));

const main = () =>
  runRigDrill(directory, { frontend: false, listRole: [process.execPath, self, "list"] }, drill);

async function drill(agents: RigAgents): Promise<unknown> {
  const first = await agents.untilHealthy(60_000);
  const writer = await startClientProcess<AcknowledgedWrite>([process.execPath, self, "write"], (one) => {
    acknowledged.push(one);
  });
  await until("writes are acknowledged", 10_000, () => acknowledged[0] ?? null);
  await clock.sleep(1_000);

  await everywhere(agents.lose);
  const old = join(directory, "old-store");
  await everywhere((site) => cp(join(directory, site, "store"), join(old, site), { recursive: true }));
  let fromMs = clock.nowMs();
  await everywhere(agents.comeBack);
  const again = await agents.untilHealthy(60_000);
  const blackStart = { ...again, tookMs: Math.round(clock.nowMs() - fromMs), missing: await missing(agents) };
  logProgress(`switched off and on: ${JSON.stringify(blackStart)}`);

  // Promote the standby as pg_ctl does, with a file and a signal to the server.
  const standby = RIG_SITES.find((site) => site !== again.primary) as RigSiteName;
  const data = join(directory, standby, "member", "data");
  const [server] = (await readFile(join(data, "postmaster.pid"), "utf8")).split("\n");
  await writeFile(join(data, "promote"), "");
  agents.rigSites.get(standby)?.runInBackground(`kill -USR1 ${server}`);
  fromMs = clock.nowMs();
  await until("it is noticed", 20_000, async () => {
    const standbyStatus = await agents.status(standby);
    const streams = (await agents.status(again.primary))?.recovery?.standbys.some(
      ({ site }) => site === standby,
    );
    return streams === false || standbyStatus?.recovery?.role !== "standby" ? true : null;
  });
  // The primary may not have noticed the standby's absence yet, so check the standby's own status first.
  await until("it is a standby again", 60_000, async () =>
    (await agents.status(standby))?.recovery?.role === "standby" ? true : null,
  );
  const after = await agents.untilHealthy(60_000);
  const warnedSites = async () =>
    (await Promise.all(RIG_SITES.map(agents.status))).flatMap((status) =>
      status?.recovery?.readiness?.problems.some(({ code }) => code === "DIVERGENT_WRITES_UNREVIEWED")
        ? [status.site]
        : [],
    );
  await until("the promotion is reported", 30_000, async () => (await warnedSites()).length > 0);
  const warned = await warnedSites();
  await removeTree(join(directory, standby, "unreviewed-writes.txt"));
  await until("the warning ends", 30_000, async () => (await warnedSites()).length === 0);
  const promoted = {
    warned,
    ...after,
    standby,
    tookMs: Math.round(clock.nowMs() - fromMs),
    missing: await missing(agents),
  };
  logProgress(`promoted by hand: ${JSON.stringify(promoted)}`);

  await everywhere(agents.lose);
  await everywhere(async (site) => {
    await removeTree(join(directory, site, "store"));
    await cp(join(old, site), join(directory, site, "store"), { recursive: true });
  });
  fromMs = clock.nowMs();
  await everywhere(agents.comeBack);
  const distrust = await until("nobody believes the store", 60_000, async () => {
    const statuses = await Promise.all(RIG_SITES.map(agents.status));
    const distrustReasons = statuses.map((each) => each?.recovery?.distrust ?? null);
    return distrustReasons.includes(null) ? null : distrustReasons;
  });
  await clock.sleep(3_000); // longer than a failover takes
  const served = acknowledged.filter(({ atMs }) => atMs > fromMs).length;
  logProgress(`restored: ${served} ${JSON.stringify(distrust)}`);
  const codes: (number | null)[] = [];
  for (const site of RIG_SITES) {
    const commandResult = await agents.runCli(
      site,
      "unfence",
      "--site",
      site,
      "--reason",
      "restored on purpose",
    );
    logProgress(`unfence ${site}: ${commandResult.code} ${commandResult.stdout} ${commandResult.stderr}`);
    codes.push(commandResult.code);
  }
  const believed = await agents.untilHealthy(60_000);
  writer.process.kill("SIGKILL");
  await writer.exited;
  const restored = { served, distrust, codes, ...believed, missing: await missing(agents) };
  logProgress(`believed: ${JSON.stringify(restored)}`);
  return { first, blackStart, promoted, restored, acknowledged: acknowledged.length };
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main,
  write: () => runWriter("postgresql"),
  list: () => printWrittenIds("postgresql", directory),
};
await ROLES[role]?.();
