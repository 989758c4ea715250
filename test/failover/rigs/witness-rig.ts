// Runs inside the namespaces of test/support/rig/run-rig.ts: two data sites, a witness, and a client that writes to whichever
// site acknowledges. The witness fails, then the primary site, then the standby followed by the primary that had
// continued alone. Prints one JSON line.
import { connect } from "node:net";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { PORTS } from "../../../src/core/plan/plan.ts";
import { POSTGRESQL_PORTS } from "../../../src/engines/postgresql/ports.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { type RigAgents } from "../../support/rig/agents.ts";
import { startClientProcess } from "../../support/rig/client-process.ts";
import { missingWritesAt, logProgress, runRigDrill } from "../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName } from "../../support/rig/sites.ts";
import { type AcknowledgedWrite, printWrittenIds, runWriter } from "../../support/rig/writer.ts";
import { until } from "../../support/until.ts";

const [role = "main", directory = ""] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const WITNESS = "london" satisfies RigSiteName;
const HOLDERS = ["paris", "frankfurt"] as const;
const acknowledged: AcknowledgedWrite[] = [];

/** Returns the longest write gap between `fromMs` and `toMs`. */
function gapMs(fromMs: number, toMs: number): number {
  const times = acknowledged.map(({ atMs }) => atMs).filter((atMs) => atMs > fromMs && atMs < toMs);
  const all = [fromMs, ...times, toMs];
  return Math.round(Math.max(...all.slice(1).map((atMs, index) => atMs - (all[index] ?? atMs))));
}

const refuses = (port: number) =>
  new Promise<boolean>((resolve) => {
    const socket = connect({ host: rigAddressOf(WITNESS), port, timeout: 2_000 });
    socket.once("connect", () => resolve(false));
    socket.once("error", ({ code }: NodeJS.ErrnoException) => resolve(code === "ECONNREFUSED"));
    socket.once("close", () => socket.destroy());
  });

const missing = async (agents: RigAgents) => (await missingWritesAt(HOLDERS, agents, acknowledged)).length;

const firstOf = (site: RigSiteName, afterMs: number, limitMs: number) =>
  until(
    `${site} acknowledges`,
    limitMs,
    () => acknowledged.find((each) => each.site === site && each.atMs > afterMs) ?? null,
    20,
  );

const main = () =>
  runRigDrill(
    directory,
    {
      frontend: false,
      listRole: [process.execPath, self, "list"],
      example: "postgresql-witness",
    },
    drill,
  );

async function drill(agents: RigAgents): Promise<unknown> {
  const { primary, epoch } = await agents.untilHealthy(120_000);
  const other = HOLDERS.find((site) => site !== primary) ?? "paris";
  const status = await until("the witness votes", 10_000, async () => {
    const status = await agents.status(WITNESS);
    return status?.recovery?.store.inContact === true ? status : null;
  });
  const witness = {
    role: status.recovery?.role,
    data: status.member.data,
    files: (await readdir(join(directory, WITNESS))).toSorted(),
    refuses: await Promise.all(
      [POSTGRESQL_PORTS.readWrite, POSTGRESQL_PORTS.replication, PORTS.frontend].map(refuses),
    ),
    asked: (await agents.runCli(WITNESS, "failover")).code,
  };
  const writer = await startClientProcess<AcknowledgedWrite>([process.execPath, self, "write"], (one) => {
    acknowledged.push(one);
  });
  await until("writes are acknowledged", 10_000, () => acknowledged[0] ?? null);
  await clock.sleep(1_000);

  let fromMs = clock.nowMs();
  await agents.lose(WITNESS);
  await clock.sleep(4_000);
  const witnessLost = { gapMs: gapMs(fromMs, clock.nowMs()), ...(await agents.untilHealthy(5_000)) };
  logProgress(`the witness was lost: ${JSON.stringify(witnessLost)}`);
  await agents.comeBack(WITNESS);
  await until("the witness votes again", 20_000, async () =>
    (await agents.status(WITNESS))?.recovery?.store.inContact === true ? true : null,
  );

  fromMs = clock.nowMs();
  await agents.lose(primary);
  const first = await firstOf(other, fromMs, 20_000);
  const alone = (await agents.status(other))?.recovery?.primaryship;
  const old = acknowledged.findLast(({ site }) => site === primary);
  const primaryLost = {
    recoveryMs: Math.round(first.atMs - fromMs),
    overlapMs: Math.max(0, Math.round((old?.atMs ?? 0) - first.atMs)),
    epoch: alone?.epoch,
    acknowledgements: alone?.acknowledgements,
  };
  logProgress(`${primary} was lost: ${JSON.stringify(primaryLost)}`);
  await clock.sleep(500);
  await agents.comeBack(primary);
  const serving = await agents.untilHealthy(60_000);
  const afterReturn = { primary: serving.primary, missing: await missing(agents) };
  logProgress(`${primary} is back: ${JSON.stringify(afterReturn)}`);

  // The standby fails, and writes block until it leaves the synchronous set. Then the primary fails with the only copy
  // of the later writes.
  fromMs = clock.nowMs();
  await agents.lose(primary);
  await until("it goes on alone", 20_000, async () => {
    const status = (await agents.status(other))?.recovery?.primaryship;
    return status?.acknowledgements === 0 ? true : null;
  });
  const since = (await firstOf(other, clock.nowMs(), 10_000)).atMs;
  await clock.sleep(1_000);
  const standbyLost = { gapMs: gapMs(fromMs, clock.nowMs()), goesOnMs: Math.round(since - fromMs) };
  logProgress(`the standby was lost: ${JSON.stringify(standbyLost)}`);
  await agents.lose(other);
  await agents.comeBack(primary);
  await until("the standby reads the store", 30_000, async () => {
    const status = (await agents.status(primary))?.recovery;
    return status?.primaryship?.primary === other && (status.store.readAgeMs ?? 9e9) < 1_000 ? true : null;
  });
  await clock.sleep(4_000); // four times as long as a failover takes
  const record = (await agents.status(primary))?.recovery;
  const kept = {
    primary: record?.primaryship?.primary,
    epoch: record?.primaryship?.epoch,
    loss: record?.loss,
  };
  logProgress(`the standby alone: ${JSON.stringify(kept)}`);
  fromMs = clock.nowMs();
  await agents.comeBack(other);
  const again = await until(
    "somebody acknowledges",
    60_000,
    () => acknowledged.find((each) => each.atMs > fromMs) ?? null,
  );
  const end = await agents.untilHealthy(60_000);
  writer.process.kill("SIGKILL");
  await writer.exited;
  const servedAfterMs = Math.round(again.atMs - fromMs);
  const atEnd = { ...end, servedAfterMs, missing: await missing(agents) };
  logProgress(`both are back: ${JSON.stringify(atEnd)}`);
  return {
    primary,
    other,
    epoch,
    witness,
    witnessLost,
    primaryLost,
    afterReturn,
    standbyLost,
    kept,
    atEnd,
    restartLogs: end.epoch === (kept.epoch ?? 0) + 1 ? undefined : await agents.diagnostics(),
    acknowledged: acknowledged.length,
  };
}

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main,
  write: () => runWriter("postgresql"),
  list: () => printWrittenIds("postgresql", directory),
};
await ROLES[role]?.();
