// `outlast certificates token | issue | renew | revoke | list | show`: manages a workload's TLS certificates;
// docs/how-to/security.md.
import { join } from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { addressedSites } from "../../../core/plan/site-address.ts";
import type { CertificateDirectories } from "../../../platform/certificates/distribute-trust.ts";
import { ensureCertificates } from "../../../platform/certificates/ensure-certificates.ts";
import { importCertificates } from "../../../platform/certificates/import-certificates.ts";
import { definiteError, orThrow } from "../../../core/outcome.ts";
import { USER_ROLES, type UserRole } from "../../../core/access-control.ts";
import { addTlsPeerUrls } from "../../../engines/etcd/cluster/enable-tls.ts";
import { newJoinToken, readJoinToken } from "../../../platform/certificates/join-token.ts";
import { tokenForMachine, withTokenCa } from "../../../platform/certificates/token-directory.ts";
import {
  checkRoutingPlan,
  loadAddressedPlan,
  loadAddressedRoutingPlan,
  loadRoutingPlan,
} from "../../../plan/load.ts";
import {
  describeCertificate,
  formatCertificateList,
  listCertificates,
  needsAttention,
} from "../../../platform/certificates/inventory.ts";
import {
  issueForUser,
  printIssued,
  reportFileErrors,
  revokeAndReport,
  ROLES_HELP,
} from "../../../platform/certificates/report-changes.ts";
import { storeJoinToken } from "../../../deploy/joining/prepare-joining.ts";
import { loadInstallRecord } from "../../../deploy/systemd/machine.ts";
import { CERTIFICATES_DIRECTORY } from "../../../platform/runtime/directories.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printJson, printLine, printLines, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import type { CertificatesOption } from "../../../platform/certificates/load-identity.ts";
import { numberBetween } from "../../options/parsers.ts";
import { certificatesOption, outputOption, planOption } from "../../options/shared.ts";
import { strategyOf } from "../../../strategies/table.ts";

interface Options extends CertificatesOption {
  readonly file: string;
  readonly authority?: string;
}

interface IssueOptions extends Options {
  readonly days: number;
  readonly from?: string;
  readonly people?: boolean;
  readonly user?: string;
  readonly roles?: readonly UserRole[];
}

const DUE_DAYS = 30;
const TERM_DAYS = 365;
const TERM_MAX_DAYS = 3_650;

const RENEWED_AUTOMATICALLY =
  "sites and gateways take their certificates from the join token, and need no renewal by hand";

const now = (): Date => new Date(clock.wall());

/** Parses a list such as "operate,accept-loss", and returns it in the order of USER_ROLES. */
function parseRoles(text: string): readonly UserRole[] {
  const names = text.split(",").map((name) => name.trim());
  const unknown = names.find((name) => !USER_ROLES.some((role) => role === name));
  if (unknown !== undefined)
    throw new InvalidArgumentError(`unknown role ${JSON.stringify(unknown)}. Roles: ${ROLES_HELP}.`);
  return USER_ROLES.filter((role) => names.includes(role));
}

async function loadDirectories({
  file,
  certificates: directory,
  authority,
}: Options): Promise<CertificateDirectories> {
  const plan = await loadAddressedRoutingPlan(file);
  const caDirectory = authority ?? join(directory, "authority");
  return await reportFileErrors(directory, withTokenCa({ plan, directory, caDirectory }));
}

async function token(
  options: Options & { readonly region?: string; readonly create?: boolean },
): Promise<void> {
  const { file, certificates: directory, region, create } = options;
  const plan = await (region === undefined ? checkRoutingPlan(file) : loadAddressedRoutingPlan(file));
  if (create === true && (await readJoinToken(directory, plan.name)) === null) {
    const account =
      directory === CERTIFICATES_DIRECTORY ? ((await loadInstallRecord())?.runsAs ?? null) : null;
    await reportFileErrors(directory, storeJoinToken(directory, newJoinToken(plan.name), account));
  }
  const directories = { plan, directory, caDirectory: join(directory, "authority") };
  printLine((await reportFileErrors(directory, tokenForMachine(directories, region))).trim());
}

async function issue(options: IssueOptions): Promise<void> {
  const { days, from, user, roles } = options;
  const directories = await loadDirectories(options);
  const { plan, directory } = directories;
  const issueOptions = {
    ...directories,
    days,
    dueWithinDays: 0,
    missingCaHint: null,
    withSharedCertificate: options.people === true,
    now: now(),
  };
  const issueFromOwnCa = () =>
    (user ?? roles) === undefined
      ? ensureCertificates(issueOptions)
      : issueForUser(user, roles, issueOptions);
  const issuance = from === undefined ? issueFromOwnCa() : importCertificates(plan, from, directory, now());
  printIssued(plan, directory, await reportFileErrors(directory, issuance));
  if (directories.tokenCa !== undefined && (user ?? from ?? options.people) === undefined)
    printLine(RENEWED_AUTOMATICALLY);
}

