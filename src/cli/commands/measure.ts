// `outlast measure URL`: writes to, reads and watches a database that somebody else runs, while its owner loses something of it,
// and says what its clients had of that. Nothing is installed there, and nothing is left.
import { hostname } from "node:os";
import { Argument, Command, InvalidArgumentError, Option } from "commander";
import pc from "picocolors";
import { stringify } from "yaml";
import type { DrillResult } from "../../domain/drill.ts";
import { maskPasswords } from "../../domain/mask-passwords.ts";
import { orThrow } from "../../domain/outcome.ts";
import { finishDrill, runDrill } from "../../drills/run-drill.ts";
import { FILES } from "../../evidence/folder.ts";
import { prepareEvidenceRoot } from "../../evidence/prepare-root.ts";
import { drillResultList } from "../../evidence/summary.ts";
import { parseDurationMs } from "../../plan/units.ts";
import { systemClock } from "../../runtime/clock.ts";
import { newSeed } from "../../runtime/random.ts";
import type { Asked } from "../../sites/contract.ts";
import type { Address } from "../../sites/yours/joined/listener.ts";
import { CLIENT_KINDS, type ClientKind, type MeasureSettings } from "../../sites/yours/measurement.ts";
import { unfinishedSites } from "../../sites/yours/unfinished.ts";
import { yourSites } from "../../sites/yours/your-sites.ts";
import { hostAndPort } from "../address-option.ts";
import { evidenceFolder } from "../folders.ts";
import { liveOutput } from "../live-output.ts";
import { type ExerciseOptions, exerciseFrom } from "../measure-exercise.ts";
import { clientKinds, machine, newRun, placeName } from "../measure-run.ts";
import { refuseTogether } from "../measure-options.ts";
import { numberFrom, SEED_MAX } from "../number-option.ts";
import { NOTHING_ASKED, objectiveOption } from "../objective-option.ts";
import { DRILL_OUTPUTS, type DrillOutput, exitCodeOf, printedDrills } from "../print-drills.ts";
import {
  runningMeasurement,
  runsUnderWay,
  takeHistoryFile,
  unfinishedMeasurement,
} from "../kept-measurements.ts";
import { applicationText, openTargets } from "../targets.ts";
import { bothHeard, leaveWord, startInterruptions } from "../told-words.ts";

interface Options extends ExerciseOptions {
  readonly rate: number;
  readonly deadline: number;
  readonly clients: readonly ClientKind[];
  readonly replica: readonly { readonly name: string; readonly target: string }[];
  readonly application?: string;
  readonly objective?: Asked;
  readonly place?: string;
  readonly listen?: Address;
  readonly wait: number;
  readonly join?: Address;
  readonly token?: string;
  readonly alone: number;
  readonly evidence?: string;
  readonly seed?: number;
  readonly output: DrillOutput;
}

const clock = systemClock;
/** So long a person at a terminal may still leave everything as it is. */
const SECOND_THOUGHTS_MS = 2_000;
const say = (line: string) => void process.stderr.write(`${line}\n`);

const CLEAN_WITHIN_MS = 600_000;

/** Its HTTP server is nothing that clients in one place should wait for. */
const severalPlaces = () => import("../several-places.ts");

/** From the name that newRun gave it. */
const begunAt = (run: string): string =>
  new Date(Number.parseInt(run.slice(0, 6), 36) * 1_000).toISOString().replace(/\.000Z$/, "Z");

