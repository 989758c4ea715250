// Chooses the certificate that the operator presents to the sites of a plan.
import { AsyncLocalStorage } from "node:async_hooks";
import { join } from "node:path";
import { definiteError } from "../../core/outcome.ts";
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { YEAR_MS } from "../../core/text/units.ts";
import { readHolderCrls, readTlsIdentity } from "../../platform/certificates/certificate-directory.ts";
import { discoverTlsStage } from "../../platform/certificates/discover-stage.ts";
import { ANONYMOUS_OPERATORS, TOKEN_HOLDER } from "../../platform/certificates/holders.ts";
import type { SiteToken } from "../../platform/certificates/join-token.ts";
import { installCrls, type TlsIdentity } from "../../platform/certificates/tls-identity.ts";
import { issueFromToken } from "../../platform/certificates/token-certificates.ts";
import { listDirectory } from "../../platform/runtime/files/files.ts";

/** Lives as long as the plan, so the operator still reaches the sites while their Secret is missing or wrong. */
export interface IdentityMemory {
  joinToken: SiteToken | null;
  /** Whether, without a token, the operator may present the certificate in its own pod. */
  mayUseOwnCertificate: boolean;
  issued: { readonly secret: string; readonly identity: TlsIdentity } | null;
}

const scope = new AsyncLocalStorage<IdentityMemory | undefined>();

/** Runs `action` on behalf of one RecoveryPlan resource. A plan's name is not enough, because any team can take it. */
export const withIdentityMemory = <T>(memory: IdentityMemory | undefined, action: () => T): T =>
  scope.run(memory, action);

async function tokenIdentity(memory: IdentityMemory, token: SiteToken, now: Date): Promise<TlsIdentity> {
  const { issued } = memory;
  if (issued?.secret === token.secret && Date.parse(issued.identity.endsAt) - now.getTime() > YEAR_MS / 2)
    return issued.identity;
  const endsAt = new Date(now.getTime() + YEAR_MS);
  const pems = await issueFromToken(token, TOKEN_HOLDER, endsAt);
  const identity = { ...pems, files: null, endsAt: endsAt.toISOString() };
  memory.issued = { secret: token.secret, identity };
  return identity;
}

/**
 * Returns null for a plan without TLS. `directory` has the operator's own certificate; if a workload has its own CA, the
 * files are in a subdirectory named after the plan. Throws OutlastError.
 */
export async function planIdentity(
  plan: RoutingPlan,
  directory: string,
  now: Date,
): Promise<TlsIdentity | null> {
  if (plan.certificates === "none") return null;
  const memory = scope.getStore();
  const identity = memory?.joinToken == null ? null : await tokenIdentity(memory, memory.joinToken, now);
  // Like any other client, the operator follows a workload of release 0.1.0 to TLS (ADR 89).
  if (plan.certificates === undefined)
    return identity === null || (await discoverTlsStage(plan, identity)) === "clear" ? null : identity;
  if (identity !== null) return identity;
  if (memory?.mayUseOwnCertificate !== true)
    throw definiteError(
      "CERTIFICATE_MISSING",
      2,
      "the operator has not read the plan's join token",
      `plan ${plan.name}`,
      "See the condition Applied",
    );
  const planDirectory = join(directory, plan.name);
  const certificateDirectory = (await listDirectory(planDirectory)).length > 0 ? planDirectory : directory;
  installCrls(await readHolderCrls(certificateDirectory, ANONYMOUS_OPERATORS));
  return await readTlsIdentity(certificateDirectory, ANONYMOUS_OPERATORS, now);
}
