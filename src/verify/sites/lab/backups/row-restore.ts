// Restores a backup next to the live database and copies the lost rows back, with the commands that an operator would
// run on the primary's machine (docs/how-to/restore.md).
import * as z from "zod";
import type { DataFaultInjector } from "../../../../engines/contracts/engine.ts";
import { hostDiskPath, LAB_PLAN_FILE } from "../../../lab/supervisor/supervisor.ts";
import { labHostOf } from "../../../lab/topology.ts";
import type { LabDrillContext } from "../request.ts";
import { memberDirectoryOnHost } from "../user-databases/install-ledger.ts";
import { runOperatorCommandOk } from "./operator-command.ts";

export const RESTORE_TIMEOUT_MS = 240_000;
export const ROW_RESTORE_TIMEOUT_MS = 120_000;

/** The result of `outlast restore -o json`, which follows its progress output. */
const restoreOutputSchema = z.looseObject({ backup: z.string(), moment: z.string(), folder: z.string() });

export interface SideBySideRestore {
  readonly id: string;
  readonly until: string;
  readonly directory: string;
}

/** `moment` holds the `outlast restore` arguments that select the recovery target. Throws the command's error. */
export async function restoreBesideLive(
  site: string,
  targetArguments: readonly string[],
  context: LabDrillContext,
): Promise<SideBySideRestore> {
  const directory = `${hostDiskPath(labHostOf(context.topology, site))}/beside`;
  const argv = context.outlast(
    "restore",
    "-f",
    LAB_PLAN_FILE,
    "--to",
    directory,
    ...targetArguments,
    "-o",
    "json",
  );
  const stdout = await runOperatorCommandOk(site, "restore", argv, RESTORE_TIMEOUT_MS, context);
  const json = stdout.slice(stdout.lastIndexOf("\n{\n") + 1, stdout.lastIndexOf("\n}") + 2);
  const output = restoreOutputSchema.parse(JSON.parse(json));
  return { id: output.backup, until: output.moment, directory: output.folder };
}

export async function restoreLostRows(
  site: string,
  { directory }: SideBySideRestore,
  installer: DataFaultInjector,
  context: LabDrillContext,
): Promise<void> {
  const liveDatabase = installer.localSocketUrl(memberDirectoryOnHost(context.topology, site));
  // The ledger's clients keep writing to the same keys, and their values must stay.
  const choices = ["--assume-updated", "ledger.entries", "--yes"];
  const argv = context.outlast("restore-rows", "--from", directory, "--into", liveDatabase, ...choices);
  await runOperatorCommandOk(site, "restore-rows", argv, ROW_RESTORE_TIMEOUT_MS, context);
}