async function measure(url: string, options: Options, command: Command): Promise<void> {
  refuseTogether(Object.keys(options).filter((name) => command.getOptionValueSource(name) === "cli"));
  const evidenceRoot = options.evidence ?? evidenceFolder();
  const place = placeName(options.place ?? hostname());
  if (options.join !== undefined) {
    const { join, token: known = "", alone } = options;
    const { joinMeasurement } = await severalPlaces();
    const application = options.application === undefined ? null : await applicationText(options.application);
    return await joinMeasurement(url, { join, token: known, alone, place, evidenceRoot, application });
  }
  const { signal, listen } = startInterruptions(clock);
  const run = newRun(clock);
  await using stack = new AsyncDisposableStack();
  const application = options.application === undefined ? null : await applicationText(options.application);
  const { target, replicas } = await openTargets(
    { target: url, replicas: options.replica, run, application },
    stack,
  );
  await prepareEvidenceRoot(evidenceRoot);
  const settings: MeasureSettings = {
    target: target.shown,
    run,
    place,
    clients: options.clients,
    ratePerSecond: options.rate,
    deadlineMs: options.deadline,
    seed: options.seed ?? newSeed(),
    replicas: replicas.map((replica) => ({ name: replica.name, target: replica.target.shown })),
    application,
    asked: options.objective ?? NOTHING_ASKED,
  };
  const others =
    options.listen === undefined
      ? null
      : stack.use(await (await severalPlaces()).startFirst(options.listen, options.wait, settings, say));
  const commands = [options.fault ?? "", options.heal ?? "", url];
  const heard = others === null ? listen : bothHeard(listen, others.listen);
  const live = liveOutput((line) => process.stderr.write(line));
  const result = await runDrill(
    yourSites({
      settings,
      settingsText: stringify({ measure: settings }),
      target,
      replicas,
      exercise: exerciseFrom(options, heard, clock, (line) => say(maskPasswords(line, commands))),
      others,
      machine: machine(),
      clock,
      signal,
      live,
      announce: async (lines) => {
        for (const line of lines) say(line);
        if (!process.stderr.isTTY) return;
        say(pc.dim(`begins in ${SECOND_THOUGHTS_MS / 1000} s; Ctrl-C leaves everything as it is`));
        await clock.sleep(SECOND_THOUGHTS_MS, signal);
      },
    }),
    {
      evidenceRoot,
      series: null,
      clock,
      signal,
      live,
    },
  );
  tell(result, evidenceRoot, options.output);
}

function tell(result: DrillResult, evidenceRoot: string, output: DrillOutput): void {
  const list = drillResultList([result]);
  process.stdout.write(printedDrills(list, output));
  say(`Report      ${evidenceRoot}/${result.metadata.id}/${FILES.report}`);
  process.exitCode = result.status.objectives.length === 0 ? measured(result) : exitCodeOf(list);
}

interface FinishOptions {
  readonly target?: string;
  readonly history: readonly string[];
  readonly evidence?: string;
  readonly output: DrillOutput;
}

async function finish(id: string, options: FinishOptions): Promise<void> {
  const { signal } = startInterruptions(clock);
  const evidenceRoot = options.evidence ?? evidenceFolder();
  const { folder, result, originNs, settings, settingsText } = await unfinishedMeasurement(evidenceRoot, id);
  for (const file of options.history) await takeHistoryFile(folder, settings.run, file, signal);
  await using stack = new AsyncDisposableStack();
  const { target, replicas } = await openTargets(
    { ...settings, target: options.target ?? settings.target },
    stack,
  );
  const live = liveOutput((line) => process.stderr.write(line));
  const measurement = { settings, settingsText, target, replicas, machine: machine(), clock, signal, live };
  const keeping = { evidenceRoot, series: null, clock, signal, live };
  tell(
    await finishDrill(unfinishedSites(measurement), { folder, result, originNs }, keeping),
    evidenceRoot,
    options.output,
  );
}

async function mark(
  word: "fault" | "heal" | "end",
  id: string | undefined,
  options: Pick<FinishOptions, "evidence">,
): Promise<void> {
  const running = await runningMeasurement(options.evidence ?? evidenceFolder(), id);
  await leaveWord(running.folder, word, clock);
  say(`${word === "end" ? "the end" : word} told to ${running.id}`);
}

async function clean(
  url: string,
  options: { readonly application?: string; readonly evidence?: string },
): Promise<void> {
  const { signal } = startInterruptions(clock);
  await using stack = new AsyncDisposableStack();
  const application = options.application === undefined ? null : await applicationText(options.application);
  const { target } = await openTargets({ target: url, replicas: [], run: newRun(clock), application }, stack);
  const limit = AbortSignal.any([signal, AbortSignal.timeout(CLEAN_WITHIN_MS)]);
  const left = orThrow(await target.leftovers(limit));
  const underWay = await runsUnderWay(options.evidence ?? evidenceFolder());
  for (const run of left) {
    if (underWay.has(run)) {
      process.stdout.write(`left run ${run}: it is under way\n`);
      continue;
    }
    orThrow(await target.remove(run, limit));
    process.stdout.write(`removed run ${run}, begun ${begunAt(run)}\n`);
  }
  if (left.length === 0) process.stdout.write("no measurement has left anything there\n");
}

/** Nothing was asked: then it is enough that the figures are known. */
const measured = ({ status }: DrillResult): number =>
  status.conclusive &&
  status.rtoMs !== null &&
  status.recoveryTimeMs.worst !== null &&
  status.lostAcknowledgedWrites !== null
    ? 0
    : 5;

function seconds(text: string): number {
  const ms = /^\d+(\.\d+)?$/.test(text) ? Number(text) * 1_000 : parseDurationMs(text);
  if (ms !== null && ms > 0 && ms <= 7 * 24 * 3_600_000) return ms / 1_000;
  throw new InvalidArgumentError("expected a duration: 90, 90s, 15m, 2h");
}

