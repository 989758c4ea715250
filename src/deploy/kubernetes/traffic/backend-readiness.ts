// Decides whether all the Services behind one of an application's host names are ready. Pure.
import { type ConditionState, falseCondition } from "../kubernetes-object.ts";
import type { Backend, EndpointSliceSummary, ServiceSummary } from "./object-summaries.ts";

/** The maps are keyed by the Service's "namespace/name". */
export interface ClusterServices {
  readonly services: ReadonlyMap<string, ServiceSummary>;
  readonly slices: ReadonlyMap<string, readonly EndpointSliceSummary[]>;
}

type ServicePort = Pick<Backend, "port"> & { readonly service: string };

export interface BackendReadiness {
  readonly ready: "all" | "some" | "none";
  readonly problem: ConditionState | null;
}

/** A name that no rule has may be the target of a CNAME for any of the rules' hosts, so all of them count for it. */
function servicesBehind(hostname: string, backends: readonly Backend[]): readonly ServicePort[] {
  const rules = backends.filter(({ kind }) => kind !== "default");
  const matching =
    [hostname, hostname.replace(/^[^.]+/, "*")]
      .map((name) => rules.filter(({ host }) => host === name))
      .find(({ length }) => length > 0) ?? rules;
  const fallback = matching.some(({ kind }) => kind === "root")
    ? []
    : backends.filter(({ kind }) => kind === "default");
  return [...matching, ...fallback].flatMap(({ service, port }) =>
    service === null ? [] : { service, port },
  );
}

function stateOf(
  { service: key, port }: ServicePort,
  cluster: ClusterServices,
): "ready" | "unready" | "missing" {
  const service = cluster.services.get(key);
  if (service === undefined) return "missing";
  const slices = cluster.slices.get(key) ?? [];
  // A Service with a selector always gets a slice. An annotated one without may stand for an address outside the cluster.
  if (service.isExternalName || (port === undefined && slices.length === 0)) return "ready";
  const ports = service.ports.filter(
    (each) => port === undefined || port === each.name || port === each.port,
  );
  if (port !== undefined && ports.length === 0) return "missing";
  const serves = ({ ready, portNames }: EndpointSliceSummary) =>
    ready && (ports.length === 0 || ports.some(({ name }) => portNames.includes(name)));
  return slices.some(serves) ? "ready" : "unready";
}

/** The highest epoch of the name's Services, or undefined if no ApplicationBackup lists one of them. */
export function dataEpochOf(
  hostname: string,
  backends: readonly Backend[],
  { services }: ClusterServices,
): number | undefined {
  const epochs = servicesBehind(hostname, backends).flatMap(
    ({ service }) => services.get(service)?.dataEpoch ?? [],
  );
  return epochs.length === 0 ? undefined : Math.max(...epochs);
}

export function assessBackends(
  hostname: string,
  backends: readonly Backend[],
  cluster: ClusterServices,
): BackendReadiness {
  const {
    ready = [],
    unready = [],
    missing = [],
  } = Object.groupBy(servicesBehind(hostname, backends), (each) => stateOf(each, cluster));
  if (unready.length + missing.length === 0) return { ready: "all", problem: null };
  const mistakes = missing.map(({ service, port }) =>
    cluster.services.has(service)
      ? `Service ${service} has no port ${port}`
      : `Service ${service} does not exist`,
  );
  return {
    ready: ready.length > 0 ? "some" : "none",
    // A standby cluster may run no pods on purpose, so only a missing Service or port is a mistake.
    problem:
      missing.length === 0
        ? null
        : falseCondition(
            "BackendMissing",
            `${[...new Set(mistakes)].join(", ")}, so the application is advertised as not ready`,
          ),
  };
}
