// Gives a site's gateway pods a Secret of their own, because the plan's join token could issue any certificate.
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { siteOf } from "../../../core/plan/plan.ts";
import { JOIN_TOKEN_FILE } from "../../../platform/certificates/join-token.ts";
import { gatewayToken } from "../../../platform/certificates/token-certificates.ts";
import { type KubernetesClient, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { type ConditionState, OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import type { DeployedSite } from "../site/objects.ts";
import type { JoinSecret } from "./join-secret.ts";
import { gatewaySecretName } from "./placement.ts";

const texts = z.record(z.string(), z.string()).default({});
const secretSchema = z.object({ metadata: z.object({ annotations: texts }), data: texts });

/** The keys of the plan's Secret that a gateway needs if the user has certificates of their own. */
const SHARED_KEYS = /^(?:tls\.(?:crt|key)|(?:persons-)?ca\.cr[tl])$/;

/** Returns null if the Secret is current. A gateway's token does not expire, so it is issued once for each join token. */
export async function applyGatewaySecret(
  api: Pick<KubernetesClient, "get" | "apply">,
  { plan, site, placement }: DeployedSite,
  { token, tokenId, data: planData }: JoinSecret,
  signal: AbortSignal,
): Promise<ConditionState | null> {
  const { namespace, labels } = placement;
  const name = gatewaySecretName(placement);
  const refusal = (response: Parameters<typeof apiErrorCondition>[1]) =>
    apiErrorCondition(`Secret ${name} in namespace ${namespace}`, response);
  const current = await api.get(resourcePath("Secret", namespace, name), signal);
  if (current.status !== 200 && current.status !== 404) return refusal(current);
  const stored = current.status === 200 ? secretSchema.parse(current.body) : null;
  const isOfToken = stored?.metadata.annotations[OPERATOR_ANNOTATIONS.joinToken] === tokenId;
  // Nothing connects to a gateway pod with TLS. The address only makes it a machine, which may send health reports.
  const holder = {
    name: `gateway/${siteOf(plan, site).region}`,
    directory: "",
    addresses: ["127.0.0.1"],
    dnsNames: [],
  };
  const encodedToken =
    (isOfToken ? stored.data[JOIN_TOKEN_FILE] : undefined) ??
    Buffer.from((await gatewayToken(token, holder)).text).toString("base64");
  const data = {
    ...Object.fromEntries(Object.entries(planData).filter(([key]) => SHARED_KEYS.test(key))),
    [JOIN_TOKEN_FILE]: encodedToken,
  };
  if (isDeepStrictEqual(stored?.data, data)) return null;
  const metadata = { name, namespace, labels, annotations: { [OPERATOR_ANNOTATIONS.joinToken]: tokenId } };
  const applied = await api.apply({ apiVersion: "v1", kind: "Secret", metadata, data }, signal, {
    force: true,
  });
  return applied.status < 300 ? null : refusal(applied);
}
