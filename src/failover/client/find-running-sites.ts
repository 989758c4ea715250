// Finds out whether a workload already runs at other sites, and how they communicate, before this machine joins or creates it.
import * as z from "zod";
import { agentStatusSchema } from "../../core/api/agent.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";
import { hasWorkload, PORTS, type RoutingPlan } from "../../core/plan/plan.ts";
import {
  componentUrl,
  type TlsIdentity,
  withClientIdentity,
} from "../../platform/certificates/tls-identity.ts";
import { requestComponent, requestErrorMessage } from "../../platform/protocols/http/client.ts";
import { dialSocket } from "../../platform/protocols/tcp/dial.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";

const TIMEOUT_MS = 3_000;

const answerSchema = agentStatusSchema.pick({ creationValues: true });

export type RunningSite = { readonly site: string } & (
  | ({ readonly kind: "tls" | "clear text" } & z.output<typeof answerSchema>)
  /** The site uses TLS, and this machine has no certificate, or one of the two rejected the other's. */
  | { readonly kind: "closed"; readonly reason: string }
);

async function askSite(
  site: string,
  address: string,
  port: number,
  identity: TlsIdentity | null,
  signal: AbortSignal,
): Promise<RunningSite | null> {
  const request = (as: TlsIdentity | null) =>
    withClientIdentity(as, () =>
      withTimeout(TIMEOUT_MS, signal, (timeout) =>
        requestComponent(componentUrl(address, port) + AGENT_ROUTES.status.path, { signal: timeout }),
      ),
    ).then(({ text }) => answerSchema.safeParse(parseJsonOrNull(text)).data ?? {}, requestErrorMessage);
  const [encrypted, clear, handshake] = await Promise.all([
    identity === null ? "this machine has no credentials" : request(identity),
    request(null),
    // Nothing is sent: a handshake only shows that the site speaks TLS.
    withTimeout(TIMEOUT_MS, signal, (timeout) =>
      dialSocket(address, port, { rejectUnauthorized: false }, null, timeout),
    ).then((socket) => socket.on("error", () => undefined).destroy(), requestErrorMessage),
  ]);
  // A site that has been given the token answers both until 'outlast secure' has run.
  if (typeof clear !== "string") return { site, kind: "clear text", ...clear };
  if (typeof encrypted !== "string") return { site, kind: "tls", ...encrypted };
  return typeof handshake === "string" ? null : { site, kind: "closed", reason: encrypted };
}

/** Asks the agents or, in a plan without a workload, the DNS servers. A site that does not answer is left out. */
export async function findRunningSites(
  plan: RoutingPlan,
  exceptSite: string | null,
  identity: TlsIdentity | null,
  signal: AbortSignal,
): Promise<readonly RunningSite[]> {
  const port = hasWorkload(plan) ? PORTS.agent : PORTS.balancer;
  const answers = await Promise.all(
    plan.sites.map(async ({ name, address }) =>
      address === null || name === exceptSite ? null : await askSite(name, address, port, identity, signal),
    ),
  );
  return answers.filter((answer) => answer !== null);
}
