// `outlast load`: runs one region's open-loop clients until SIGTERM or the end of their duration. It writes events to
// standard output, and a summary as the last line.
import { Command, InvalidArgumentError } from "commander";
import { definiteError } from "../../../core/outcome.ts";
import type { Plan } from "../../../core/plan/plan.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import {
  type BenchmarkProcessOptions,
  type ClientProcessOptions,
  createDrillAccounts,
  generateLoad,
  type MemberProbeOptions,
  probeMembers,
  readBackAll,
  type ReadBackProcessOptions,
  runWriteBenchmark,
  watchDrillAccounts,
} from "../../../verify/load/client-process.ts";
import { type ClientProfileName } from "../../../verify/load/profiles.ts";
import { loadPlan } from "../../../plan/load.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { rejectUnknownSites } from "../../../core/plan/known-sites.ts";
import { collect, numberBetween, parsePositiveNumber } from "../../options/parsers.ts";
import { loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { profilesOption } from "../../options/profiles.ts";
import { certificatesOption } from "../../options/shared.ts";

function seedOf(text: string): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= 0 && value < 2 ** 32) return value;
  throw new InvalidArgumentError("expected an integer from 0 to 4294967295");
}

function nanoseconds(text: string): bigint {
  if (/^\d{1,20}$/.test(text)) return BigInt(text);
  throw new InvalidArgumentError("expected nanoseconds of CLOCK_MONOTONIC");
}

export function build(): Command {
  const command = new Command("load")
    .requiredOption("-f, --file <plan>", "plan file with site addresses")
    .requiredOption("--region <region>", "the client region")
    .addOption(profilesOption(["kernel"] as ClientProfileName[]))
    .option("--rate <number>", "operations per second for each profile", parsePositiveNumber, 100)
    .option("--ramp <ms>", "increase the rate linearly over this period", numberBetween(0, 3_600_000))
    .option(
      "--deadline <ms>",
      "client timeout, counted from an operation's scheduled start",
      parsePositiveNumber,
      1000,
    )
    .option("--seed <seed>", "random seed; the same seed generates the same load", seedOf)
    .requiredOption("--history <file>", "history file to write; must not exist")
    .option("--origin-ns <ns>", "CLOCK_MONOTONIC at time 0 of the history", nanoseconds)
    .option("--max-duration <seconds>", "stop after this time", parsePositiveNumber)
    .option("--heal-marker <file>", "make no purchases once this file exists")
    .option("--resolver <address>", "the region's recursive resolver")
    .option("--service <name>", "in a Kubernetes cluster: the DNS name of the plan's Service")
    .addOption(certificatesOption())
    .action(async (options: ClientProcessOptions) => {
      const signal = interruptSignal();
      printLine(JSON.stringify(await generateLoad(await planOf(options), options, signal)));
    })
    .addCommand(
      new Command("read-back")
        .description("Read back everything that clients wrote, from the quorum and from every replica")
        .requiredOption("--keys-of <history>", "a client history whose keys are read (repeatable)", collect)
        .option("--replicas <list>", "sites that currently hold data (default: all data sites)")
        .option("--within <seconds>", "give up after this time", parsePositiveNumber, 30)
        .action(async (_options: unknown, command: Command) => {
          const signal = interruptSignal();
          const options: ReadBackProcessOptions = command.optsWithGlobals();
          const readBack = await readBackAll(await planOf(options), options, signal);
          printLine(JSON.stringify(readBack));
          process.exitCode = readBack.complete ? 0 : 5;
        }),
    );
  for (const each of accountsCommands()) command.addCommand(each);
  return command.addCommand(probeMembersCommand()).addCommand(benchmarkCommand());
}

const benchmarkCommand = (): Command =>
  new Command("benchmark")
    .description("Measure write throughput and latency with closed-loop clients, for 'outlast compare'")
    .option("--clients <n>", "concurrent clients of the throughput phase", numberBetween(1, 1000), 16)
    .option("--phase <ms>", "duration of each phase", parsePositiveNumber, 2000)
    .action(async (_options: unknown, command: Command) => {
      const signal = interruptSignal();
      const options: BenchmarkProcessOptions = command.optsWithGlobals();
      printLine(JSON.stringify(await runWriteBenchmark(await planOf(options), options, signal)));
    });

/** The client of `outlast drill partition-table` (src/verify/load/partition-client.ts). */
const probeMembersCommand = (): Command =>
  new Command("ask-members")
    .description("Probe reads and writes on every member, for 'outlast drill partition-table'")
    .requiredOption("--site <site>", "the site that the probes run in")
    .option("--every <ms>", "interval between probes", parsePositiveNumber, 100)
    .option("--unsafe-stale-reads", "positive control for drills: read without a quorum")
    .action(async (_options: unknown, command: Command) => {
      const signal = interruptSignal();
      const options: MemberProbeOptions = command.optsWithGlobals();
      const plan = await planOf(options);
      rejectUnknownSites(plan, { "--site": options.site });
      await probeMembers(plan, options, signal);
    });

/** The clients of an eventually consistent plan (load/watch-accounts.ts). */
const accountsCommands = (): Command[] => [
  new Command("open-accounts")
    .description("Create the accounts of an active/active drill")
    .action(async (_options: unknown, command: Command) => {
      const signal = interruptSignal();
      const options: ClientProcessOptions = command.optsWithGlobals();
      await createDrillAccounts(await planOf(options), options, signal);
    }),
  new Command("watch-accounts")
    .description("Record the account balances at every site until they converge")
    .option(
      "--settle <seconds>",
      "time allowed for the sites to converge after the load stops",
      parsePositiveNumber,
      10,
    )
    .action(async (_options: unknown, command: Command) => {
      const signal = interruptSignal();
      const options: ClientProcessOptions & { readonly settle: number } = command.optsWithGlobals();
      printLine(JSON.stringify(await watchDrillAccounts(await planOf(options), options, signal)));
    }),
];

async function planOf({ file, region, certificates }: ClientProcessOptions): Promise<Plan> {
  const plan = await loadPlan(file);
  await loadTlsIdentity(plan, { certificates }, null, clock);
  if (plan.regions.some((clientRegion) => clientRegion.name === region)) return plan;
  throw definiteError(
    "UNKNOWN_REGION",
    2,
    `no client region ${region} in plan ${plan.name}`,
    "--region",
    `use one of: ${plan.regions.map(({ name }) => name).join(", ")}`,
  );
}