async function revoke(name: string, options: Options): Promise<void> {
  const directories = await loadDirectories(options);
  await reportFileErrors(directories.directory, revokeAndReport(name, directories, now()));
}

async function renew(options: IssueOptions & { readonly all?: boolean }): Promise<void> {
  const { days, all } = options;
  const directories = await loadDirectories(options);
  const { plan, directory } = directories;
  const renewal = ensureCertificates({
    ...directories,
    days,
    dueWithinDays: all === true ? Number.POSITIVE_INFINITY : DUE_DAYS,
    missingCaHint:
      "give the directory with the CA key as --authority; if your own CA issued the certificates, renew them there and import them with 'outlast certificates issue --from'",
    now: now(),
  });
  printIssued(plan, directory, await reportFileErrors(directory, renewal));
}

/** Must run before the plan requires certificates, because the etcd members could not reach each other afterwards. */
async function adopt({ file }: { readonly file: string }): Promise<void> {
  const plan = await loadAddressedPlan(file);
  if (plan.certificates === "required")
    throw definiteError(
      "PLAN_ASKS_ALREADY",
      2,
      "the plan already requires certificates, so its etcd cannot be reached without TLS",
      file,
      "remove 'certificates' from the plan until this command has finished, and keep the etcd members running as before",
    );

  const changed = orThrow(
    await addTlsPeerUrls(addressedSites(plan.sites), strategyOf(plan).ports.etcd, interruptSignal()),
  );
  printLine(
    changed.length === 0
      ? "all members are already prepared for certificates"
      : `${changed.join(", ")}: ready for certificates`,
  );
  printProgress(
    "next: set 'certificates: required' under spec in the plan on every site, stop all agents, then start them again",
  );
}

async function list({ file, certificates, output }: Options & { readonly output: string }): Promise<void> {
  const rows = await listCertificates(await loadRoutingPlan(file), certificates, now());
  if (output === "json") printJson({ items: rows });
  else printLines(rows.length === 0 ? [RENEWED_AUTOMATICALLY] : formatCertificateList(rows));
  if (rows.some(needsAttention)) process.exitCode = 1;
}

async function show(name: string, { file, certificates }: Options): Promise<void> {
  printLines(await describeCertificate(await loadRoutingPlan(file), certificates, name, now()));
}

const AUTHORITY_OPTION = [
  "--authority <directory>",
  "directory with the CA certificate and key (default: 'authority' in the certificates directory)",
] as const;

export function build(): Command {
  const certificates = new Command("certificates").description(
    "Manage the TLS certificates of sites, gateways and users",
  );
  const subcommand = (name: string, description: string) =>
    certificates
      .command(name)
      .description(description)
      .addOption(planOption("plan file with site addresses"))
      .addOption(certificatesOption());
  const issuingCommand = (name: string, description: string) =>
    subcommand(name, description)
      .option(...AUTHORITY_OPTION)
      .option("--days <days>", "validity period in days", numberBetween(1, TERM_MAX_DAYS), TERM_DAYS);
  subcommand("token", "Print the join token that another site or a gateway needs")
    .option("--region <region>", "print a token for this region's gateway, which cannot issue certificates")
    .option("--create", "create the token of a new workload, if the directory has none")
    .action(token);
  issuingCommand(
    "issue",
    "Issue a user's certificate or, without a join token, those of the sites and gateways",
  )
    .addOption(
      new Option(
        "--from <directory>",
        "import certificates from your own CA instead: ca.crt, NAME.crt and NAME.key",
      ).conflicts(["user", "roles"]),
    )
    .option(
      "--people",
      "also issue the anonymous administrator certificate 'people', for example for clients of etcd",
    )
    .option("--user <name>", "issue a certificate to this user; requires --roles")
    .option("--roles <roles>", `the user's roles, separated by commas: ${ROLES_HELP}`, parseRoles)
    .action(issue);
  issuingCommand("renew", `Renew the certificates that expire within ${DUE_DAYS} days`)
    .option("--all", "renew all certificates, regardless of their expiry")
    .action(renew);
  subcommand("revoke", "Revoke the certificates of a site, gateway or user")
    .argument("<name>", "a site, gateway/REGION, a user name, or 'people' for the shared user certificate")
    .option(...AUTHORITY_OPTION)
    .action(revoke);
  subcommand(
    "list",
    "List certificates with their expiry dates and problems (exit code 1 if there are problems)",
  )
    .addOption(outputOption())
    .action(list);
  subcommand("show", "Show the details of a certificate")
    .argument("<name>", "a site, gateway/REGION, person/NAME, or 'people' for the shared user certificate")
    .action(show);
  certificates
    .command("adopt")
    .description("Prepare a workload for a restart with TLS, if 'outlast secure' does not support it")
    .addOption(planOption("the current plan file, with site addresses"))
    .action(adopt);
  return certificates;
}
