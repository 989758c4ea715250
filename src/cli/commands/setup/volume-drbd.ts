// Implements `outlast volume drbd`, which configures DRBD 9 from a plan, shows its status, and promotes or demotes a
// site.
import { type Command, InvalidArgumentError } from "commander";
import { definiteError } from "../../../core/outcome.ts";
import { problemsExitCode, withJsonProblems } from "../../../core/problem.ts";
import { loadAddressedPlan } from "../../../plan/load.ts";
import { readOptionalUserText } from "../../../platform/runtime/files/files.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { drbdConfiguration } from "../../../strategies/volume-replication/drbd-configuration.ts";
import {
  type DrbdResource,
  demoteDrbd,
  promoteDrbd,
  readDrbdStatus,
} from "../../../storage/volumes/drbd/control.ts";
import { drbdProblems } from "../../../storage/volumes/drbd/problems.ts";
import { formatDrbdStatus } from "../../../storage/volumes/drbd/status.ts";
import { planOption } from "../../options/shared.ts";

interface PlanOptions {
  readonly file: string;
}

interface ConfigOptions extends PlanOptions {
  readonly disk: string;
  readonly minor: number;
  readonly secret: string;
}

const MINOR_MAX = 2 ** 20 - 1;

function minorFrom(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= MINOR_MAX) return Number(text);
  throw new InvalidArgumentError(`expected a whole number up to ${MINOR_MAX}`);
}

async function config({ file, disk, minor, secret: secretFile }: ConfigOptions): Promise<void> {
  const content = await readOptionalUserText(secretFile).catch((cause: Error) => {
    throw definiteError(
      "VOLUME_SECRET",
      2,
      `cannot read the secret: ${cause.message}`,
      secretFile,
      "make it a readable UTF-8 file",
    );
  });
  const secret = content?.trim();
  if (secret === undefined)
    throw definiteError(
      "VOLUME_SECRET",
      2,
      "the secret file does not exist",
      secretFile,
      "create a secret with 'umask 077; openssl rand -base64 30 > FILE', and copy it to every site",
    );
  process.stdout.write(drbdConfiguration(await loadAddressedPlan(file), { disk, minor, secret }));
}

async function drbdOf({ file }: PlanOptions): Promise<DrbdResource> {
  const plan = await loadAddressedPlan(file);
  return { resource: plan.name, sites: plan.sites.map(({ name }) => name), signal: interruptSignal() };
}

export function addDrbdCommands(volume: Command): void {
  const drbd = volume
    .command("drbd")
    .description("Replicate a volume with the DRBD 9 kernel module (needs root)");
  const subcommand = (name: string, summary: string) =>
    drbd.command(name).description(summary).addOption(planOption("plan file with site addresses"));
  subcommand("config", "Print the DRBD resource configuration for a plan, which is the same on every site")
    .requiredOption("--disk <device>", "backing device; it must have the same path on both data sites")
    .requiredOption("--secret <file>", "file with a secret that all sites share")
    .option("--minor <n>", "minor number N of /dev/drbdN", minorFrom, 0)
    .action(config);
  subcommand(
    "status",
    "Show which site is the primary and which sites are up to date (exit code 1 if the volume is not healthy)",
  )
    .option("--json", "print JSON")
    .action(async (options: PlanOptions & { readonly json?: boolean }) => {
      const status = await readDrbdStatus(await drbdOf(options));
      const problems = drbdProblems(status);
      process.stdout.write(
        options.json === true
          ? `${JSON.stringify(withJsonProblems({ ...status, problems }))}\n`
          : formatDrbdStatus(status, problems),
      );
      process.exitCode = problemsExitCode(problems);
    });
  subcommand("promote", "Make this site the DRBD primary, unless another site is").action(
    async (options: PlanOptions) => await promoteDrbd(await drbdOf(options)),
  );
  subcommand("demote", "Make this site a DRBD secondary, which accepts no writes").action(
    async (options: PlanOptions) => await demoteDrbd(await drbdOf(options)),
  );
}
