// The part of `outlast volume` that copies a subvolume of btrfs, or datasets of ZFS, to another site, again and again.
import { resolve } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import { orThrow, OutlastError } from "../domain/outcome.ts";
import { provideTools } from "../linux/tools.ts";
import { parseDurationMs } from "../plan/units.ts";
import { systemClock as clock } from "../runtime/clock.ts";
import { interruption } from "../runtime/process.ts";
import { btrfsCopier } from "../volumes/asynchronous/btrfs-copier.ts";
import { type Copier, refused } from "../volumes/asynchronous/copier.ts";
import { parsePlace, type Place } from "../volumes/asynchronous/place.ts";
import { parseDataset, zfsCopier } from "../volumes/asynchronous/zfs-copier.ts";
import { momentFrom } from "./backup-options.ts";
import { cacheFolder } from "./folders.ts";
import { numberFrom } from "./number-option.ts";

const say = (line: string) => void process.stderr.write(`${line}\n`);

async function btrfsHere(signal: AbortSignal): Promise<string> {
  const tools = orThrow(await provideTools(["btrfs"], cacheFolder(), signal, say));
  return tools.paths["btrfs"] ?? "btrfs";
}

interface Kind {
  readonly zfs?: boolean;
}

const copierOf = ({ zfs }: Kind, signal: AbortSignal): Copier =>
  zfs === true ? zfsCopier(clock, signal) : btrfsCopier(() => btrfsHere(signal), clock, signal);

const wrong = (option: string, text: string, expected: string) =>
  new OutlastError(
    {
      code: "USAGE",
      definite: true,
      what: `'${text}' is not understood`,
      where: option,
      next: `write ${expected}`,
    },
    2,
  );

function placeOf({ zfs }: Kind, option: string, text: string): Place {
  const parsed = zfs === true ? parseDataset(text) : parsePlace(text);
  if (parsed !== null) return parsed;
  const form = zfs === true ? "POOL/DATASET" : "/FOLDER";
  throw wrong(option, text, `${form}, or USER@HOST:${form}`);
}

/** Of this machine. */
function nameOf({ zfs }: Kind, option: string, text: string): string {
  if (zfs !== true) return resolve(text);
  if (parseDataset(text)?.host !== null) throw wrong(option, text, "POOL/DATASET of this machine");
  return text;
}

function duration(text: string): number {
  const ms = parseDurationMs(text);
  if (ms !== null && ms >= 1_000) return ms;
  throw new InvalidArgumentError("expected a duration of 1s or more: 30s, 5m");
}

interface ShipOptions extends Kind {
  readonly from: string;
  readonly to: string;
  readonly every: number;
  readonly keep: number;
  readonly once?: boolean;
}

const inSeconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;

async function ship(options: ShipOptions): Promise<void> {
  const { every, keep, once } = options;
  const [from, to] = [nameOf(options, "--from", options.from), placeOf(options, "--to", options.to)];
  const signal = interruption();
  const copier = copierOf(options, signal);
  while (!signal.aborted) {
    const beganMs = clock.nowMs();
    try {
      const { name, bytes, tookMs } = await copier.ship(from, to, keep);
      const arrived = `${name} arrived, ${(bytes / 1e6).toFixed(1)} MB in ${inSeconds(tookMs)}`;
      const ageMs = Math.max(every, tookMs) + tookMs;
      const bound = `while it goes on so, a loss of this site loses the last ${inSeconds(ageMs)} at most`;
      process.stdout.write(once === true ? `${arrived}\n` : `${arrived}; ${bound}\n`);
    } catch (cause) {
      if (signal.aborted) return;
      if (once === true || !(cause instanceof OutlastError) || cause.exitCode === 4) throw cause;
      say(`not copied, and tried again: ${cause.failure.code} ${cause.failure.what}`);
    }
    if (once === true) return;
    await clock.sleep(beganMs + every - clock.nowMs(), signal);
  }
}

async function copies(options: Kind & { readonly in: string }): Promise<void> {
  const folder = placeOf(options, "--in", options.in);
  const whole = await copierOf(options, interruption()).moments(folder);
  for (const name of whole) process.stdout.write(`${name}\n`);
  const last = whole.at(-1);
  if (last === undefined)
    throw new OutlastError(
      {
        code: "NO_COPY",
        definite: true,
        what: "no whole copy is there",
        where: folder.folder,
        next: "see what 'outlast volume ship' says",
      },
      1,
    );
}

interface OpenOptions extends Kind {
  readonly in: string;
  readonly as: string;
  readonly at?: string;
}

async function open(options: OpenOptions): Promise<void> {
  const { at } = options;
  const [folder, as] = [nameOf(options, "--in", options.in), nameOf(options, "--as", options.as)];
  const copier = copierOf(options, interruption());
  const whole = await copier.moments({ host: null, folder });
  const name = at === undefined ? whole.at(-1) : whole.findLast((each) => Date.parse(each) <= Date.parse(at));
  if (name === undefined)
    throw refused(
      "NO_COPY",
      at === undefined ? "no whole copy is there" : `no whole copy is as old as ${at}`,
      folder,
      "'outlast volume copies' lists what there is",
    );
  await copier.open(folder, name, as);
  process.stdout.write(
    `${as} is as it was at ${name}; what was written in the ${inSeconds(Date.parse(clock.wall()) - Date.parse(name))} since is not in it\n`,
  );
}

const ZFS = ["--zfs", "all names are datasets of ZFS, POOL/DATASET, with those below them"] as const;

export function addCopies(volume: Command): void {
  volume
    .command("ship")
    .description("Copy a subvolume of btrfs to another site as it is at a moment, again and again (root)")
    .requiredOption("--from <subvolume>", "what is copied")
    .requiredOption("--to <place>", "a folder on btrfs: /FOLDER, or USER@HOST:/FOLDER by ssh")
    .option("--every <duration>", "from one moment to the next", duration, 30_000)
    .option("--keep <n>", "copies that stay there", numberFrom(1, 10_000), 10)
    .option("--once", "one copy, and the end")
    .option(...ZFS)
    .action(ship);
  volume
    .command("copies")
    .description("The moments that have arrived whole, the newest last")
    .requiredOption("--in <place>", "where they are")
    .option(...ZFS)
    .action(copies);
  volume
    .command("open")
    .description("Make a folder that can be written to of a copy: the newest, or that of a moment")
    .requiredOption("--in <folder>", "where the copies are")
    .requiredOption("--as <path>", "the new one, on the same file system")
    .option("--at <time>", "use the last snapshot at or before this time, e.g. '10 minutes ago'", momentFrom)
    .option(...ZFS)
    .action(open);
}
