// Decides which ServiceImports, Services and EndpointSlices a cluster must have, and the status of its ServiceExports.
// Pure.
//
// A silent cluster's endpoints expire, but its exports still count. The ClusterSetIP, type and ports of a Service
// therefore stay the same through a partition. A gateway that has just started does not know the others' exports, and
// leaves the imports that they contribute to unchanged until they respond or expire.
import { objectKey } from "../../informer.ts";
import {
  type ConditionState,
  falseCondition,
  type KubernetesObject,
  trueCondition,
  unknownCondition,
} from "../../kubernetes-object.ts";
import { type ApiChange, applyIfChanged, someOf, statusIfChanged } from "../api-changes.ts";
import {
  type ExportedService,
  type ExportSources,
  type LocalExport,
  serviceKey,
} from "./exported-services.ts";
import {
  derivedService,
  derivedServiceName,
  importedSlices,
  MCS_API_VERSION,
  type OwnerReference,
  serviceImport,
} from "./import-objects.ts";
import { type ClusterExport, type MergedService, mergeExports } from "./merge-exports.ts";
import { type ExportObject, type ImportObject, isManaged, SLICE_LABELS } from "./summaries.ts";

export interface PeerExports {
  readonly cluster: string;
  /** Null if the cluster has not responded since this gateway started. */
  readonly services: readonly ExportedService[] | null;
  readonly isExpired: boolean;
  /** The local Services, as "namespace/name", whose export the cluster has recently confirmed. */
  readonly received: ReadonlySet<string>;
}

export interface ImportInputs extends ExportSources {
  readonly clusterSet: OwnerReference;
  readonly localCluster: string;
  readonly local: ReadonlyMap<string, LocalExport>;
  readonly peers: readonly PeerExports[];
  readonly imports: ReadonlyMap<string, ImportObject>;
  readonly namespaces: ReadonlySet<string>;
  /** Why the API server refused the latest change for a Service, by "namespace/name". */
  readonly refusals: ReadonlyMap<string, ConditionState>;
  /** RFC 3339. */
  readonly now: string;
}

type KnownExports = Pick<ImportInputs, "localCluster" | "local" | "peers">;

const exportsByService = ({
  localCluster,
  local,
  peers,
}: KnownExports): ReadonlyMap<string, readonly ClusterExport[]> =>
  Map.groupBy(
    [
      ...[...local.values()].flatMap((each) =>
        each.kind === "exported" ? [{ cluster: localCluster, service: each.service }] : [],
      ),
      ...peers.flatMap(({ cluster, services }) => (services ?? []).map((service) => ({ cluster, service }))),
    ],
    ({ service }) => serviceKey(service),
  );

/** Returns the Services whose exports differ, as "namespace/name". */
export const conflictingServices = (inputs: KnownExports): readonly string[] =>
  [...exportsByService(inputs)]
    .filter(([, exports]) => mergeExports(exports)?.conflict.status === "True")
    .map(([key]) => key)
    .toSorted();

/** Returns the changes by "namespace/name". A new import needs several rounds, as the server assigns UID and address. */
export function decideImports(inputs: ImportInputs): ReadonlyMap<string, readonly ApiChange[]> {
  const { local, imports } = inputs;
  const exported = exportsByService(inputs);
  const owned = Map.groupBy(
    [...inputs.services.values(), ...inputs.slices.values()].filter(isManaged),
    ({ metadata }) => `${metadata.namespace}/${metadata.labels?.[SLICE_LABELS.import]}`,
  );
  const keys = new Set([...local.keys(), ...exported.keys(), ...imports.keys(), ...owned.keys()]);
  return new Map(
    [...keys].flatMap((key) => {
      const exports = exported.get(key) ?? [];
      const merged = mergeExports(exports);
      const decided = decideImport(inputs, { key, exports, merged, owned: owned.get(key) ?? [] });
      const resource = inputs.exports.get(key);
      const changes = [
        ...decided.changes,
        ...(resource === undefined ? [] : exportStatus(inputs, resource, merged, decided.problem)),
      ];
      return changes.length === 0 ? [] : [[key, changes] as const];
    }),
  );
}

