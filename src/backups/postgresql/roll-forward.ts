// A database out of a copy that was unpacked: replays the log to the wanted moment, is asked what it has, and stopped in order.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { shellQuoted } from "../../domain/shell-word.ts";
import { sizeOf } from "../../runtime/files.ts";
import { canSettle, settle } from "../../runtime/settle.ts";
import type { Restored, RestoreTask } from "../contract.ts";
import { countRows } from "../count-rows.ts";
import { NO_STEPS } from "../steps.ts";
import { type Isolated, notStarted, type Place, startIsolated, withOwnFolder } from "./isolated-server.ts";

type RollTask = RestoreTask & Place;

/** The log ended before the wanted moment: nothing was written after it, so its end is that moment. */
const ENDED_BEFORE = /recovery ended before configured recovery target was reached/;

/** As PostgreSQL's settings have it. */
const targetTime = (moment: string): string => moment.replace("T", " ").replace("Z", "+00");

const SIGNAL = "recovery.signal";

/**
 * Of a replay to `begun` that was interrupted. PostgreSQL takes the signal away before its new timeline is on the disk: started in between, it
 * would replay past the wanted moment.
 */
export async function canReplayOn(folder: string, begun: string | null, to: string | null): Promise<boolean> {
  if (begun === null || to === null) return begun === to;
  return Date.parse(to) >= Date.parse(begun) && (await sizeOf(join(folder, SIGNAL))) !== null;
}

export async function rollForward(task: RollTask): Promise<Omit<Restored, "copiedMs" | "replayedMs">> {
  const { folder, programs, logs, choice, steps = NO_STEPS } = task;
  const left = steps.inPlace();
  if (logs !== null) await writeFile(join(folder, SIGNAL), "");
  if (left?.stage !== "whole") await steps.note("replaying");
  return await withOwnFolder(folder, async (own) => {
    // Whoever is let in finds the wanted moment and nothing before it.
    const begin = (settings: Readonly<Record<string, string>>) =>
      startIsolated(task, own, {
        hot_standby: "off",
        recovery_target_action: "promote",
        ...(canSettle() ? { recovery_init_sync_method: "syncfs" } : {}), // not one file after the other
        ...settings,
      });
    const to = logs === null ? null : choice.to;
    let server = await begin(to === null ? {} : { recovery_target_time: targetTime(to) });
    if ("words" in server && to !== null && ENDED_BEFORE.test(server.words)) server = await begin({});
    if ("words" in server) throw notStarted(server.words, folder);
    await using running = server;
    const last = /last completed transaction was at log time (.+)/.exec(await running.said())?.[1]?.trim();
    const lastWriteAt = left?.stage === "whole" ? left.found : (last ?? null);
    await steps.note("whole", lastWriteAt);
    const found = await contents(running, task);
    await running.stop();
    if (canSettle()) await settle(folder, task.signal);
    const start = `${(programs["postgres"] ?? "").replace(/postgres$/, "pg_ctl")} -D ${shellQuoted(folder)} start`;
    return { ...found, lastWriteAt, start };
  });
}

/** Those that PostgreSQL reads by itself: no library of an extension is loaded here. */
const TABLES = `select json_agg(format('only %I.%I', nspname, relname))
  from pg_class join pg_namespace space on space.oid = relnamespace join pg_am am on am.oid = relam
  where relkind = 'r' and relpersistence = 'p' and amname = 'heap' and nspname not in ('pg_catalog', 'information_schema')
  and not exists (select from pg_index join pg_class i on i.oid = indexrelid where indrelid = pg_class.oid and i.relam >= 16384)`;

async function contents(server: Isolated, { queries, onTrial, signal }: RollTask) {
  const { rows } = await server.client.query<{ name: string; bytes: string }>(
    "select datname as name, pg_database_size(oid)::text as bytes from pg_database where datallowconn order by 1",
  );
  const answers: (string | null)[] = [];
  for (const query of queries) answers.push(await server.ask(query));
  const found = { databases: rows.map(({ name, bytes }) => ({ name, bytes: Number(bytes) })), answers };
  if (onTrial !== true) return found;
  const tablesOf = async (database: string) =>
    JSON.parse((await server.ask({ database, text: TABLES })) ?? "[]") as string[];
  const names = rows.map(({ name }) => name).filter((name) => name !== "outlast");
  return { ...found, counted: await countRows(names, tablesOf, server.ask, signal) };
}
