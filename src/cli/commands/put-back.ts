// `outlast put-back`: rows of a restored database back into the running one; docs/undo-a-mistake.md.
import { resolve } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { type Wanted, wantedFrom } from "../../backups/rows/choose.ts";
import type { RestoredRows, RowsTask, RunningRows } from "../../backups/rows/contract.ts";
import { carryOut, planOf, triggersRun } from "../../backups/rows/plan.ts";
import { readHead } from "../../backups/rows/record.ts";
import { rowsDriverOf } from "../../backups/rows/table.ts";
import { undo } from "../../backups/rows/undo.ts";
import { OutlastError } from "../../domain/outcome.ts";
import { parseTargetUrl, shownUrl } from "../../engines/target-url.ts";
import { systemClock as clock } from "../../runtime/clock.ts";
import { interruption } from "../../runtime/process.ts";
import { agreed } from "../agreed.ts";
import { here, say } from "../backup-options.ts";
import { readConnectionString } from "../connection-string.ts";
import { asJson, tellDifferences, tellDone, tellUndone } from "../put-back-words.ts";

interface Options {
  readonly from?: string;
  readonly undo?: string;
  readonly into: string;
  readonly table: readonly Wanted[];
  readonly changedBy: readonly string[];
  readonly triggers?: "run" | "off";
  readonly record?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly output: "text" | "json";
}

const usage = (code: string, what: string, where: string, next: string): OutlastError =>
  new OutlastError({ code, definite: true, what, where, next }, 2);

async function run(options: Options): Promise<void> {
  const signal = interruption();
  try {
    await asked(options, signal);
  } catch (cause) {
    const isUnknown = cause instanceof OutlastError && cause.failure.code === "PUT_BACK_UNKNOWN";
    throw signal.aborted && !isUnknown ? interrupted(options.into, cause) : cause;
  }
}

const interrupted = (into: string, cause: unknown): OutlastError =>
  new OutlastError(
    {
      code: "INTERRUPTED",
      definite: true,
      what: "interrupted, and nothing was changed",
      where: shownUrl(parseTargetUrl(into)),
      next: "ask again in the same words",
      cause,
    },
    130,
  );

async function asked(options: Options, signal: AbortSignal): Promise<void> {
  const { from, undo: record, into } = options;
  if ((from === undefined) === (record === undefined))
    throw usage(
      "USAGE",
      "it is not said what is to be put back, or undone",
      "outlast put-back",
      "name --from, the folder that 'outlast restore' has filled, or --undo, the record of what was put back",
    );
  const url = readConnectionString(into, "--into");
  const driver = await rowsDriverOf(url.scheme);
  const task: RowsTask = { ...here(), url, signal, progress: say };
  if (record !== undefined) {
    const head = await readHead(resolve(record));
    await using running = await driver.running(task);
    return await undoRows(options, resolve(record), head, running, signal);
  }
  await using running = await driver.running(task);
  const folder = resolve(from ?? "");
  await driver.withRestored(folder, running.database, task, (restored) =>
    putRowsBack(options, folder, restored, running, signal),
  );
}

async function putRowsBack(
  options: Options,
  folder: string,
  restored: RestoredRows,
  running: RunningRows,
  signal: AbortSignal,
): Promise<void> {
  const { changedBy, output } = options;
  const both = { restored, running, progress: say };
  const plan = await planOf(both, { tables: options.table, changedBy });
  if (output === "text") tellDifferences(plan, changedBy.length > 0);
  if (options.dryRun === true || plan.work.length === 0) {
    if (output === "json") asJson(plan, null, null);
    return;
  }
  const triggers = triggersRun(options.triggers, plan.written);
  await agreed(options.yes === true, "put-back", signal);
  const at = clock.wall();
  const record = resolve(options.record ?? `${folder}.put-back-${at.replaceAll(/[:.]/g, "-")}`);
  const done = await carryOut({ ...both, plan, changedBy, triggers, record, at, signal });
  if (output === "json") asJson(plan, done, record);
  else tellDone(done, record, running.place);
}

async function undoRows(
  options: Options,
  folder: string,
  head: Awaited<ReturnType<typeof readHead>>,
  running: RunningRows,
  signal: AbortSignal,
): Promise<void> {
  const now = await running.tables();
  const tables = now.filter(({ name }) => head.tables.some((table) => table.name === name));
  const triggers = triggersRun(options.triggers, tables);
  say(
    `taking back what was put into ${head.into} at ${head.at}: ${head.tables.map(({ name }) => name).join(", ")}`,
  );
  if (options.dryRun === true) return;
  await agreed(options.yes === true, "put-back --undo", signal);
  const undone = await undo({ running, folder, head, triggers });
  if (options.output === "json") process.stdout.write(`${JSON.stringify({ items: undone }, null, 2)}\n`);
  else tellUndone(undone);
}

const wanted = (text: string, all: readonly Wanted[]): readonly Wanted[] => {
  const found = wantedFrom(text);
  if (found !== null) return [...all, found];
  throw new InvalidArgumentError("expected a table, or one with a condition: \"orders: status = 'open'\"");
};

const transaction = (text: string, all: readonly string[]): readonly string[] => {
  if (text === "all" || /^\d+$/.test(text)) return [...all, text];
  throw new InvalidArgumentError("expected the number of a transaction, as --dry-run tells it, or 'all'");
};

export function build(): Command {
  return new Command("put-back")
    .description("Rows that a mistake took, out of a restored database into the running one")
    .option("--from <folder>", "what 'outlast restore --to' has filled")
    .requiredOption("--into <address>", "the running database: postgres://postgres@db.example.com/shop")
    .addOption(
      new Option(
        "--table <table>",
        "this one, as often as you like; \"orders: status = 'open'\": only such rows of it",
      )
        .argParser(wanted)
        .default([] as readonly Wanted[], "all that differ"),
    )
    .addOption(
      new Option(
        "--changed-by <transaction>",
        "also give rows their old values back that this transaction wrote last; 'all': whoever did",
      )
        .argParser(transaction)
        .default([] as readonly string[], "none"),
    )
    .addOption(
      new Option("--triggers <how>", "of tables that have triggers of their own").choices(["run", "off"]),
    )
    .option("--record <folder>", "where it is noted what was put back (beside --from)")
    .option("--undo <record>", "take back what was put back; what was written since stays")
    .option("--dry-run", "say what is missing and what would happen, and change nothing")
    .option("--yes", "agree beforehand")
    .addOption(new Option("-o, --output <format>", "format").choices(["text", "json"]).default("text"))
    .action(run);
}
