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
import type { RoutingPlan } from "../../core/plan/plan.ts";
import type { Clock } from "../runtime/clock.ts";
import { setTlsIdentity, type TlsIdentity, installCrls } from "./tls-identity.ts";
import type { Log } from "../runtime/log.ts";
import { coalescedSleep } from "../runtime/coalesced-sleep.ts";
import { rejectUnknownSites } from "../../core/plan/known-sites.ts";

export interface CertificatesOption {
  readonly certificates: string;
  /** Where an agent writes a certificate that it has issued from the join token, for etcd to read. */
  readonly certificateCopy?: string;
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
export const usesTls = async (plan: RoutingPlan, directory: string): Promise<boolean> =>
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

/** Throws OutlastError (exit 2), so that an invalid certificate is rejected before anything starts. */
export async function loadTlsIdentity(
  plan: RoutingPlan,
  options: CertificatesOption,
  subject: CertificateSubject,
  clock: Clock,
): Promise<void> {
  if (!(await usesTls(plan, options.certificates))) return;
  const holder = holderOf(plan, subject);
  const credentials = await readOwnCredentials(plan, options, holder, new Date(clock.wall()), null);
  installCrls(await readOwnCrls(options.certificates, holder, credentials));
  setOwnCredentials(credentials);
}

/** The parts of an identity that determine what this process presents and whom it trusts. */
const trustKey = ({ authority, persons: users, certificate, files }: TlsIdentity): string =>
  JSON.stringify([authority, users, certificate, files?.crl]);

const RELOAD_INTERVAL_MS = 60_000;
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
    for (let reloads = 0; ownCredentials !== null && !stop.signal.aborted; reloads += 1) {
      const now = new Date(clock.wall());
      await reload(holderOf(plan, subject), ownCredentials, now);
      const { endsAt: expiresAt, isFromToken = false } = ownCredentials.identity;
      const isExpiring = !isFromToken && Date.parse(expiresAt) - now.getTime() < EXPIRY_WARNING_MS;
      if (reloads % RELOADS_PER_WARNING === 0 && isExpiring)
        log.warning(`the certificate expires on ${expiresAt}; renew it with 'outlast certificates renew'`);
      await coalescedSleep(clock, reloadIntervalMs, stop.signal);
    }
  }
  const loop = reloadLoop();
  return {
    [Symbol.asyncDispose]: async () => {
      stop.abort();
      await loop;
    },
  };
}
