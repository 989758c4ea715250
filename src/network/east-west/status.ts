// Builds a member's status and metrics from the exchange's state and a reading of the device. Pure.
import type { MetricSample } from "../../core/api/metrics-text.ts";
import type { TunnelLinkStatus, TunnelStatus } from "../../core/api/tunnel.ts";
import type { WireGuardReading } from "./device/wireguard.ts";
import { linkHealth, rotationProblem, replacementProblem } from "./exchange/diagnose.ts";
import { type Now, stampWallMs } from "./exchange/identity.ts";
import { ROTATION_RETRY_MS, ROTATION_TIMEOUT_MS } from "./exchange/schedule.ts";
import type { ExchangeState } from "./exchange/state.ts";
import { problemSamples } from "../../core/problem.ts";
import { canonicalEndpoint } from "./member.ts";
import { reportedTunnelProblems } from "./problems.ts";

const dateOf = (wallMs: number): string => new Date(wallMs).toISOString();

export function tunnelStatus(
  base: Pick<TunnelStatus, "network" | "implementation" | "mtu" | "problem">,
  state: ExchangeState,
  reading: WireGuardReading | null,
  now: Now,
): TunnelStatus {
  const links = [...state.links.values()].map((link): TunnelLinkStatus => {
    const publicKey = link.identity?.publicKey ?? null;
    const devicePeer = reading?.peers.find((peer) => peer.publicKey === publicKey);
    return {
      peer: link.member.name,
      address: link.member.address,
      ...linkHealth(state, link, base.mtu, now.ms),
      endpoint: devicePeer?.endpoint ?? null,
      configuredEndpoint: canonicalEndpoint(link.member),
      lastHandshakeAt: devicePeer?.handshakeSeconds ? dateOf(devicePeer.handshakeSeconds * 1_000) : null,
      receivedBytes: devicePeer?.receivedBytes ?? 0,
      sentBytes: devicePeer?.sentBytes ?? 0,
      publicKey,
    };
  });
  const keyCreatedMs = stampWallMs(state.identity.key);
  // Only a rotation that is running or waits for its retry counts, because the wall clock may have jumped.
  const isOverdue =
    now.wallMs > keyCreatedMs + state.rotateKeysEveryMs + ROTATION_TIMEOUT_MS &&
    state.keyDueMs <= now.ms + ROTATION_RETRY_MS;
  return {
    ...base,
    member: state.self.name,
    address: state.self.address,
    configuredEndpoint: canonicalEndpoint(state.self),
    rotateKeysEveryMs: state.rotateKeysEveryMs,
    state: state.memberState,
    publicKey: state.identity.publicKey,
    keyCreatedAt: dateOf(keyCreatedMs),
    incarnation: String(state.identity.incarnation),
    problem: replacementProblem(state) ?? base.problem ?? (isOverdue ? rotationProblem(state) : null),
    links,
  };
}

/** Only the names of gateways and hosts contain a slash. A gateway may never be deployed, and a host may be switched off. */
const isExpected = ({ peer, publicKey }: TunnelLinkStatus): boolean =>
  !peer.includes("/") || (peer.startsWith("gateway/") && publicKey !== null);

export const tunnelMetrics = (status: TunnelStatus, wallMs: number): MetricSample[] =>
  (
    [
      ...problemSamples("tunnel", reportedTunnelProblems(status, isExpected)),
      { name: "outlast_tunnel_active", value: status.state === "active" },
      { name: "outlast_tunnel_healthy", value: status.problem === null },
      {
        name: "outlast_tunnel_key_age_seconds",
        value: Math.max(0, wallMs - Date.parse(status.keyCreatedAt)) / 1_000,
      },
      ...status.links.flatMap(({ peer, state, roundTripMs, receivedBytes, sentBytes }): MetricSample[] => [
        { name: "outlast_tunnel_link_up", labels: { peer }, value: state === "up" },
        {
          name: "outlast_tunnel_link_round_trip_seconds",
          labels: { peer },
          value: roundTripMs && roundTripMs / 1_000,
        },
        { name: "outlast_tunnel_link_received_bytes_total", labels: { peer }, value: receivedBytes },
        { name: "outlast_tunnel_link_sent_bytes_total", labels: { peer }, value: sentBytes },
      ]),
    ] satisfies MetricSample[]
  ).map((sample: MetricSample) => ({ ...sample, labels: { member: status.member, ...sample.labels } }));
