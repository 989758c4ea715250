// `outlast certificates make | renew | revoke | list | show`: who may take part in a workload; docs/certificates.md.
import { join } from "node:path";
import { Command, Option } from "commander";
import { type Made, makeCertificates } from "../../certificates/make.ts";
import { takeCertificates } from "../../certificates/take.ts";
import { addressOf } from "../../domain/address.ts";
import { OutlastError, orThrow } from "../../domain/outcome.ts";
import type { Plan } from "../../domain/plan.ts";
import type { Role } from "../../domain/roles.ts";
import { adoptCertificates } from "../../engines/etcd/adopt.ts";
import { loadAddressedPlan } from "../../plan/load.ts";
import { systemClock as clock } from "../../runtime/clock.ts";
import { interruption } from "../../runtime/process.ts";
import { etcdPortsOf } from "../etcd-ports.ts";
import { CERTIFICATES_FOLDER, type CertificatesOption, certificatesOption } from "../identify.ts";
import { makeFor as makeForPerson, revoke, ROLES_HELP, rolesFrom } from "./certificates-persons.ts";
import { list, show } from "./certificates-look.ts";
import { numberFrom } from "../number-option.ts";
import { planOption } from "../plan-option.ts";

interface Options extends CertificatesOption {
  readonly file: string;
}

interface MakeOptions extends Options {
  readonly authority?: string;
  readonly days: number;
  readonly from?: string;
  readonly person?: string;
  readonly may?: readonly Role[];
}

const DUE_DAYS = 30;
const TERM_DAYS = 365;
const TERM_MAX_DAYS = 3_650;

const say = (line: string) => void process.stdout.write(`${line}\n`);
const now = (): Date => new Date(clock.wall());
const day = (date: Date): string => date.toISOString().slice(0, 10);

const madeLine = ({ holder, because, endsAt }: Made): string =>
  `${holder.name}: ${because === null ? "will do" : "made"}, ends on ${day(endsAt)}`;

function tell(plan: Plan, folder: string, made: readonly Made[]): void {
  for (const each of made) say(madeLine(each));
  if (made.every(({ because }) => because === null)) return;
  process.stderr.write(
    `next: copy what is in ${join(folder, made[0]?.holder.folder ?? "")} to ${CERTIFICATES_FOLDER} of that machine, and so on for each${plan.certificates === undefined ? "; write 'certificates: required' below spec of the plan" : ""}\n`,
  );
}

/** What can't be written is the folder's fault, not ours. */
async function written<T>(folder: string, making: Promise<T>): Promise<T> {
  try {
    return await making;
  } catch (cause) {
    if (cause instanceof OutlastError || (cause as NodeJS.ErrnoException).code === undefined) throw cause;
    throw new OutlastError({
      code: "CERTIFICATES_NOT_WRITTEN",
      definite: false,
      what: `a file can't be written or read: ${(cause as Error).message}`,
      where: folder,
      next: "name a folder of your own with --certificates, then ask again: what is there already stays",
      cause,
    });
  }
}

async function make(options: MakeOptions): Promise<void> {
  const {
    file,
    certificates: folder,
    authority = join(folder, "authority"),
    days,
    from,
    person,
    may,
  } = options;
  const plan = await loadAddressedPlan(file);
  const making = {
    plan,
    folder,
    authorityFolder: authority,
    days,
    dueWithinDays: 0,
    noAuthority: null,
    now: now(),
  };
  const ours = () =>
    person === undefined && may === undefined ? makeCertificates(making) : makeForPerson(person, may, making);
  tell(
    plan,
    folder,
    await written(folder, from === undefined ? ours() : takeCertificates(plan, from, folder, now())),
  );
}

async function withdraw(name: string, options: Options & { readonly authority?: string }): Promise<void> {
  const { file, certificates: folder, authority = join(folder, "authority") } = options;
  const plan = await loadAddressedPlan(file);
  await written(folder, revoke(name, { plan, folder, authorityFolder: authority }, now()));
}

async function renew(options: MakeOptions & { readonly all?: boolean }): Promise<void> {
  const { file, certificates: folder, authority = join(folder, "authority"), days, all } = options;
  const plan = await loadAddressedPlan(file);
  const making = makeCertificates({
    plan,
    folder,
    authorityFolder: authority,
    days,
    dueWithinDays: all === true ? Number.POSITIVE_INFINITY : DUE_DAYS,
    noAuthority:
      "name the folder of its key with --authority; certificates of your company are renewed there, and taken with 'outlast certificates make --from'",
    now: now(),
  });
  tell(plan, folder, await written(folder, making));
}

/** While its plan asks for none yet: afterwards its members would not find each other. */
async function adopt({ file }: { readonly file: string }): Promise<void> {
  const plan = await loadAddressedPlan(file);
  if (plan.certificates !== undefined)
    throw new OutlastError(
      {
        code: "PLAN_ASKS_ALREADY",
        definite: true,
        what: "the plan asks for certificates, so its etcd can't be asked without",
        where: file,
        next: "take 'certificates' out of the plan until this is done; the members have to run as they did",
      },
      2,
    );
  const members = plan.sites.map(({ name, address }) => ({
    name,
    address: addressOf(address, `site ${name}`),
  }));
  const changed = orThrow(await adoptCertificates(members, etcdPortsOf(plan), interruption()));
  say(changed.length === 0 ? "nothing is left to do" : `${changed.join(", ")}: ready for certificates`);
  process.stderr.write(
    "next: write 'certificates: required' below spec of the plan at every site, end all agents, and start them again\n",
  );
}

export function build(): Command {
  const certificates = new Command("certificates").description(
    "Who may take part in a workload: agents, their store, balancers, and those who ask them",
  );
  const verb = (name: string, description: string) =>
    certificates
      .command(name)
      .description(description)
      .addOption(planOption("the plan, with addresses"))
      .addOption(certificatesOption());
  const issuing = (name: string, description: string) =>
    verb(name, description)
      .option("--authority <folder>", "where the authority and its key lie (authority, in the same folder)")
      .option("--days <days>", "how long a certificate lasts", numberFrom(1, TERM_MAX_DAYS), TERM_DAYS);
  issuing("make", "Make an authority, and a certificate for each site and gateway that has none")
    .addOption(
      new Option(
        "--from <folder>",
        "take your company's certificates instead: ca.crt, NAME.crt and NAME.key",
      ).conflicts(["person", "may"]),
    )
    .option("--person <name>", "a certificate for this person, with --may")
    .addOption(
      new Option("--may <roles>", `what the person may, with commas between: ${ROLES_HELP}`).argParser(
        rolesFrom,
      ),
    )
    .action(make);
  issuing("renew", `Make those anew that end within ${DUE_DAYS} days`)
    .option("--all", "also those that last longer")
    .action(renew);
  verb("revoke", "Withdraw the certificates of whoever lost a key")
    .argument("<name>", "a site, gateway/REGION, people or a person")
    .option("--authority <folder>", "where the authority and its key lie (authority, in the same folder)")
    .action(withdraw);
  verb("list", "When each ends, and what is wrong with it; exit code 1 when something is")
    .addOption(new Option("-o, --output <format>", "how to print").choices(["text", "json"]).default("text"))
    .action(list);
  verb("show", "What a certificate says")
    .argument("<name>", "a site, gateway/REGION, people or person/NAME")
    .action(show);
  certificates
    .command("adopt")
    .description("Prepare a workload that runs without certificates for them")
    .addOption(planOption("the plan as it is, with addresses"))
    .action(adopt);
  return certificates;
}