function replica(text: string, before: Options["replica"]): Options["replica"] {
  const [, name, url] = /^([a-z0-9][a-z0-9-]{0,29})=(.+)$/is.exec(text) ?? [];
  if (name === undefined || url === undefined) throw new InvalidArgumentError("expected NAME=URL");
  if (before.some((one) => one.name === name)) throw new InvalidArgumentError(`${name} is named twice`);
  return [...before, { name, target: url }];
}

function token(text: string): string {
  if (/^[0-9a-f]{32}$/.test(text)) return text;
  throw new InvalidArgumentError("expected the 32 characters that the first machine printed");
}

const output = () =>
  new Option("-o, --output <format>", "what to print on standard output")
    .choices(DRILL_OUTPUTS)
    .default("text");
const application = () =>
  new Option(
    "--application <file>",
    "of an http:// target: the YAML that says how ids are written and listed",
  );
const evidence = () => new Option("--evidence <folder>", "where evidence is kept");

export function build(): Command {
  return new Command("measure")
    .enablePositionalOptions()
    .description("how long is a database away, and what is lost, while you lose something of it?")
    .argument(
      "<url>",
      "connection string: postgres://app@db.example.com/shop, 'host=db dbname=shop', or a JDBC URL",
    )
    .option("--rate <n>", "operations per second, of each kind of client", numberFrom(0.1, 5_000), 20)
    .option(
      "--deadline <ms>",
      "a client's patience; later answers count as failed",
      numberFrom(10, 60_000),
      1000,
    )
    .addOption(
      new Option("--clients <list>", `of ${CLIENT_KINDS.join(", ")}`)
        .argParser(clientKinds)
        .default([...CLIENT_KINDS], "all of them"),
    )
    .addOption(
      new Option("--replica <name=url>", "read by itself afterwards; once for each")
        .argParser(replica)
        .default([], "none"),
    )
    .option(
      "--objective <text>",
      "decide the exit code, as in 'recovery 30s, loss 0'; add 'pools' to limit connection pools too",
      objectiveOption,
    )
    .option("--fault <command>", "run by Outlast; without it you tell of the fault, or nobody")
    .option("--heal <command>", "undoes the fault, also when Outlast is interrupted or dies")
    .option("--before <duration>", "with --fault: clients before it", seconds, 5)
    .option("--hold <duration>", "with --fault: until --heal, or until the end", seconds, 60)
    .option("--after <duration>", "with --heal: clients after it", seconds, 10)
    .option("--duration <duration>", "ends by itself; else at q or Ctrl-C", seconds)
    .addOption(application())
    .option("--place <name>", "where these clients are (default: this machine's name)")
    .option(
      "--listen <[host:]port>",
      "clients on other machines may join; 127.0.0.1 without a host. Not encrypted: use a private network or an SSH tunnel",
      hostAndPort,
    )
    .option("--wait <duration>", "with --listen: for their histories, at the end", seconds, 60)
    .addOption(
      new Option("--join <host:port>", "take part in the measurement that another machine began").argParser(
        hostAndPort,
      ),
    )
    .option("--token <token>", "with --join: as the first machine printed it", token)
    .option(
      "--alone <duration>",
      "with --join: goes on so long while the first does not answer",
      seconds,
      1_800,
    )
    .addOption(evidence())
    .option("--seed <n>", "same seed, same load", numberFrom(0, SEED_MAX))
    .addOption(output())
    .action(measure)
    .addCommand(
      new Command("mark")
        .description(
          "from another terminal or a script: tells a running measurement of the fault, its heal, or the end",
        )
        .addArgument(new Argument("<moment>").choices(["fault", "heal", "end"]))
        .argument("[id]", "which, when several run")
        .addOption(evidence())
        .action(mark),
    )
    .addCommand(
      new Command("finish")
        .description("of a measurement that was killed: reads back what it wrote, and judges")
        .argument("<id>", "as 'outlast drill list' has it")
        .option("--target <url>", "the same target, where the password is not known by itself")
        .option(
          "--history <file>",
          "of a machine that had joined and could not hand it over; once for each",
          (file: string, before: readonly string[]) => [...before, file],
          [],
        )
        .addOption(evidence())
        .addOption(output())
        .action(finish),
    )
    .addCommand(
      new Command("clean")
        .description("names and removes what measurements that were killed have left in a target")
        .argument("<url>", "the target")
        .addOption(application())
        .addOption(evidence())
        .action(clean),
    );
}
