// Copies a plan's Secrets from its namespace to the site namespace, because a pod can mount only those of its own.
//
// Only the Secrets that the site's pods mount are read, and their names follow from the plan's name. A plan therefore
// cannot make the operator disclose any other Secret. If a team deletes a Secret, its copy stays for the running pods.
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { type KubernetesClient, resourcePath } from "../api-client.ts";
import { apiErrorCondition } from "../api-errors.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  OPERATOR_ANNOTATIONS,
} from "../kubernetes-object.ts";
import { baseName, POD_DIRECTORIES, type PodVolumeName } from "../site/pod-files.ts";
import { type SitePlacement, type SiteSecretNames, teamSecretNames } from "./placement.ts";

const statefulSet = z.object({
  template: z.object({
    metadata: z.object({ annotations: z.record(z.string(), z.string()) }),
    spec: z.object({
      volumes: z.array(
        z.object({ name: z.string(), secret: z.object({ secretName: z.string() }).optional() }),
      ),
    }),
  }),
});
const texts = z.record(z.string(), z.string()).default({});
const secret = z.object({ metadata: z.object({ annotations: texts }), data: texts });

/** Pure. Returns the keys that the pod's plan names as files, by the name of each Secret that the pod mounts. */
function mountedSecretKeys({ spec }: KubernetesObject): ReadonlyMap<string, ReadonlySet<string>> {
  const { metadata, spec: pod } = statefulSet.parse(spec).template;
  const planStrings = (metadata.annotations[OPERATOR_ANNOTATIONS.plan] ?? "").split('"');
  return new Map(
    pod.volumes.flatMap(({ name, secret }) => {
      if (secret === undefined) return [];
      const files = planStrings.filter((text) =>
        text.startsWith(`${POD_DIRECTORIES[name as PodVolumeName]}/`),
      );
      return [[secret.secretName, new Set(files.map(baseName))] as const];
    }),
  );
}

/** The tunnel's Secret comes first, because it marks the plan as having objects (orphans.ts). */
const PURPOSES: readonly (keyof SiteSecretNames)[] = [
  "eastWest",
  "certificates",
  "backup",
  "dns",
  "roles",
  "notify",
];

export interface SecretCopyOptions {
  /** The RecoveryPlan. */
  readonly resource: KubernetesObject;
  readonly placement: SitePlacement;
  /** The site's StatefulSet. The gateways mount some of the same Secrets. */
  readonly workload: KubernetesObject;
  /** They record whose copies these are (claim-owner.ts). */
  readonly annotations?: Readonly<Record<string, string>>;
  /** Returns why the pods may not have this content of the backup Secret, or null. */
  readonly checkBackupSecret: (data: Readonly<Record<string, string>>) => Promise<ConditionState | null>;
}

/** Returns null if every copy is current. */
export async function copySecrets(
  api: KubernetesClient,
  { resource, placement, workload, annotations = {}, checkBackupSecret }: SecretCopyOptions,
  signal: AbortSignal,
): Promise<ConditionState | null> {
  const { name: plan, namespace = "default" } = resource.metadata;
  const mounted = mountedSecretKeys(workload);
  const problems: string[] = [];
  for (const purpose of PURPOSES) {
    const [name, copyName] = [teamSecretNames(plan)[purpose], placement.secrets[purpose]];
    const keys = mounted.get(copyName);
    if (keys === undefined) continue;
    const source = await api.get(resourcePath("Secret", namespace, name), signal);
    if (source.status !== 200 && source.status !== 404) return apiErrorCondition(`Secret ${name}`, source);
    // These are optional. A site's notifier reports a URL that it lacks.
    if (source.status === 404 && (purpose === "roles" || purpose === "notify")) continue;
    const data = source.status === 404 ? null : secret.parse(source.body).data;
    const missing = [...keys].filter((key) => purpose !== "notify" && data?.[key] === undefined);
    if (data === null)
      problems.push(
        `Secret ${name} does not exist${keys.size === 0 ? "" : `; it needs the keys ${missing.join(", ")}`}`,
      );
    else if (missing.length > 0) problems.push(`Secret ${name} lacks the keys ${missing.join(", ")}`);
    if (problems.length > 0) continue;
    const refusal = purpose === "backup" ? await checkBackupSecret(data ?? {}) : null;
    if (refusal !== null) return refusal;
    const current = await api.get(resourcePath("Secret", placement.namespace, copyName), signal);
    const stored = current.status === 200 ? secret.parse(current.body) : null;
    const isAnnotated = Object.entries(annotations).every(
      ([key, value]) => stored?.metadata.annotations[key] === value,
    );
    if (isAnnotated && isDeepStrictEqual(stored?.data, data)) continue;
    const metadata = {
      name: copyName,
      namespace: placement.namespace,
      labels: placement.labels,
      annotations,
    };
    const applied = await api.apply({ apiVersion: "v1", kind: "Secret", metadata, data }, signal, {
      force: true,
    });
    if (applied.status >= 300)
      return apiErrorCondition(`Secret ${copyName} in namespace ${placement.namespace}`, applied);
  }
  if (problems.length === 0) return null;
  return falseCondition(
    "SecretMissing",
    `${problems.join(". ")}. Create them in namespace ${namespace} with 'kubectl create secret generic NAME --from-file=FILE'. Running pods keep their copies`,
  );
}