interface CombinedService {
  readonly key: string;
  readonly exports: readonly ClusterExport[];
  readonly merged: MergedService | null;
  /** The existing Service and EndpointSlices of the import. */
  readonly owned: readonly KubernetesObject[];
}

interface ImportDecision {
  readonly changes: readonly ApiChange[];
  /** Why the Service cannot be imported into this cluster. */
  readonly problem: string | null;
}

const NO_CHANGE: ImportDecision = { changes: [], problem: null };
const remove = (object: KubernetesObject): ApiChange => ({ kind: "delete", object });

const takenBy = (kind: string, key: string): string =>
  `${kind} ${key} exists and was not created by Outlast. Delete it, or remove the controller that manages it`;

function decideImport(
  inputs: ImportInputs,
  { key, exports, merged, owned }: CombinedService,
): ImportDecision {
  const { peers, clusterSet } = inputs;
  const actual = inputs.imports.get(key);
  if (actual !== undefined && !isManaged(actual))
    return { ...NO_CHANGE, problem: takenBy("ServiceImport", key) };
  const listed = new Set(actual?.status?.clusters?.map(({ cluster }) => cluster));
  const unknownPeers = peers.filter(({ cluster, services }) => services === null && listed.has(cluster));
  if (unknownPeers.some(({ isExpired }) => !isExpired)) return NO_CHANGE;
  const clusters = [...exports, ...unknownPeers].map(({ cluster }) => cluster).toSorted();

  if (merged === null) {
    if (actual === undefined || unknownPeers.length === 0)
      return { ...NO_CHANGE, changes: [...owned, ...(actual === undefined ? [] : [actual])].map(remove) };
    const objects = owned.filter(({ kind }) => kind === "EndpointSlice").map(remove);
    return { changes: [...objects, ...importStatus(inputs, actual, clusters, null)], problem: null };
  }
  const { namespace, name, type } = merged.oldest;
  if (!inputs.namespaces.has(namespace)) return NO_CHANGE;
  const derivedKey = `${namespace}/${derivedServiceName(name)}`;
  const derived = type === "Headless" ? undefined : inputs.services.get(derivedKey);
  const problem = derived === undefined || isManaged(derived) ? null : takenBy("Service", derivedKey);
  const address = problem === null ? (derived?.spec.clusterIP ?? null) : null;
  const applied = applyIfChanged(serviceImport(merged, address, clusterSet), actual);
  if (actual?.metadata.uid === undefined) return { changes: applied, problem };

  const owner = { apiVersion: MCS_API_VERSION, kind: "ServiceImport", name, uid: actual.metadata.uid };
  const expired = new Set(peers.filter(({ isExpired }) => isExpired).map(({ cluster }) => cluster));
  const liveExports = exports.filter(({ cluster }) => !expired.has(cluster));
  const desired = [
    ...(type === "Headless" || problem !== null ? [] : [derivedService(merged, owner)]),
    ...liveExports.flatMap((each) =>
      importedSlices(merged, each, each.cluster === inputs.localCluster, owner),
    ),
  ];
  const isSame = (a: KubernetesObject) => (b: KubernetesObject) =>
    a.kind === b.kind && a.metadata.name === b.metadata.name;
  const objects = [
    ...desired.flatMap((each) => applyIfChanged(each, owned.find(isSame(each)))),
    ...applied,
    ...owned.filter((each) => !desired.some(isSame(each))).map(remove),
  ];
  const failure = problem ?? inputs.refusals.get(key)?.message;
  const isPending = type === "ClusterSetIP" && actual.spec?.ips === undefined;
  const pending = isPending ? falseCondition("Pending", "the ClusterSetIP has not been assigned yet") : null;
  const obstacle =
    failure === undefined ? (pending ?? endpointsProblem(liveExports)) : falseCondition("Failed", failure);
  return { changes: [...objects, ...importStatus(inputs, actual, clusters, obstacle)], problem };
}

