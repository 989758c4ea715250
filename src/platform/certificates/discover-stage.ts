// Asks the agents which TLS stage their workload has reached. Any one answer will do, because sites differ by one stage
// at most.
import { TLS_STAGE_PATH, type TlsStage, tlsStageSchema } from "../../core/api/tls-stage.ts";
import { PORTS, type RoutingPlan } from "../../core/plan/plan.ts";
import { requestJson } from "../protocols/http/client.ts";
import { componentUrl, type TlsIdentity, withClientIdentity } from "./tls-identity.ts";

const TIMEOUT_MS = 2_000;

/** Returns the first answer, or null if there is none. */
async function askAnyAgent(
  { sites }: RoutingPlan,
  stageOf: (body: unknown) => TlsStage,
): Promise<TlsStage | null> {
  const answered = new AbortController();
  const signal = AbortSignal.any([answered.signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const requests = sites
    .flatMap(({ address }) => address ?? [])
    .map(async (address) =>
      stageOf((await requestJson(componentUrl(address, PORTS.agent) + TLS_STAGE_PATH, signal)).body),
    );
  // oxlint-disable-next-line outlast/no-discarded-error -- The caller's own requests report agents that do not answer.
  const stage = await Promise.any(requests).catch(() => null);
  answered.abort();
  return stage;
}

/** Returns null if no agent answers. Only "clear" can come from an agent that has not proved who it is. */
export const discoverTlsStage = async (plan: RoutingPlan, identity: TlsIdentity): Promise<TlsStage | null> =>
  (await withClientIdentity(identity, () => askAnyAgent(plan, (body) => tlsStageSchema.parse(body).stage))) ??
  (await withClientIdentity(null, () => askAnyAgent(plan, () => "clear")));
