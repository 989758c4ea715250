// Loads a command's certificates, if the workload uses TLS, before it listens or connects, and keeps them current.
import {
  certificatePathsIn,
  readCrls,
  readHolderCrls,
  siteCrlFile,
  writeCertificatePems,
} from "./certificate-directory.ts";
import { readJoinToken, setOwnJoinToken } from "./join-token.ts";
import { type Credentials, readCredentials } from "./read-credentials.ts";
import { certificateLifetimeMs } from "../runtime/directories.ts";
import { type CertificateHolder, certificateHolders, ANONYMOUS_OPERATORS } from "./holders.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { hasWorkload, type RoutingPlan } from "../../core/plan/plan.ts";
import type { Clock } from "../runtime/clock.ts";
import { isStageBefore, type TlsStage } from "../../core/api/tls-stage.ts";
import { readRecordedStage, recordStage } from "./stage-file.ts";
import {
  hasReachedTlsStage,
  setTlsIdentity,
  setTlsStage,
  type TlsIdentity,
  installCrls,
} from "./tls-identity.ts";
import type { Log } from "../runtime/log.ts";
import { coalescedSleep } from "../runtime/coalesced-sleep.ts";
import { rejectUnknownSites } from "../../core/plan/known-sites.ts";

export interface CertificatesOption {
  readonly certificates: string;
  /** Where an agent writes a certificate that it has issued from the join token, for etcd to read. */
  readonly certificateCopy?: string;
  /** Where an agent or a balancer records its TLS stage. */
  readonly stageDirectory?: string | undefined;
  /** Set by an agent, which changes its stage only on request. Every other process follows the agents. */
  readonly agent?: { readonly hasRunBefore: boolean };
}

/** Null means a client command, which may also present a site's certificate. */
export type CertificateSubject = { readonly site: string } | { readonly region: string } | null;

export function holderOf(plan: RoutingPlan, subject: CertificateSubject): CertificateHolder {
  if (subject === null) return ANONYMOUS_OPERATORS;
  if ("site" in subject) rejectUnknownSites(plan, { "--site": subject.site });
  const name = "site" in subject ? subject.site : `gateway/${subject.region}`;
  const holder = certificateHolders(plan).find((each) => each.name === name);
  if (holder !== undefined) return holder;
  throw definiteError(
    "ADDRESS_MISSING",
    2,
    `the plan gives no address for ${name}`,
    "the plan file",
    "add the address to the plan; certificates are issued for that address",
  );
}

/** Without the key, a workload uses TLS if it has a join token. Throws OutlastError (exit 2). */
const usesTls = async (plan: RoutingPlan, directory: string): Promise<boolean> =>
  plan.certificates === undefined
    ? (await readJoinToken(directory, plan.name)) !== null
    : plan.certificates === "required";

let ownCredentials: Credentials | null = null;

/** A certificate from a token is written to `certificateCopy`. */
async function readOwnCredentials(
  plan: RoutingPlan,
  { certificates: directory, certificateCopy }: CertificatesOption,
  holder: CertificateHolder,
  now: Date,
  previous: Credentials | null,
): Promise<Credentials> {
  const { identity, token } = await readCredentials(
    { directory, workload: plan.name, holder, now },
    previous,
  );
  if (identity.files !== null || certificateCopy === undefined) return { identity, token };
  await writeCertificatePems(certificateCopy, identity);
  const files = { ...certificatePathsIn(certificateCopy), ...(await siteCrlFile(directory)) };
  return { identity: { ...identity, files }, token };
}

const readOwnCrls = (directory: string, holder: CertificateHolder, { identity }: Credentials) =>
  identity.isFromToken === true ? readCrls(directory, identity) : readHolderCrls(directory, holder);

function setOwnCredentials(credentials: Credentials): void {
  ownCredentials = credentials;
  setOwnJoinToken(credentials.token);
  setTlsIdentity(credentials.identity);
}

async function loadCredentials(
  plan: RoutingPlan,
  options: CertificatesOption,
  subject: CertificateSubject,
  clock: Clock,
): Promise<Credentials> {
  const holder = holderOf(plan, subject);
  const credentials = await readOwnCredentials(plan, options, holder, new Date(clock.wall()), null);
  installCrls(await readOwnCrls(options.certificates, holder, credentials));
  setOwnCredentials(credentials);
  return credentials;
}

/** A workload whose plan lacks the key may have been created in clear text, and 'outlast secure' may change that. */
const hasStages = (plan: RoutingPlan): boolean => plan.certificates === undefined && hasWorkload(plan);

/** The highest stage that this process has recorded, or has learned from an authenticated agent. */
let confirmedStage: TlsStage = "clear";

async function confirmStage({ stageDirectory }: CertificatesOption, stage: TlsStage): Promise<void> {
  if (isStageBefore(confirmedStage, stage)) confirmedStage = stage;
  if (stageDirectory !== undefined) await recordStage(stageDirectory, confirmedStage);
  setTlsStage(confirmedStage);
}

/** Returns false if no agent answers. */
async function followAgents(
  plan: RoutingPlan,
  options: CertificatesOption,
  { identity }: Credentials,
): Promise<boolean> {
  const stage = await (await import("./discover-stage.ts")).discoverTlsStage(plan, identity);
  if (stage !== null) await confirmStage(options, stage);
  return stage !== null;
}