/** Returns null if a client has a pod to connect to, or if all exports have expired, which has a reason of its own. */
function endpointsProblem(liveExports: readonly ClusterExport[]): ConditionState | null {
  const slices = liveExports.flatMap(({ service }) => service.slices);
  if (liveExports.length === 0 || slices.some(({ endpoints }) => endpoints.some(({ ready }) => ready)))
    return null;
  return falseCondition(
    "NoReadyEndpoints",
    `the Service has no ready pod in ${someOf(liveExports.map(({ cluster }) => cluster).toSorted())}. Check its selector and its pods there`,
  );
}

function importStatus(
  { peers, now }: ImportInputs,
  actual: ImportObject,
  clusters: readonly string[],
  obstacle: ConditionState | null,
): ApiChange[] {
  const expiredClusters = clusters.filter((name) =>
    peers.some(({ cluster, isExpired }) => cluster === name && isExpired),
  );
  const liveClusters = clusters.filter((name) => !expiredClusters.includes(name));
  const expiry = `the endpoints of ${someOf(expiredClusters)} have expired. See the Connected condition of the ClusterSet`;
  const ready =
    obstacle ??
    (liveClusters.length === 0
      ? falseCondition("ClustersSilent", expiry)
      : trueCondition(
          "Ready",
          `imported from ${someOf(liveClusters)}${expiredClusters.length === 0 ? "" : `; ${expiry}`}`,
        ));
  const fields = { clusters: clusters.map((cluster) => ({ cluster })), endpointSliceObjects: "Present" };
  return statusIfChanged(actual, { apiVersion: MCS_API_VERSION, fields, conditions: { Ready: ready }, now });
}

function exportStatus(
  inputs: ImportInputs,
  resource: ExportObject,
  merged: MergedService | null,
  problem: string | null,
): ApiChange[] {
  const key = objectKey(resource);
  const outcome = inputs.local.get(key);
  if (outcome === undefined) return [];
  const update = (conditions: Record<string, ConditionState>) =>
    statusIfChanged(resource, { apiVersion: MCS_API_VERSION, conditions, now: inputs.now });
  if (outcome.kind === "invalid")
    return update({
      Valid: outcome.condition,
      Ready: falseCondition("Failed", outcome.condition.message),
      Conflict: falseCondition("NoConflicts", "the Service is not exported"),
    });
  if (merged === null) throw new RangeError(`${key} is exported, but was not merged`);
  const unknownPeers = inputs.peers.filter(({ services }) => services === null).map(({ cluster }) => cluster);
  return update({
    Valid: trueCondition("Valid", "the Service can be exported"),
    Ready: exportReadiness(
      inputs,
      outcome.omitted,
      problem ?? inputs.refusals.get(key)?.message ?? null,
      key,
      merged,
    ),
    Conflict:
      merged.conflict.status === "False" && unknownPeers.length > 0
        ? unknownCondition(
            "Pending",
            `the exports of ${someOf(unknownPeers)} are not known. See the Connected condition of the ClusterSet`,
          )
        : merged.conflict,
  });
}

function exportReadiness(
  { peers }: ImportInputs,
  omitted: readonly string[],
  problem: string | null,
  key: string,
  { conflict }: MergedService,
): ConditionState {
  if (problem !== null)
    return falseCondition("Failed", `the Service is exported, but this cluster cannot import it: ${problem}`);
  if (omitted.length > 0)
    return falseCondition(
      "Failed",
      `the endpoints ${someOf(omitted)} are not exported, because they are outside this cluster's podRanges. Add their range to the ClusterSet, or run the pods without hostNetwork`,
    );
  if (conflict.status === "True") return falseCondition("Conflict", conflict.message);
  const missing = peers.filter(({ received }) => !received.has(key)).map(({ cluster }) => cluster);
  return missing.length === 0
    ? trueCondition("Exported", "every cluster has received the export")
    : falseCondition(
        "Pending",
        `the export has not reached ${someOf(missing)}. See the Connected condition of the ClusterSet`,
      );
}

/** The status of the ServiceExports in a cluster without a usable ClusterSet. */
export const suspendedExports = (
  exports: ImportInputs["exports"],
  reason: string,
  now: string,
): readonly ApiChange[] =>
  [...exports.values()].flatMap((resource) =>
    statusIfChanged(resource, {
      apiVersion: MCS_API_VERSION,
      conditions: { Ready: falseCondition("Pending", reason) },
      now,
    }),
  );
