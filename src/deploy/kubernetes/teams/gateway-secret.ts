// Gives a site's gateway pods a Secret of their own. The plan's Secret has the join token, which could issue any
// certificate, or the keys of the site and of a user.
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { siteOf } from "../../../core/plan/plan.ts";
import { JOIN_TOKEN_FILE } from "../../../platform/certificates/join-token.ts";
import { gatewayToken } from "../../../platform/certificates/token-certificates.ts";
import { validateCertificate } from "../../../platform/certificates/validate.ts";
import { resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import { type ConditionState, falseCondition, OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";
import { usesCurrentDefaults } from "../plan-defaults.ts";
import type { PlanTurn } from "../plan-turn.ts";
import type { DeployedSite } from "../site/objects.ts";
import { CERTIFICATE_KEY, type PlanCredentials } from "./join-secret.ts";
import { gatewaySecretName, teamSecretNames } from "./placement.ts";

const texts = z.record(z.string(), z.string()).default({});
const secretSchema = z.object({ metadata: z.object({ annotations: texts }), data: texts });

/** The CAs and their CRLs. */
const PUBLIC_KEYS = /^(?:persons-)?ca\.cr[tl]$/;
const SITE_KEYS = { authority: "ca.crt", certificate: CERTIFICATE_KEY, key: "tls.key" } as const;
const GATEWAY_KEYS = { ...SITE_KEYS, certificate: "gateway.crt", key: "gateway.key" } as const;

/** Nothing connects to a gateway pod with TLS. The address only makes it a machine, which may send health reports. */
const gatewayHolder = ({ plan, site }: DeployedSite) => ({
  name: `gateway/${siteOf(plan, site).region}`,
  directory: "",
  addresses: ["127.0.0.1"],
  dnsNames: [],
});

const remedy = (plan: string): string =>
  `add a certificate for 127.0.0.1 and its key to Secret ${teamSecretNames(plan).certificates} as ${GATEWAY_KEYS.certificate} and ${GATEWAY_KEYS.key} (docs/how-to/kubernetes-production.md#use-certificates)`;

/** For the gateways of a plan with the user's own certificates. Returns null if they have one of their own. */
export const missingGatewayCertificate = (plan: string, { data }: PlanCredentials): ConditionState | null =>
  CERTIFICATE_KEY in data &&
  (data[GATEWAY_KEYS.certificate] ?? data[CERTIFICATE_KEY]) === data[CERTIFICATE_KEY]
    ? falseCondition(
        "GatewayCertificateMissing",
        `the gateways have no certificate of their own, and their site's would let them pose as the site: ${remedy(plan)}`,
      )
    : null;

/** Returns the keys of the plan's Secret that have the gateways' certificate. Those of release 0.1.0 keep their site's. */
function chooseCertificate(
  deployed: DeployedSite,
  credentials: PlanCredentials,
  now: Date,
): typeof SITE_KEYS | typeof GATEWAY_KEYS | ConditionState {
  const { plan, resource } = deployed;
  const missing = missingGatewayCertificate(plan.name, credentials);
  if (missing !== null) return usesCurrentDefaults(resource) ? missing : SITE_KEYS;
  const text = (key: string): string => Buffer.from(credentials.data[key] ?? "", "base64").toString();
  const { authority, certificate, key } = GATEWAY_KEYS;
  const pems = { authority: text(authority), certificate: text(certificate), key: text(key) };
  const validated = validateCertificate(pems, gatewayHolder(deployed), GATEWAY_KEYS, now);
  return "code" in validated
    ? falseCondition(
        "GatewayCertificateInvalid",
        `${validated.where}: ${validated.what}. Running gateways keep their certificate. To replace it, ${remedy(plan.name)}`,
      )
    : GATEWAY_KEYS;
}

/** Returns null if the Secret is current. A gateway's token does not expire, so it is issued once for each join token. */
export async function applyGatewaySecret(
  { cluster: { api, clock }, signal }: PlanTurn,
  deployed: DeployedSite,
  credentials: PlanCredentials,
): Promise<ConditionState | null> {
  const { data: planData, joinToken } = credentials;
  const { namespace, labels } = deployed.placement;
  const name = gatewaySecretName(deployed.placement);
  const refusal = (response: Parameters<typeof apiErrorCondition>[1]) =>
    apiErrorCondition(`Secret ${name} in namespace ${namespace}`, response);
  const current = await api.get(resourcePath("Secret", namespace, name), signal);
  if (current.status !== 200 && current.status !== 404) return refusal(current);
  const stored = current.status === 200 ? secretSchema.parse(current.body) : null;
  const data: Record<string, string> = Object.fromEntries(
    Object.entries(planData).filter(([key]) => PUBLIC_KEYS.test(key)),
  );
  if (joinToken === null || CERTIFICATE_KEY in planData) {
    const keys = chooseCertificate(deployed, credentials, new Date(clock.wall()));
    if ("reason" in keys) return keys;
    data[SITE_KEYS.certificate] = planData[keys.certificate] ?? "";
    data[SITE_KEYS.key] = planData[keys.key] ?? "";
  } else {
    const isOfToken = stored?.metadata.annotations[OPERATOR_ANNOTATIONS.joinToken] === joinToken.id;
    data[JOIN_TOKEN_FILE] =
      (isOfToken ? stored.data[JOIN_TOKEN_FILE] : undefined) ??
      btoa((await gatewayToken(joinToken.token, gatewayHolder(deployed))).text);
  }
  if (isDeepStrictEqual(stored?.data, data)) return null;
  const annotations = joinToken === null ? {} : { [OPERATOR_ANNOTATIONS.joinToken]: joinToken.id };
  const metadata = { name, namespace, labels, annotations };
  const applied = await api.apply({ apiVersion: "v1", kind: "Secret", metadata, data }, signal, {
    force: true,
  });
  return applied.status < 300 ? null : refusal(applied);
}
