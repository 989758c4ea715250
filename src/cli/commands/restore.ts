// `outlast restore`: a database out of a repository, in a folder of its own, beside whatever runs; docs/backup.md.
import { resolve } from "node:path";
import { Command, Option } from "commander";
import { beforeMistake } from "../../backups/before-mistake.ts";
import { type Claimed, claimFolder } from "../../backups/claimed-folder.ts";
import { choose, type Wanted } from "../../backups/catalogue.ts";
import { estimate } from "../../backups/estimate.ts";
import { restoreProven } from "../../backups/prove.ts";
import { driverOfEngine } from "../../backups/table.ts";
import { type Query, queryFrom } from "../../domain/backup.ts";
import { OutlastError } from "../../domain/outcome.ts";
import { shellQuoted } from "../../domain/shell-word.ts";
import { systemClock as clock } from "../../runtime/clock.ts";
import { interruption } from "../../runtime/process.ts";
import {
  backupsMeant,
  here,
  deletedOption,
  momentFrom,
  repositoryOf,
  type RepositoryOptions,
  repositoryOptions,
  say,
} from "../backup-options.ts";
import { cacheFolder } from "../folders.ts";
import { restoreOver } from "../restore-over.ts";
import { restoreTogether } from "../restore-together.ts";
import { refusal, tellRestored } from "../restore-words.ts";

interface Options extends RepositoryOptions {
  readonly to: string;
  readonly at?: string;
  readonly backup?: string;
  readonly beforeMistake?: string;
  readonly ask: readonly string[];
  readonly output: "text" | "json";
  readonly dryRun?: boolean;
  readonly together?: boolean;
  /** true: its name is to be typed. */
  readonly over?: string | true;
}

const usage = (what: string, where: string, next: string): OutlastError =>
  new OutlastError({ code: "USAGE", definite: true, what, where, next }, 2);

function wantedFrom({ at, backup, beforeMistake }: Options): Wanted {
  if ([at, backup, beforeMistake].filter((each) => each !== undefined).length > 1)
    throw usage("several moments were named", "--at, --backup, --before-mistake", "name one of them");
  if (backup !== undefined) return { kind: "named", name: backup };
  if (at === undefined) return { kind: "latest" };
  return { kind: "moment", at };
}

function asked(text: string, option = "--ask"): Query {
  const query = queryFrom(text);
  if (query !== null) return query;
  throw usage(`"${text}" names no database`, option, "write 'shop: select count(*) from orders'");
}

