// Decides, for one site on this node, which claims to bind, which pods to delete, and what to report. Pure.
import type {
  ClaimProblem,
  Publication,
  SiteRecord,
  VolumeExport,
} from "../../../storage/volumes/claims/site-directory.ts";
import { falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { quantityBytes } from "../site/claim.ts";
import type { SubjectCondition } from "../traffic/event-recorder.ts";
import { bindingRefusal, buildVolume, isBoundTo } from "./binding.ts";
import { type PlanName, REPLICATED_CLASS, SKIP_START_CHECK } from "./names.ts";
import { CHECK_POD_PREFIX, type CheckResult } from "./start-check/check-pod.ts";
import type { ClaimSummary, PodSummary, StatefulSetSummary } from "./summaries.ts";

export interface SiteView extends PlanName {
  readonly node: string;
  /** Null if the site's agent is not running on this node. */
  readonly record: Pick<SiteRecord, "claims" | "volumeBytes" | "storageProblem"> | null;
  /** Null if the volume is not mounted here, or is being handed over. */
  readonly exported: VolumeExport | null;
  readonly publications: readonly Publication[];
  /** All of the plan's namespace. */
  readonly claims: readonly ClaimSummary[];
  readonly pods: readonly PodSummary[];
  readonly statefulSets: readonly StatefulSetSummary[];
  /** By pod UID. */
  readonly startChecks: ReadonlyMap<string, CheckResult>;
  /** RFC 3339. */
  readonly now: string;
}

export interface ClaimDecisions {
  readonly volumesToCreate: readonly KubernetesObject[];
  readonly podsToDelete: readonly PodSummary[];
  readonly podsToCheck: readonly PodSummary[];
  readonly events: readonly SubjectCondition[];
  readonly problems: readonly ClaimProblem[];
}

/** Longer than a site's record stays current on a node that the site has left. */
const SETTLED_MS = 30_000;
const CLAIMS_KEY = "spec.workload.program.claims";
const APPLY_REMEDY =
  "apply the application's manifests in every data site's cluster (a StatefulSet with several replicas needs podManagementPolicy: Parallel)";

const isSettled = (since: string | null, now: string): boolean =>
  since !== null && Date.parse(now) - Date.parse(since) > SETTLED_MS;
const bytesOf = (claim: ClaimSummary): number => quantityBytes(claim.resources.requests.storage);
/** Returns why the pod would not come back, with all of its data, after a failover. */
function podProblem({ record, claims }: SiteView, pod: PodSummary): ClaimProblem | null {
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

/** A StatefulSet updates no pod while one is pending, so a failover would start an earlier version on later data. */
function updatedSetOf(
  { statefulSets }: SiteView,
  { name, node, revision }: PodSummary,
): StatefulSetSummary | undefined {
  const [, setName, ordinal] = /^(.*)-(\d+)$/.exec(name) ?? [];
  return node !== null || revision === undefined
    ? undefined
    : statefulSets.find(
        (set) => set.name === setName && set.revision !== revision && Number(ordinal) >= set.partition,
      );
}

function startProblem(
  { startChecks, node }: SiteView,
  { uid, name, skipsStartCheck }: PodSummary,
): ClaimProblem | null {
  const result = skipsStartCheck ? "passed" : (startChecks.get(uid) ?? "running");
  if (result === "passed") return null;
  return result === "running"
    ? {
        cause: `it is not known yet whether pod ${name} could start`,
        remedy: `if that lasts, run 'kubectl events --for pod/${CHECK_POD_PREFIX}${uid}'`,
      }
    : {
        cause: `pod ${name} failed its start check on node ${node}: ${result.failure}`,
        remedy: `remove that cause; if it affects only the check, give the pod's template the annotation ${SKIP_START_CHECK}: "true"`,
      };
}

/** The start check mounts nothing that could hold data, so it cannot vouch for such volumes. */
function uncheckedVolumeProblem({ record }: SiteView, pod: PodSummary): ClaimProblem | null {
  const unchecked = [
    ...pod.externalVolumes.map((name) => `volume ${name}`),
    ...pod.claims.filter((name) => record?.claims.includes(name) !== true).map((name) => `claim ${name}`),
  ];
  return unchecked.length === 0 || pod.skipsStartCheck || pod.skipsVolumeCheck
    ? null
    : {
        cause: `it is not known whether pod ${pod.name} could mount its ${unchecked.join(" and ")}, which Outlast neither checks nor replicates`,
        remedy: `check that yourself, then give the pod's template the annotation ${SKIP_START_CHECK}: volumes`,
      };
}

/** Every claim needs a ready pod at the primary, and elsewhere a pod that would start after a failover. */
function usageProblem(site: SiteView, claim: ClaimSummary): ClaimProblem | null {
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
  const isRestored = (used: string) =>
    site.claims.some(
      (each) =>
        each.name === used && each.storageClassName === REPLICATED_CLASS && each.dataSourceRef != null,
    );
  const restoring = users.find((pod) => pod.claims.some(isRestored));
  if (restoring !== undefined)
    return {
      cause: `pod ${restoring.name} uses claim ${name} together with a snapshot's data`,
      remedy:
        exported === null
          ? "delete its Job, which could overwrite newer data after a failover"
          : "start the application once the restore has finished",
    };
  const [first, second] = users;
  if (first === undefined)
    return {
      cause: `no pod uses claim ${name}`,
      remedy: APPLY_REMEDY,
    };
  if (second !== undefined)
    return {
      cause: `pods ${first.name} and ${second.name} both use claim ${name}, but only one can have it, so a rolling update cannot finish`,
      remedy: "give a Deployment one replica and the strategy Recreate",
    };
  const unsuitable = podProblem(site, first);
  if (unsuitable !== null) return unsuitable;
  if (updatedSetOf(site, first) !== undefined)
    return {
      cause: `pod ${first.name} would start with an earlier template of its StatefulSet`,
      remedy: `if that lasts, set the StatefulSet's updateStrategy.rollingUpdate.partition to 0, or with OnDelete, run 'kubectl delete pod ${first.name}'`,
    };
  if (exported === null) return startProblem(site, first) ?? uncheckedVolumeProblem(site, first);
  const isServing = ({ uid, address }: PodSummary) =>
    address !== null && publications.some((each) => each.uid === uid && each.exportId === exported.id);
  return isServing(first)
    ? null
    : {
        cause: `no pod that uses claim ${name} is ready`,
        remedy: `if that lasts, run 'kubectl describe pod ${first.name}'`,
      };
}

/** A replacement waits at the scheduler, which starts it as soon as a node has the label. The kubelet would back off for minutes. */
function podsToDelete(site: SiteView, users: readonly PodSummary[]): PodSummary[] {
  const { pods, publications, exported, node, now } = site;
  return pods.filter((pod) => {
    if (pod.isDeleted) return false;
    const publication = publications.find(({ uid }) => uid === pod.uid);
    if (publication !== undefined) return publication.exportId !== exported?.id;
    if (!users.includes(pod)) return false;
    if (updatedSetOf(site, pod)?.isRolling === true) return true;
    return (exported === null || pod.node !== node) && isSettled(pod.scheduledAt, now);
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

/** Takes the claims that no known plan lists. */
export const unlistedEvents = (claims: readonly ClaimSummary[], now: string): SubjectCondition[] =>
  claims
    .filter(
      ({ dataSourceRef, storageClassName, phase, createdAt }) =>
        dataSourceRef == null &&
        storageClassName === REPLICATED_CLASS &&
        phase === "Pending" &&
        isSettled(createdAt, now),
    )
    .map((object) => ({
      object,
      condition: falseCondition(
        "ClaimNotListed",
        `no plan of namespace ${object.namespace} has bound this claim, and another namespace's plan cannot: check that it is in ${CLAIMS_KEY}, and that the site was restarted with that plan`,
      ),
    }));

const problemEvents = (
  object: ClaimSummary,
  reason: string,
  problem: ClaimProblem | null,
): SubjectCondition[] =>
  problem === null
    ? []
    : [{ object, condition: falseCondition(reason, `${problem.cause}: ${problem.remedy}`) }];

export function decideClaims(site: SiteView): ClaimDecisions {
  const { claims: names = [], volumeBytes = 0, storageProblem = null } = site.record ?? {};
  const listed = site.claims.filter(({ name }) => names.includes(name));
  const requestedBytes = listed.reduce((sum, claim) => sum + bytesOf(claim), 0);
  const assessed = listed.map((claim) => ({
    claim,
    refusal: bindingRefusal(site, claim, requestedBytes, volumeBytes),
  }));
  const bound = listed.filter((claim) => isBoundTo(site, claim));
  const users = site.pods.filter((pod) => bound.some(({ name }) => pod.claims.includes(name)));
  const unlisted = site.record === null ? [] : site.claims.filter((claim) => !listed.includes(claim));
  return {
    volumesToCreate: assessed.flatMap(({ claim, refusal }) =>
      refusal === null && claim.phase !== "Bound" && !claim.isDeleted ? [buildVolume(site, claim)] : [],
    ),
    podsToDelete: podsToDelete(site, users),
    podsToCheck: users.filter(
      (pod) => site.exported === null && pod.node === null && !pod.isDeleted && !pod.skipsStartCheck,
    ),
    events: [
      ...unlistedEvents(unlisted, site.now),
      ...assessed.flatMap(({ claim, refusal }) =>
        refusal === null
          ? problemEvents(claim, "VolumeUnusable", storageProblem)
          : problemEvents(claim, "ClaimRefused", refusal),
      ),
      ...users.map((pod) => podEvent(site, pod)),
    ],
    problems: [
      ...names
        .filter((name) => !listed.some((claim) => claim.name === name))
        .map((name) => ({
          cause: `claim ${name} does not exist in namespace ${site.namespace}`,
          remedy: `${APPLY_REMEDY}, or correct ${CLAIMS_KEY}`,
        })),
      ...assessed
        .flatMap(({ claim, refusal }) => refusal ?? usageProblem(site, claim) ?? [])
        // A pod's problem is found once for each of its claims.
        .filter(({ cause }, index, all) => all.findIndex((each) => each.cause === cause) === index),
    ],
  };
}
