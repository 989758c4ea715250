// Exchanges exports with the other clusters' gateways, inside the tunnel. Each gateway serves the complete list of its
// own exports and polls every peer for theirs, so no message can be missed and no cluster speaks for another. The
// tunnel authenticates the overlay addresses. Silence is measured on this gateway's monotonic clock.
//
// Within a routing domain, the pods' traffic does not use the tunnel. Such a peer counts as heard only if its gateway
// pod also responds at its pod address.
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import { inRanges } from "../address-ranges.ts";
import {
  type ClusterSetSpec,
  durationMs,
  gatewayOverlayAddress,
  isTunnelled,
  peersOf,
} from "../cluster-set.ts";
import type { ProbedPeer } from "../pod-path/pods-condition.ts";
import type { PeerExports } from "./decide-imports.ts";
import { EXCHANGE_PATHS, fetchExports, probeGateway } from "./exchange-client.ts";
import { type ClusterExports, type ExportedService, serviceKey, withinRanges } from "./exported-services.ts";
import { listenHttp } from "./http-listener.ts";
import { shortHash } from "./import-objects.ts";

const POLL_INTERVAL_MS = 1_000;
const PROBED_NODES_MAX = 20_000;
const PROBED_PODS_MAX = 3;

export interface PeerState extends PeerExports, ProbedPeer {
  /** Why the latest request failed, or null if it succeeded. */
  readonly problem: string | null;
  /** Why the direct route to a peer in the same routing domain does not work, or null. */
  readonly routeProblem: string | null;
  /** The members in the peer's own ClusterSet, or null if it has not responded. */
  readonly clusters: ClusterExports["clusters"] | null;
}

export interface Exchange extends AsyncDisposable {
  /** Starts polling the spec's peers, and listens on the overlay address. Rejects if that address does not exist. */
  configure(spec: ClusterSetSpec): Promise<void>;
  /** Until the first call, peers get an error, because an empty list would withdraw every export. */
  publish(
    spec: ClusterSetSpec,
    services: readonly ExportedService[],
    probeAddresses: readonly string[],
  ): void;
  peers(spec: ClusterSetSpec): readonly PeerState[];
  /** When the node at this address last reached the gateway through VXLAN. */
  probedAtMs(address: string): number | null;
}

interface Peer {
  latest: { readonly exports: ClusterExports; readonly version: string } | null;
  /** The last response, or the time at which this gateway learned of the peer. */
  lastResponseAtMs: number;
  problem: string | null;
  /** The result of the latest probe of the direct route. */
  routeProblem: string | null;
  /** The local exports that the peer had at its last request, and the time of that request. */
  received: ReadonlySet<string>;
  lastRequestAtMs: number;
  isPolling: boolean;
}

const NO_RESPONSE = "no response yet";

/** Anyone can reach the pod's address, so it serves nothing else. */
const serveProbe: RequestListener = ({ url }, response) =>
  void response.writeHead(url === EXCHANGE_PATHS.probe ? 204 : 404).end();

/** Returns null if the direct route to the peer works, or why it does not. */
async function probeDirectRoute(
  podRanges: readonly string[],
  { gatewayAddress }: ClusterExports,
  signal: AbortSignal,
): Promise<string | null> {
  if (!inRanges(podRanges)(gatewayAddress)) return `${gatewayAddress} is outside its podRanges`;
  const problem = await probeGateway(gatewayAddress, signal);
  return problem === null ? null : `${gatewayAddress} does not respond (${problem})`;
}