async function restore(options: Options): Promise<void> {
  const signal = interruption();
  const wanted = wantedFrom(options);
  const queries = options.ask.map((text) => asked(text));
  if (options.together === true) {
    if (options.over !== undefined)
      throw usage("one of them can take the place of another, not all", "--together", "leave out --over");
    if (queries.length > 0 || wanted.kind === "named" || options.beforeMistake !== undefined)
      throw usage(
        "with --together each is asked what the plan says, at one moment",
        "--together",
        "name that moment with --at, or leave the others out",
      );
    return await restoreTogether(options, wanted.kind === "moment" ? wanted.at : null, signal);
  }
  const { repository: spec, workload } = await backupsMeant(options);
  const repository = await repositoryOf(spec, signal, options.withDeleted);
  const records = await repository.records(workload, signal);
  const workloads = [...new Set(records.map(({ workload }) => workload))];
  if (workloads.length > 1)
    throw usage(
      `the repository has backups of ${workloads.join(", ")}`,
      repository.place,
      `say which one is meant: --workload ${workloads[0]}`,
    );
  const surroundings = { repository, signal, progress: say, ...here() };
  await using over =
    options.over === undefined || records.length === 0
      ? null
      : await restoreOver(options.to, options.over, records);
  await using claims = new AsyncDisposableStack();
  const claim = async (): Promise<Claimed> => {
    await over?.make();
    const noting = { cacheFolder: cacheFolder(), clock, progress: say };
    return claims.use(await claimFolder(over?.folder ?? options.to, noting));
  };
  const searched = options.beforeMistake === undefined ? null : await claim();
  await searched?.empty();
  const good =
    searched === null
      ? null
      : await beforeMistake({
          ...surroundings,
          records,
          query: asked(options.beforeMistake ?? "", "--before-mistake"),
          driver: await driverOfEngine(records[0]?.engine ?? "postgresql"),
          folder: searched.folder,
        });
  if (good !== null) say(`good until ${good.at}, no longer at ${good.badAt}`);
  // A search takes long, and the runner puts pieces of log together meanwhile: those that were read before may be gone.
  const now = good === null ? records : await repository.records(workload, signal);
  const choice = choose(now, good === null ? wanted : { kind: "moment", at: good.at });
  if ("refused" in choice) throw refusal(choice, repository.place);
  const { backup, logs } = choice;
  const expected = estimate(now, choice);
  say(
    `${backup.id} of ${backup.workload}, ${(backup.bytes / 1e6).toFixed(0)} MB${logs.length === 0 ? "" : ` and ${logs.length} pieces of log`}: as it was at ${choice.to ?? backup.at}, ready in about ${Math.ceil(expected.ms / 1_000)} s (${expected.by})`,
  );
  await over?.agree(choice.to ?? backup.at, options.dryRun === true, signal);
  if (options.dryRun === true) return;
  const driver = await driverOfEngine(backup.engine);
  const claimed = searched ?? (await claim());
  const { folder } = claimed;
  const { restored, proof } = await restoreProven({
    ...surroundings,
    driver,
    choice,
    folder,
    notes: claimed.notes,
    queries,
    clock,
  }).catch(async (cause: unknown) => {
    // It is whole: whoever asked may want to see why it does not answer.
    if (cause instanceof OutlastError && cause.failure.code === "BACKUP_NOT_PROVEN") await claimed.handOver();
    throw cause;
  });
  const found = over === null ? restored : { ...restored, start: await over.exchange(restored.start) };
  await claimed.handOver();
  if (options.output === "json") {
    const moment = choice.to ?? backup.at;
    const lies = over === null ? folder : resolve(options.to);
    const told = { backup: backup.id, moment, folder: lies, tookMs: proof.tookMs, ...found };
    process.stdout.write(`${JSON.stringify(told, null, 2)}\n`);
  } else {
    if (over === null && "lastGood" in driver)
      say(
        `what is missing in the running database: outlast put-back --from ${shellQuoted(folder)} --into ADDRESS --dry-run`,
      );
    tellRestored(found, queries);
  }
}

export function build(): Command {
  const command = new Command("restore").description(
    "A database out of a backup, in a new folder, beside whatever runs",
  );
  for (const option of [...repositoryOptions(), deletedOption()]) command.addOption(option);
  return command
    .addOption(new Option("--to <folder>", "where it will be: empty, or not there yet").makeOptionMandatory())
    .addOption(
      new Option("--at <moment>", "as it was then: 2026-01-31T08:15:00Z; else the latest").argParser(
        momentFrom,
      ),
    )
    .addOption(
      new Option(
        "--before-mistake <database: query>",
        "as it was when this was last answered by something other than nothing, false or 0",
      ),
    )
    .addOption(new Option("--backup <name>", "this one, by its id or name"))
    .addOption(
      new Option("--ask <database: query>", "ask the restored database, as often as you like")
        .argParser((text: string, all: string[]) => [...all, text])
        .default([] as string[], "nothing"),
    )
    .addOption(
      new Option(
        "--together",
        "with all that belongs to it in the plan, as it was at one moment: each in a folder of its own",
      ),
    )
    .addOption(
      new Option(
        "--over [workload]",
        "in the place of the stopped database that lies there, which is kept aside; its name agrees beforehand",
      ),
    )
    .addOption(new Option("--dry-run", "say what would be restored, and how long it takes"))
    .addOption(new Option("-o, --output <format>", "format").choices(["text", "json"]).default("text"))
    .action(restore);
}
