// The part of `outlast volume` for kernels that have DRBD 9: its configuration from a plan, where it stands, and who leads.
import { type Command, InvalidArgumentError } from "commander";
import { OutlastError } from "../domain/outcome.ts";
import { loadAddressedPlan } from "../plan/load.ts";
import { readText } from "../runtime/files.ts";
import { interruption } from "../runtime/process.ts";
import { drbdConfiguration } from "../volumes/drbd/configuration.ts";
import { type Drbd, followDrbd, leadDrbd, lookAtDrbd } from "../volumes/drbd/kernel.ts";
import { drbdInWords } from "../volumes/drbd/standing.ts";
import { planOption } from "./plan-option.ts";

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
  const secret = (await readText(secretFile))?.trim();
  if (secret === undefined)
    throw new OutlastError(
      {
        code: "VOLUME_SECRET",
        definite: true,
        what: "there is no such file",
        where: secretFile,
        next: "make one, and have the same file at each site: 'umask 077; openssl rand -base64 30 > FILE'",
      },
      2,
    );
  process.stdout.write(drbdConfiguration(await loadAddressedPlan(file), { disk, minor, secret }));
}

async function drbdOf({ file }: PlanOptions): Promise<Drbd> {
  const plan = await loadAddressedPlan(file);
  return { resource: plan.name, sites: plan.sites.map(({ name }) => name), signal: interruption() };
}

export function addDrbd(volume: Command): void {
  const drbd = volume.command("drbd").description("The same with DRBD 9, where the kernel has it (root)");
  const of = (name: string, summary: string) =>
    drbd.command(name).description(summary).addOption(planOption("the plan, with addresses"));
  of("config", "Print DRBD's configuration of the plan's disk, the same for each site")
    .requiredOption("--disk <device>", "under DRBD, called the same at both sites with data")
    .requiredOption("--secret <file>", "a text that all sites know")
    .option("--minor <n>", "N of /dev/drbdN", minorFrom, 0)
    .action(config);
  of("status", "Who leads, and who has every write")
    .option("--json", "as JSON")
    .action(async (options: PlanOptions & { readonly json?: boolean }) => {
      const standing = await lookAtDrbd(await drbdOf(options));
      process.stdout.write(options.json === true ? `${JSON.stringify(standing)}\n` : drbdInWords(standing));
    });
  of("lead", "Let this site's disk be written to, unless another one's may be").action(
    async (options: PlanOptions) => await leadDrbd(await drbdOf(options)),
  );
  of("follow", "Let nobody write to this site's disk any more").action(
    async (options: PlanOptions) => await followDrbd(await drbdOf(options)),
  );
}
