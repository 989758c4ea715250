// `outlast restore-rows`: copies rows from a restored database into the live one; docs/how-to/restore.md.
import { Command, InvalidArgumentError, Option } from "commander";
import { problemsExitCode } from "../../../core/problem.ts";
import { type RowRestoreRequest, runRowRestore } from "../../../storage/backup/row-restore/run.ts";
import { type TableArgument, parseTableArgument } from "../../../storage/backup/row-restore/select-tables.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { confirmChange } from "../../confirm.ts";
import { outputOption } from "../../options/shared.ts";

const collectTables = (text: string, previous: readonly TableArgument[]): readonly TableArgument[] => {
  const table = parseTableArgument(text);
  if (table !== null) return [...previous, table];
  throw new InvalidArgumentError("expected a table, or one with a condition: \"orders: status = 'open'\"");
};

const collectTransactions = (text: string, previous: readonly string[]): readonly string[] => {
  if (text === "all" || /^\d+$/.test(text)) return [...previous, text];
  throw new InvalidArgumentError("expected a transaction id, as --dry-run prints it, or 'all'");
};

export function build(): Command {
  return new Command("restore-rows")
    .description("Copy lost rows from a restored database into the live one")
    .option("--from <directory>", "directory that 'outlast restore --to' created")
    .requiredOption(
      "--into <url>",
      "connection string of the live database, such as postgres://postgres@db.example.com/shop",
    )
    .addOption(
      new Option(
        "--table <table>",
        "restore only this table (repeatable); add a condition to select rows: \"orders: status = 'open'\"",
      )
        .argParser(collectTables)
        .default([] as readonly TableArgument[], "all tables that differ"),
    )
    .addOption(
      new Option(
        "--changed-by <transaction>",
        "also revert the rows that this transaction last modified (repeatable); 'all' reverts every changed row",
      )
        .argParser(collectTransactions)
        .default([] as readonly string[], "none"),
    )
    .addOption(
      new Option(
        "--assume-updated <table>",
        "treat this table's changed rows as updated, not replaced: they do not count as missing, and restored rows may reference them (repeatable)",
      )
        .argParser((table: string, previous: readonly string[]) => [...previous, table])
        .default([] as readonly string[], "none"),
    )
    .addOption(
      new Option(
        "--triggers <mode>",
        "whether to fire user-defined triggers and rules on the affected tables",
      ).choices(["run", "off"]),
    )
    .option("--record <directory>", "directory for the undo record (default: next to --from)")
    .option(
      "--undo <directory>",
      "undo an earlier run, given its undo record; rows modified since then are kept",
    )
    .option("--dry-run", "show the missing and changed rows, without changing anything")
    .option("--yes", "do not ask for confirmation")
    .addOption(outputOption())
    .action(async (options: Omit<RowRestoreRequest, "confirm"> & { readonly yes?: boolean }) => {
      const signal = interruptSignal();
      const problems = await runRowRestore(
        { ...options, confirm: (verb) => confirmChange(options.yes === true, verb, signal) },
        signal,
      );
      process.exitCode = problemsExitCode(problems);
    });
}