/** Throws OutlastError (exit 2), so that an invalid certificate is rejected before anything starts. */
export async function loadTlsIdentity(
  plan: RoutingPlan,
  options: CertificatesOption,
  subject: CertificateSubject,
  clock: Clock,
): Promise<void> {
  const { certificates, stageDirectory, agent } = options;
  const recorded =
    stageDirectory === undefined || plan.certificates === "none"
      ? null
      : await readRecordedStage(stageDirectory);
  // The key does not complete a recorded stage, because only 'outlast secure' replaces the exposed secrets.
  if (!hasStages(plan) && (recorded === null || recorded === "secured")) {
    if (!(await usesTls(plan, certificates))) return;
    const { token } = await loadCredentials(plan, options, subject, clock);
    // The record keeps the site on TLS if the key is ever removed from the plan.
    return await confirmStage(token === null ? { certificates } : options, "secured");
  }
  confirmedStage = recorded ?? "clear";
  setTlsStage(confirmedStage);
  // A token does not change what a site speaks that has run without one, and a bad token does not stop it.
  if (recorded === null && (agent?.hasRunBefore === true || !(await usesTls(plan, certificates)))) return;
  const credentials = await loadCredentials(plan, options, subject, clock);
  if (recorded !== null || (await followAgents(plan, options, credentials))) return;
  // If no agent answers, a new site creates its workload with TLS, and a client permits no clear text for now.
  if (agent === undefined) setTlsStage("require");
  else await confirmStage(options, "secured");
}

/** The parts of an identity that determine what this process presents and whom it trusts. */
const trustKey = ({ authority, persons: users, certificate, files }: TlsIdentity): string =>
  JSON.stringify([authority, users, certificate, files?.crl]);

const RELOAD_INTERVAL_MS = 60_000;
const STAGE_INTERVAL_MS = 2_000;
const EXPIRY_WARNING_MS = 30 * 86_400_000;
const RELOADS_PER_WARNING = 1_440;

/**
 * Reloads certificates for a long-running process, until disposed. A renewed certificate is used from the next
 * connection, and one that expires soon causes a daily warning.
 */
export function reloadTlsIdentity(
  plan: RoutingPlan,
  options: CertificatesOption,
  subject: CertificateSubject,
  { clock, log }: { readonly clock: Clock; readonly log: Pick<Log, "info" | "warning"> },
  reloadIntervalMs = Math.min(RELOAD_INTERVAL_MS, certificateLifetimeMs() / 10),
): AsyncDisposable {
  const stop = new AbortController();
  const lastWarnings = new Map<string, string>();

  /** A file may be partly copied, so a failure keeps the previous state. Each error is logged once. */
  async function tryReload(part: string, load: () => Promise<void>): Promise<void> {
    try {
      await load();
      lastWarnings.delete(part);
    } catch (cause) {
      const message =
        cause instanceof OutlastError
          ? `${cause.failure.code} ${cause.failure.what} (${cause.failure.where})`
          : String(cause);
      if (message !== lastWarnings.get(part)) log.warning(`could not reload the ${part}: ${message}`);
      lastWarnings.set(part, message);
    }
  }

  async function reload(holder: CertificateHolder, previous: Credentials, now: Date): Promise<void> {
    // Load the CRL first, because it must apply even if it revokes this holder's own certificate.
    await tryReload("certificate revocation list", async () => {
      if (installCrls(await readOwnCrls(options.certificates, holder, previous)))
        log.info("loaded a new certificate revocation list");
    });
    await tryReload("certificate", async () => {
      const credentials = await readOwnCredentials(plan, options, holder, now, previous);
      const { identity } = credentials;
      if (trustKey(identity) === trustKey(previous.identity)) return;
      setOwnCredentials(credentials);
      log.info(`reloaded certificates; this process's certificate expires on ${identity.endsAt}`);
    });
  }

  async function reloadLoop(): Promise<void> {
    for (let reloads = 0; !stop.signal.aborted; reloads += 1) {
      while (ownCredentials === null && hasStages(plan) && !stop.signal.aborted)
        await coalescedSleep(clock, reloadIntervalMs, stop.signal);
      if (ownCredentials === null) return;
      const now = new Date(clock.wall());
      await reload(holderOf(plan, subject), ownCredentials, now);
      const { endsAt: expiresAt, isFromToken = false } = ownCredentials.identity;
      const isExpiring = !isFromToken && Date.parse(expiresAt) - now.getTime() < EXPIRY_WARNING_MS;
      if (reloads % RELOADS_PER_WARNING === 0 && isExpiring)
        log.warning(`the certificate expires on ${expiresAt}; renew it with 'outlast certificates renew'`);
      await coalescedSleep(clock, reloadIntervalMs, stop.signal);
    }
  }

  /** Until the workload uses the token, a mistaken one can be replaced. */
  async function loadNewToken(): Promise<void> {
    const token = await readJoinToken(options.certificates, plan.name);
    if (token !== null && JSON.stringify(token) !== JSON.stringify(ownCredentials?.token))
      await loadCredentials(plan, options, subject, clock);
  }

  async function stageLoop(): Promise<void> {
    while (hasWorkload(plan) && !hasReachedTlsStage("secured") && !stop.signal.aborted) {
      if (!hasReachedTlsStage("accept")) await tryReload("join token", loadNewToken);
      await tryReload("TLS stage", async () => {
        if (options.agent === undefined && ownCredentials !== null)
          await followAgents(plan, options, ownCredentials);
      });
      await coalescedSleep(clock, STAGE_INTERVAL_MS, stop.signal);
    }
  }
  const loop = Promise.all([reloadLoop(), stageLoop()]);
  return {
    [Symbol.asyncDispose]: async () => {
      stop.abort();
      await loop;
    },
  };
}
