// Implements the `outlast volume` commands that periodically replicate snapshots of a btrfs subvolume or ZFS datasets
// to another site.
import { resolve } from "node:path";
import { type Command, InvalidArgumentError, Option } from "commander";
import { definiteError, usageError } from "../../../core/outcome.ts";
import { parseDurationMs } from "../../../core/text/units.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { parseBtrfsLocation, type SnapshotLocation } from "../../../storage/volumes/shipping/location.ts";
import { parseZfsDataset } from "../../../storage/volumes/shipping/zfs.ts";
import {
  cloneSnapshot,
  shipSnapshots,
  snapshotShipperFor,
} from "../../../storage/volumes/standalone/snapshots.ts";
import { numberBetween } from "../../options/parsers.ts";
import { parseTimeOption } from "../../options/time.ts";

interface ZfsOption {
  readonly zfs?: boolean;
}

const invalidValue = (option: string, text: string, expected: string) =>
  usageError(`invalid value '${text}'`, option, `use ${expected}`);

function parseSnapshotLocation({ zfs }: ZfsOption, option: string, text: string): SnapshotLocation {
  const parsed = zfs === true ? parseZfsDataset(text) : parseBtrfsLocation(text);
  if (parsed !== null) return parsed;
  const form = zfs === true ? "POOL/DATASET" : "/DIRECTORY";
  throw invalidValue(option, text, `${form}, or USER@HOST:${form}`);
}

/** Parses a local path or dataset. */
function nameOf({ zfs }: ZfsOption, option: string, text: string): string {
  if (zfs !== true) return resolve(text);
  if (parseZfsDataset(text)?.host !== null) throw invalidValue(option, text, "a local POOL/DATASET");
  return text;
}

function duration(text: string): number {
  const ms = parseDurationMs(text);
  if (ms !== null && ms >= 1_000) return ms;
  throw new InvalidArgumentError("expected a duration of 1s or more: 30s, 5m");
}

interface ShipOptions extends ZfsOption {
  readonly from: string;
  readonly to: string;
  readonly every: number;
  readonly keep: number;
  readonly once?: boolean;
}

async function ship(options: ShipOptions): Promise<void> {
  const [from, to] = [
    nameOf(options, "--from", options.from),
    parseSnapshotLocation(options, "--to", options.to),
  ];
  const signal = interruptSignal();

  await shipSnapshots(snapshotShipperFor(options, signal), { ...options, from, to }, printLine, signal);
}

async function listSnapshots(options: ZfsOption & { readonly in: string }): Promise<void> {
  const location = parseSnapshotLocation(options, "--in", options.in);
  const snapshots = await snapshotShipperFor(options, interruptSignal()).listSnapshots(location);
  for (const name of snapshots) printLine(name);
  if (snapshots.length === 0)
    throw definiteError(
      "NO_COPY",
      1,
      "there is no complete snapshot",
      location.path,
      "check the output of 'outlast volume ship'",
    );
}

interface OpenOptions extends ZfsOption {
  readonly in: string;
  readonly as: string;
  readonly targetTime?: string;
}

/** A date without a time means midnight UTC. Snapshots are named in UTC, too. */
const snapshotTimeFrom = (text: string): string =>
  parseTimeOption(/^\d{4}-\d\d-\d\d$/.test(text) ? `${text}T00:00:00Z` : text);

async function open(options: OpenOptions): Promise<void> {
  const [directory, clonePath] = [nameOf(options, "--in", options.in), nameOf(options, "--as", options.as)];
  const shipper = snapshotShipperFor(options, interruptSignal());
  printLine(await cloneSnapshot(shipper, directory, clonePath, options.targetTime));
}

const ZFS = ["--zfs", "treat all names as ZFS datasets (POOL/DATASET), including their descendants"] as const;

export function addSnapshotCommands(volume: Command): void {
  volume
    .command("ship")
    .description(
      "Replicate snapshots of a btrfs subvolume or ZFS dataset to another site at an interval (needs root)",
    )
    .requiredOption("--from <subvolume>", "the subvolume to replicate")
    .requiredOption("--to <location>", "destination on btrfs: /DIRECTORY, or USER@HOST:/DIRECTORY over SSH")
    .addOption(
      new Option("--every <duration>", "interval between snapshots")
        .argParser(duration)
        .default(30_000, "30s"),
    )
    .option("--keep <n>", "number of snapshots to keep at the destination", numberBetween(1, 10_000), 10)
    .option("--once", "replicate one snapshot and exit")
    .option(...ZFS)
    .action(ship);
  volume
    .command("snapshots")
    .description("List the completely replicated snapshots, oldest first")
    .requiredOption("--in <location>", "location of the snapshots: /DIRECTORY or USER@HOST:/DIRECTORY")
    .option(...ZFS)
    .action(listSnapshots);
  volume
    .command("open")
    .description("Create a writable clone of the latest snapshot, or of the one at a given time")
    .requiredOption("--in <directory>", "directory with the snapshots")
    .requiredOption("--as <path>", "path of the clone, on the same file system")
    .option(
      "--target-time <time>",
      "use the last snapshot at or before this time, e.g. '10 minutes ago'",
      snapshotTimeFrom,
    )
    .option(...ZFS)
    .action(open);
}
