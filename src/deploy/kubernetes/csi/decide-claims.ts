// Decides, for one site on this node, which claims to bind, which pods to delete, and what to report. Pure.
import { formatSize } from "../../../core/text/units.ts";
import type {
  DriverRecord,
  Publication,
  SiteRecord,
  VolumeExport,
} from "../../../storage/volumes/claims/site-directory.ts";
import { falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { quantityBytes } from "../site/claim.ts";
import type { SubjectCondition } from "../traffic/event-recorder.ts";
import {
  CSI_DRIVER,
  persistentVolumeName,
  type PlanName,
  primaryLabel,
  REPLICATED_CLASS,
  volumeHandle,
} from "./names.ts";
import type { ClaimSummary, PodSummary } from "./summaries.ts";

export interface SiteView extends PlanName {
  readonly node: string;
  /** Null if the site's agent is not running on this node. */
  readonly record: Pick<SiteRecord, "claims" | "volumeBytes"> | null;
  /** Null if the volume is not mounted here, or is being handed over. */
  readonly exported: VolumeExport | null;
  readonly publications: readonly Publication[];
  /** All of the plan's namespace. */
  readonly claims: readonly ClaimSummary[];
  readonly pods: readonly PodSummary[];
  /** RFC 3339. */
  readonly now: string;
}

export interface ClaimDecisions {
  readonly volumesToCreate: readonly KubernetesObject[];
  readonly podsToDelete: readonly PodSummary[];
  readonly events: readonly SubjectCondition[];
  readonly problems: DriverRecord["problems"];
}

type Problem = DriverRecord["problems"][number];

const ACCESS_MODES = ["ReadWriteOnce", "ReadWriteOncePod"];
/** Longer than a site's record stays current on a node that the site has left. */
const SETTLED_MS = 30_000;
const CLAIMS_KEY = "spec.workload.program.claims";

const isSettled = (since: string | null, now: string): boolean =>
  since !== null && Date.parse(now) - Date.parse(since) > SETTLED_MS;
const bytesOf = (claim: ClaimSummary): number => quantityBytes(claim.resources.requests.storage);
const isBoundTo = (name: PlanName, claim: ClaimSummary): boolean =>
  claim.volumeName === persistentVolumeName(name, claim.uid);

/** Deleting the claim or this object deletes no data. */
const buildVolume = (
  site: PlanName,
  { namespace, name, uid, accessModes, resources }: ClaimSummary,
): KubernetesObject => ({
  apiVersion: "v1",
  kind: "PersistentVolume",
  metadata: { name: persistentVolumeName(site, uid) },
  spec: {
    storageClassName: REPLICATED_CLASS,
    capacity: resources.requests,
    accessModes,
    persistentVolumeReclaimPolicy: "Retain",
    claimRef: { namespace, name, uid },
    csi: { driver: CSI_DRIVER, volumeHandle: volumeHandle(site, name) },
    nodeAffinity: {
      required: {
        nodeSelectorTerms: [{ matchExpressions: [{ key: primaryLabel(site), operator: "Exists" }] }],
      },
    },
  },
});

function bindingRefusal(
  site: PlanName,
  claim: ClaimSummary,
  requestedBytes: number,
  volumeBytes: number,
): Problem | null {
  if (isBoundTo(site, claim)) return null;
  const refusal = (cause: string, remedy: string) => ({ cause: `claim ${claim.name} ${cause}`, remedy });
  if (claim.storageClassName !== REPLICATED_CLASS)
    return refusal(
      `is not replicated, because its storage class is ${claim.storageClassName || "not set"}`,
      `create a claim with storageClassName: ${REPLICATED_CLASS}, and copy the data into it`,
    );
  if (claim.volumeName !== undefined)
    return refusal(
      `is bound to ${claim.volumeName}, which is not its volume in plan ${site.plan}`,
      "list the claim in only one plan, and create it without volumeName",
    );
  if (claim.volumeMode !== "Filesystem" || claim.accessModes.some((mode) => !ACCESS_MODES.includes(mode)))
    return refusal(
      `asks for ${claim.volumeMode} with ${claim.accessModes.join(" and ")}`,
      `create it as Filesystem with ${ACCESS_MODES.join(" or ")}`,
    );
  if (claim.dataSourceRef != null)
    return refusal("has a data source, which is not supported", "create it without one");
  return requestedBytes <= volumeBytes
    ? null
    : refusal(
        `does not fit: the plan's claims together request more than its volume of ${formatSize(volumeBytes)}`,
        "request less, or create a plan with a larger spec.strategy.size",
      );
}

/** Returns why the pod would not come back, with all of its data, after a failover. */
function podProblem({ record, claims }: SiteView, pod: PodSummary): Problem | null {
  const problem = (cause: string, remedy: string) => ({ cause: `pod ${pod.name} ${cause}`, remedy });
  if (pod.unfenceableBy !== null) return problem("cannot be fenced", `remove its ${pod.unfenceableBy}`);
  if (!pod.hasOwner) return problem("has no controller to replace it", "use a Deployment or a StatefulSet");
  if (pod.hasSchedulingGates) return problem("has scheduling gates", "remove them");
  const isShared = (name: string) =>
    claims.some(
      (each) =>
        each.name === name &&
        each.phase === "Bound" &&
        each.accessModes.some((mode) => mode.endsWith("Many")),
    );
  const other = pod.claims.find((name) => record?.claims.includes(name) !== true && !isShared(name));
  return other === undefined
    ? null
    : problem(
        `also uses claim ${other}, which this plan does not replicate`,
        `add it to ${CLAIMS_KEY}, or use an ephemeral volume if its data may be lost`,
      );
}

/** Every claim needs a ready pod at the primary, and elsewhere a pod that would start after a failover. */
function usageProblem(site: SiteView, claim: ClaimSummary): Problem | null {
  const { exported, publications, pods } = site;
  const { name, phase, isDeleted } = claim;
  if (phase !== "Bound" || isDeleted)
    return {
      cause: `claim ${name} is ${isDeleted ? "being deleted" : phase}`,
      remedy: `if that lasts, run 'kubectl describe pvc ${name}'; a claim that is created again has the same data`,
    };
  if (exported !== null && !exported.claims.includes(name))
    return {
      cause: `claim ${name} would start empty, while the volume has data of ${exported.unlisted.join(", ")}`,
      remedy: `restore the earlier names in ${CLAIMS_KEY}`,
    };
  const users = pods.filter((pod) => pod.claims.includes(name) && !pod.isDeleted);
  const [first, second] = users;
  if (first === undefined)
    return {
      cause: `no pod uses claim ${name}`,
      remedy: "apply the application's manifests in every data site's cluster",
    };
  if (second !== undefined)
    return {
      cause: `pods ${first.name} and ${second.name} both use claim ${name}, but only one can have it, so a rolling update cannot finish`,
      remedy: "give a Deployment one replica and the strategy Recreate",
    };
  const unsuitable = podProblem(site, first);
  if (unsuitable !== null) return unsuitable;
  const isServing = ({ uid, address }: PodSummary) =>
    address !== null && publications.some((each) => each.uid === uid && each.exportId === exported?.id);
  return exported === null || isServing(first)
    ? null
    : {
        cause: `no pod that uses claim ${name} is ready`,
        remedy: `if that lasts, run 'kubectl describe pod ${first.name}'`,
      };
}

/** A replacement waits at the scheduler, which starts it as soon as a node has the label. The kubelet would back off for minutes. */
function podsToDelete(
  { pods, publications, exported, node, now }: SiteView,
  users: readonly PodSummary[],
): PodSummary[] {
  return pods.filter((pod) => {
    if (pod.isDeleted) return false;
    const publication = publications.find(({ uid }) => uid === pod.uid);
    if (publication !== undefined) return publication.exportId !== exported?.id;
    return users.includes(pod) && (exported === null || pod.node !== node) && isSettled(pod.scheduledAt, now);
  });
}

function podEvent({ plan, exported }: SiteView, object: PodSummary): SubjectCondition {
  const condition =
    exported === null
      ? falseCondition(
          "WaitingForPrimary",
          `this cluster is not the primary of plan ${plan}, so the pod waits for a failover or a switchover; see 'kubectl outlast status ${plan}'`,
        )
      : {
          status: "True" as const,
          reason: "Promoted",
          message: `this cluster is the primary of plan ${plan}`,
        };
  return { object, condition };
}

const unlistedEvent = (object: ClaimSummary): SubjectCondition => ({
  object,
  condition: falseCondition(
    "ClaimNotListed",
    `no plan of namespace ${object.namespace} has bound this claim: check that it is in ${CLAIMS_KEY}, and that the site was restarted with that plan`,
  ),
});

export function decideClaims(site: SiteView): ClaimDecisions {
  const { claims: names = [], volumeBytes = 0 } = site.record ?? {};
  const listed = site.claims.filter(({ name }) => names.includes(name));
  const requestedBytes = listed.reduce((sum, claim) => sum + bytesOf(claim), 0);
  const assessed = listed.map((claim) => ({
    claim,
    refusal: bindingRefusal(site, claim, requestedBytes, volumeBytes),
  }));
  const bound = listed.filter((claim) => isBoundTo(site, claim));
  const users = site.pods.filter((pod) => bound.some(({ name }) => pod.claims.includes(name)));
  const isUnlisted = (claim: ClaimSummary) =>
    site.record !== null &&
    !listed.includes(claim) &&
    claim.storageClassName === REPLICATED_CLASS &&
    claim.phase === "Pending" &&
    isSettled(claim.createdAt, site.now);
  return {
    volumesToCreate: assessed.flatMap(({ claim, refusal }) =>
      refusal === null && claim.phase !== "Bound" && !claim.isDeleted ? [buildVolume(site, claim)] : [],
    ),
    podsToDelete: podsToDelete(site, users),
    events: [
      ...site.claims.filter(isUnlisted).map(unlistedEvent),
      ...assessed.flatMap(({ claim: object, refusal }) =>
        refusal === null
          ? []
          : [{ object, condition: falseCondition("ClaimRefused", `${refusal.cause}: ${refusal.remedy}`) }],
      ),
      ...users.map((pod) => podEvent(site, pod)),
    ],
    problems: [
      ...names
        .filter((name) => !listed.some((claim) => claim.name === name))
        .map((name) => ({
          cause: `claim ${name} does not exist in namespace ${site.namespace}`,
          remedy: `apply the application's manifests in every data site's cluster, or correct ${CLAIMS_KEY}`,
        })),
      ...assessed.flatMap(({ claim, refusal }) => refusal ?? usageProblem(site, claim) ?? []),
    ],
  };
}
