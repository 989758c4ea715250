// Selects and describes an application's claims. Pure.
import * as z from "zod";
import { FIELD_MANAGER, type KubernetesObject, OPERATOR_LABELS } from "../kubernetes-object.ts";
import type { ClaimUser } from "./claim-users.ts";
import { ConditionError } from "./condition-error.ts";
import { CLAIMS_MAX, type ClaimDescription, volumeSelectorSchema } from "./history.ts";
import { type ApplicationSpec, BACKUP_KEYS } from "./resources.ts";

/** A claim with one of these did not get its volume's name from its manifest. */
const BINDING_ANNOTATIONS = [
  "pv.kubernetes.io/bound-by-controller",
  "volume.kubernetes.io/storage-provisioner",
];

type Selection = Pick<ApplicationSpec, "selector" | "ignoredClaims">;

export const claimSchema = z.object({
  spec: z.object({
    accessModes: z.array(z.string()),
    storageClassName: z.string().optional(),
    volumeName: z.string().optional(),
    selector: volumeSelectorSchema.optional(),
    volumeMode: z.string().optional(),
    resources: z.object({ requests: z.object({ storage: z.string() }) }),
  }),
  status: z
    .object({ phase: z.string().default("Pending"), capacity: z.object({ storage: z.string() }).optional() })
    .prefault({}),
});

export const isBound = (claim: KubernetesObject): boolean =>
  claimSchema.parse(claim).status.phase === "Bound";

/** Its PersistentVolume has been deleted. */
export const isLost = (claim: KubernetesObject): boolean => claimSchema.parse(claim).status.phase === "Lost";

/** Undefined unless a warm standby has created the claim, and no restore has installed its files. */
export const standbyBackupOf = ({ metadata }: Pick<KubernetesObject, "metadata">): string | undefined =>
  metadata.annotations?.[BACKUP_KEYS.standby];

/** A generic ephemeral volume ends with its pod, and a RecoveryPlan protects its own claims. */
const needsBackup = ({ metadata }: KubernetesObject, { ignoredClaims }: Selection): boolean =>
  !ignoredClaims.includes(metadata.name) &&
  standbyBackupOf({ metadata }) === undefined &&
  (metadata.labels?.[BACKUP_KEYS.temporary] === undefined || metadata.ownerReferences === undefined) &&
  metadata.labels?.[OPERATOR_LABELS.manager] !== FIELD_MANAGER &&
  metadata.ownerReferences?.some((owner) => "kind" in owner && owner.kind === "Pod") !== true;

export const hasLabels = (
  { metadata }: KubernetesObject,
  labels: Readonly<Record<string, string>>,
): boolean => Object.entries(labels).every(([key, value]) => metadata.labels?.[key] === value);

export const isSelected = (claim: KubernetesObject, selection: Selection): boolean =>
  needsBackup(claim, selection) && hasLabels(claim, selection.selector.matchLabels);

/** `selections` are those of all ApplicationBackups in the namespace. */
export const isUnprotected = (claim: KubernetesObject, selections: readonly Selection[]): boolean =>
  selections.every((selection) => needsBackup(claim, selection) && !isSelected(claim, selection));

export const claimIdentity = ({
  metadata: { name, uid = "" },
}: KubernetesObject): Pick<ClaimDescription, "name" | "uid"> => ({ name, uid });

export const incompleteClaims = (claims: readonly KubernetesObject[], application: string): string[] =>
  claims.flatMap(({ metadata }) =>
    metadata.annotations?.[BACKUP_KEYS.restoringFor] === application ? [metadata.name] : [],
  );

export const standbyClaims = (claims: readonly KubernetesObject[], application: string): string[] =>
  incompleteClaims(
    claims.filter((claim) => standbyBackupOf(claim) !== undefined),
    application,
  );

function describeClaim(claim: KubernetesObject): ClaimDescription {
  const { accessModes, storageClassName, volumeName, selector, volumeMode, resources } =
    claimSchema.parse(claim).spec;
  const { name, labels = {}, annotations = {}, deletionTimestamp } = claim.metadata;
  const unusable = (why: string): Error =>
    new ConditionError(
      "ClaimUnusable",
      `claim ${name} ${why}. To back up the others, list it in spec.ignoredClaims`,
    );
  if (volumeMode === "Block") throw unusable("is a block device, and only files can be backed up");
  if (!isBound(claim)) throw unusable("is not bound to a volume");
  if (deletionTimestamp !== undefined) throw unusable("is being deleted, and is lost when its pods stop");
  if (BACKUP_KEYS.restoringFor in annotations) throw unusable("has an incomplete restore");
  return {
    ...claimIdentity(claim),
    labels,
    // Helm adopts only objects that have these. Most others refer to the old volume or node.
    annotations: Object.fromEntries(
      Object.entries(annotations).filter(([key]) => key.startsWith("meta.helm.sh/")),
    ),
    accessModes,
    storage: resources.requests.storage,
    storageClassName,
    volumeName: BINDING_ANNOTATIONS.some((key) => key in annotations) ? undefined : volumeName,
    selector,
    group: name,
  };
}

export const claimGroups = <Claim extends ClaimDescription>(claims: readonly Claim[]): Claim[][] => [
  ...Map.groupBy(claims, ({ group }) => group).values(),
];

export const namesOf = (named: readonly { readonly name: string }[]): string[] =>
  named.map(({ name }) => name);

/** `earlier` supplies the groups of claims that no pod uses at present. Throws a ConditionError. */
export function describeClaims(
  claims: readonly KubernetesObject[],
  users: readonly ClaimUser[],
  earlier: readonly ClaimDescription[],
): ClaimDescription[] {
  if (claims.length > CLAIMS_MAX)
    throw new ConditionError(
      "TooManyClaims",
      `spec.selector matches ${claims.length} claims, and the limit is ${CLAIMS_MAX}: divide them among several ApplicationBackups`,
    );
  const described = claims.map(describeClaim);
  const unused = earlier.filter(({ name }) => !users.some((user) => user.claims.includes(name)));
  for (const names of [...users.map((user) => user.claims), ...claimGroups(unused).map(namesOf)]) {
    // A claim that many nodes can mount would join the groups of pods that run apart.
    const groups = described
      .filter(
        ({ name, accessModes }) => names.includes(name) && !accessModes.some((mode) => mode.endsWith("Many")),
      )
      .map(({ group }) => group);
    for (const claim of described) if (groups.includes(claim.group)) claim.group = groups[0] ?? claim.group;
  }
  return described;
}