/** `podAddress` is the gateway pod's. */
export function startExchange(clock: Clock, podAddress: string, onChange: () => void): Exchange {
  const stop = new AbortController();
  const peers = new Map<string, Peer>();
  const probes = new Map<string, number>();
  const polls = new Set<Promise<void>>();
  let spec: ClusterSetSpec | null = null;
  let published: {
    readonly body: string;
    readonly version: string;
    readonly keys: ReadonlySet<string>;
  } | null = null;
  const listeners = new Map<string, AsyncDisposable>();

  function peerNamed(cluster: string): Peer {
    const nowMs = clock.nowMs();
    const peer = peers.get(cluster) ?? {
      latest: null,
      lastResponseAtMs: nowMs,
      problem: NO_RESPONSE,
      routeProblem: NO_RESPONSE,
      received: new Set<string>(),
      lastRequestAtMs: nowMs,
      isPolling: false,
    };
    peers.set(cluster, peer);
    return peer;
  }

  function serve({ method, url, headers, socket }: IncomingMessage, response: ServerResponse): unknown {
    const source = socket.remoteAddress ?? "";
    if (method === "GET" && url === EXCHANGE_PATHS.probe) {
      if (probes.size >= PROBED_NODES_MAX) probes.clear();
      if (!probes.has(source)) onChange();
      probes.set(source, clock.nowMs());
      return response.writeHead(204).end();
    }
    if (method !== "GET" || url !== EXCHANGE_PATHS.exports) return response.writeHead(404).end();
    const current = spec;
    const cluster =
      current && peersOf(current).find(({ name }) => gatewayOverlayAddress(current, name) === source)?.name;
    if (typeof cluster !== "string")
      return response.writeHead(403).end("its ClusterSet does not list this cluster");
    if (published === null)
      return response
        .writeHead(503)
        .end("its gateway cannot read the exports; see the Synced condition in that cluster");
    const peer = peerNamed(cluster);
    peer.lastRequestAtMs = clock.nowMs();
    if (headers["if-none-match"] !== published.version)
      return response
        .writeHead(200, { "content-type": "application/json", etag: published.version })
        .end(published.body);
    if (peer.received !== published.keys) onChange();
    peer.received = published.keys;
    return response.writeHead(304).end();
  }

  /** Whether pods have a route to a peer whose tunnel works. */
  async function isRouted(cluster: string, peer: Peer): Promise<boolean> {
    const member = spec?.clusters.find(({ name }) => name === cluster);
    if (spec === null || member === undefined || peer.latest === null) return false;
    if (isTunnelled(spec, member)) {
      peer.routeProblem = NO_RESPONSE;
      return true;
    }
    const problem = await probeDirectRoute(member.podRanges, peer.latest.exports, stop.signal);
    if (problem !== peer.routeProblem) onChange();
    peer.routeProblem = problem;
    return problem === null;
  }

  /** Ends when the peer is removed from the spec. */
  async function poll(cluster: string, peer: Peer): Promise<void> {
    while (!stop.signal.aborted && spec !== null && peers.get(cluster) === peer) {
      const request = {
        cluster,
        address: gatewayOverlayAddress(spec, cluster),
        localAddress: gatewayOverlayAddress(spec, spec.localCluster),
        version: peer.latest?.version ?? null,
      };
      const response = await fetchExports(request, stop.signal);
      const problem = response.kind === "failed" ? response.problem : null;
      if (response.kind === "changed" || problem !== peer.problem) onChange();
      if (response.kind === "changed") peer.latest = response;
      peer.problem = problem;
      if (problem === null && (await isRouted(cluster, peer))) peer.lastResponseAtMs = clock.nowMs();
      await clock.sleep(POLL_INTERVAL_MS, stop.signal);
    }
  }

  return {
    async configure(next) {
      spec = next;
      const names = peersOf(next).map(({ name }) => name);
      for (const name of peers.keys()) if (!names.includes(name)) peers.delete(name);
      for (const name of names) {
        const peer = peerNamed(name);
        if (peer.isPolling) continue;
        peer.isPolling = true;
        const polling = poll(name, peer).finally(() => polls.delete(polling));
        polls.add(polling);
      }
      const desiredListeners = new Map<string, RequestListener>([
        [gatewayOverlayAddress(next, next.localCluster), serve],
      ]);
      if (peersOf(next).some((peer) => !isTunnelled(next, peer)))
        desiredListeners.set(podAddress, serveProbe);
      for (const [address, listener] of listeners)
        if (!desiredListeners.has(address)) {
          listeners.delete(address);
          await listener[Symbol.asyncDispose]();
        }
      for (const [address, respond] of desiredListeners)
        if (!listeners.has(address)) listeners.set(address, await listenHttp(address, respond));
    },
    publish(currentSpec, services, probeAddresses) {
      const exports: ClusterExports = {
        format: 1,
        cluster: currentSpec.localCluster,
        clusters: currentSpec.clusters.map(({ name, podRanges, routingDomain }) => ({
          name,
          podRanges,
          routingDomain,
        })),
        gatewayAddress: podAddress,
        probeAddresses: probeAddresses.toSorted(),
        services: [...services],
      };
      const body = JSON.stringify(exports);
      if (body !== published?.body)
        published = { body, version: `"${shortHash(body)}"`, keys: new Set(services.map(serviceKey)) };
    },
    peers: (currentSpec) =>
      peersOf(currentSpec).map((member) => {
        const { name, podRanges } = member;
        const { latest, lastResponseAtMs, problem, routeProblem, received, lastRequestAtMs } =
          peerNamed(name);
        const oldestMs = clock.nowMs() - durationMs(currentSpec, "expireAfter");
        return {
          cluster: name,
          // A peer can direct traffic only to its own pods.
          services: latest?.exports.services.map((service) => withinRanges(service, podRanges)) ?? null,
          isExpired: lastResponseAtMs < oldestMs,
          received: lastRequestAtMs < oldestMs ? new Set() : received,
          problem,
          routeProblem: isTunnelled(currentSpec, member) ? null : routeProblem,
          clusters: latest?.exports.clusters ?? null,
          probeAddresses:
            latest?.exports.probeAddresses.filter(inRanges(podRanges)).slice(0, PROBED_PODS_MAX) ?? null,
        };
      }),
    probedAtMs: (address) => probes.get(address) ?? null,
    async [Symbol.asyncDispose]() {
      stop.abort();
      await Promise.all([...polls, ...[...listeners.values()].map((each) => each[Symbol.asyncDispose]())]);
    },
  };
}
