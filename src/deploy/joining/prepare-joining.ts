// Gathers what `decideJoining` needs for `install` and `adopt`, and stores the join token.
import { chown } from "node:fs/promises";
import { join } from "node:path";
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { holdsMember } from "../../strategies/wiring/check-existing-data.ts";
import { findRunningSites } from "../../failover/client/find-running-sites.ts";
import { statedValues } from "../../plan/creation-defaults.ts";
import { readPlanText } from "../../plan/load.ts";
import {
  hasCertificateFiles,
  orUnreadable,
  readTlsIdentity,
} from "../../platform/certificates/certificate-directory.ts";
import {
  formatJoinToken,
  invalidJoinToken,
  JOIN_TOKEN_FILE,
  type JoinToken,
  newJoinToken,
  parseJoinToken,
  readJoinToken,
  tunnelSecretOf,
} from "../../platform/certificates/join-token.ts";
import { holderOf } from "../../platform/certificates/load-identity.ts";
import { identityFromToken } from "../../platform/certificates/read-credentials.ts";
import type { TlsIdentity } from "../../platform/certificates/tls-identity.ts";
import {
  missingJoinToken,
  retireJoinToken,
  writeJoinToken,
} from "../../platform/certificates/token-directory.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { fileSize, readOptionalUserText, readText } from "../../platform/runtime/files/files.ts";
import { INSTALL_PATHS, type InstallTarget } from "../systemd/layout.ts";
import { accountIds, loadInstallRecord } from "../systemd/machine.ts";
import { LAB_DIRECTORY } from "../../verify/lab/disks/disks.ts";
import { decideJoining, type Joining } from "./decide-joining.ts";

export interface JoiningOptions {
  readonly file: string;
  readonly certificates: string;
  /** The file with the join token. */
  readonly join?: string;
}

export interface PreparedJoining extends Joining {
  /** The token that the certificates directory lacks, or null. */
  readonly newToken: string | null;
  /** Null if the machine has no credentials yet. */
  readonly identity: TlsIdentity | null;
  /** The tunnel's secret that follows from the machine's token, or null. */
  readonly tunnelSecret: string | null;
}

async function readGivenToken(
  path: string,
  plan: RoutingPlan,
  { kind, name }: InstallTarget,
): Promise<JoinToken> {
  // The value is not quoted, because it may be the token itself.
  const text = await orUnreadable(readOptionalUserText(path), "--join");
  if (text === null)
    throw missingJoinToken(
      "the file does not exist",
      "--join",
      "give the path of a file that holds the token",
    );
  const token = parseJoinToken(text, plan.name, path);
  if (kind === "region" && token.kind === "site")
    throw invalidJoinToken(
      "this is the sites' token, which can issue certificates and must not be on a gateway",
      path,
      `delete this file, and use the output of 'outlast certificates token --region ${name}' at a site`,
    );
  return token;
}

async function installedPlanText(workload: string): Promise<string | null> {
  const text = (await loadInstallRecord())?.services.length
    ? await orUnreadable(readText(INSTALL_PATHS.plan), INSTALL_PATHS.plan)
    : null;
  return text !== null && statedValues(text).name === workload ? text : null;
}

/** Changes nothing. `dataDirectory` is null for a machine without an agent. Throws OutlastError (exit 2). */
export async function prepareJoining(
  plan: RoutingPlan,
  target: InstallTarget,
  dataDirectory: string | null,
  { file, certificates: directory, join: tokenFile }: JoiningOptions,
  signal: AbortSignal,
): Promise<PreparedJoining> {
  const planText = await readPlanText(file);
  if (target.kind === "host")
    return { plan, planText, createsToken: false, newToken: null, identity: null, tunnelSecret: null };
  const site = target.kind === "site" ? target.name : null;
  const holder = holderOf(plan, site === null ? { region: target.name } : { site });
  const now = new Date(clock.wall());
  // A lab's agents run its plan as it is written, so that workload exists already.
  const installed = file.startsWith(`${LAB_DIRECTORY}/`) ? planText : await installedPlanText(plan.name);
  const hasData = dataDirectory !== null && (await holdsMember(dataDirectory));
  const stored = await readJoinToken(directory, plan.name);
  const given = tokenFile === undefined ? null : await readGivenToken(tokenFile, plan, target);
  const token = given ?? stored;
  const isTokenNew =
    given !== null && (stored === null || formatJoinToken(given) !== formatJoinToken(stored));
  const identity = (await hasCertificateFiles(directory, holder))
    ? await readTlsIdentity(directory, holder, now)
    : token === null
      ? null
      : await identityFromToken(token, { directory, workload: plan.name, holder, now });
  const joining = decideJoining({
    plan,
    file,
    planText,
    target,
    installedPlanText: installed,
    hasData,
    hasCredentials: identity !== null,
    replacesToken: isTokenNew && stored?.kind === "site",
    tokenSource: tokenFile ?? directory,
    runningSites:
      installed === null || isTokenNew ? await findRunningSites(plan, site, identity, signal) : [],
  });
  const yieldsTunnelSecret =
    joining.createsToken &&
    plan.eastWest !== undefined &&
    (await fileSize(plan.eastWest.secretFile)) === null;
  const newToken = joining.createsToken
    ? newJoinToken(plan.name, { yieldsTunnelSecret })
    : isTokenNew
      ? formatJoinToken(given)
      : null;
  const ownToken = newToken === null ? stored : parseJoinToken(newToken, plan.name, directory);
  return { ...joining, newToken, identity, tunnelSecret: (ownToken && tunnelSecretOf(ownToken)) ?? null };
}

/** Stores a new token, and gives the machine's token to the services' user. `account` is null for root. */
export async function storeJoinToken(
  directory: string,
  newToken: string | null,
  account: string | null,
): Promise<void> {
  const file = join(directory, JOIN_TOKEN_FILE);
  if (newToken !== null) {
    if ((await readText(file)) !== null) await retireJoinToken(directory, new Date(clock.wall()));
    await writeJoinToken(directory, newToken);
  }
  const ids = account === null || (await readText(file)) === null ? null : await accountIds(account);
  if (ids !== null) for (const path of [directory, file]) await chown(path, ids.user, ids.group);
}

/** Tells the user what to do with a token that was just created. */
export const describeCreatedToken = (directory: string): string =>
  [
    `Created the join token ${join(directory, JOIN_TOKEN_FILE)}. It controls the workload and opens its backups.`,
    "  Copy it to each other site, and give it to 'outlast install --join FILE' there.",
    "  Keep one copy away from these servers, for example in a password manager.",
  ].join("\n");
