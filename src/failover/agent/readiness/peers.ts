// Checks that this site reaches another one as it must during a failover. Standbys normally talk only to the primary, so a firewall or a
// wrong password between two standbys would otherwise show only after the primary is lost.
import { hostPort } from "../../../core/text/host-port.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import { type Problem, warning } from "../../../core/problem.ts";
import type { EngineChecks } from "../../../engines/contracts/engine.ts";
import { singleConnectionAgent, requestErrorMessage } from "../../../platform/protocols/http/client.ts";
import { componentUrl, hasReachedTlsStage } from "../../../platform/certificates/tls-identity.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

export type LogIn = NonNullable<NonNullable<EngineChecks["standbys"]>["logIn"]>;

export interface PeerCheckTarget extends LinkDelay {
  readonly name: string;
  readonly address: string;
  /** Absent if the peer runs no engine that this site would follow. */
  readonly engine?: { readonly port: number; readonly logIn: LogIn };
}

/** After a failure the store is given less time, so that a peer that returns is noticed before TCP would retransmit. */
const STORE_RETRY_TIMEOUT_MS = 900;
const STORE_TIMEOUT_MS = 3_000;

/** Only a warning here: `outlast status` makes it blocking if the peer is in fact running (status/readiness.ts). */
async function unreachable(
  ownAddress: string,
  peer: PeerCheckTarget,
  part: "store" | "engine",
  port: number,
  reason: string,
): Promise<Problem> {
  // The peers admit only the address in the plan. An IPv6 server often has several, and prefers a temporary one.
  const source = await currentHost().sourceAddressFor(peer.address, port);
  const remedy =
    source === null || source === ownAddress
      ? `open port ${port} between all sites, and check the route and the certificates`
      : `this server connects from ${source}, but ${peer.name} admits only ${ownAddress}: add "src ${ownAddress}" to the route to ${peer.address}, and open port ${port} between all sites`;
  const component = part === "store" ? "the consensus store" : "the database";
  return {
    ...warning(
      "PEER_UNREACHABLE",
      `cannot reach ${component} of ${peer.name} at ${hostPort(peer.address, port)} (${reason})`,
      remedy,
    ),
    peer: { site: peer.name, part },
  };
}

/** Returns null if the peer's store member responds. */
async function probeStore({ address }: PeerCheckTarget, signal: AbortSignal): Promise<string | null> {
  // While the workload changes to TLS, only the client port serves both schemes.
  const port =
    hasReachedTlsStage("accept") && !hasReachedTlsStage("require") ? PORTS.storeClient : PORTS.storePeer;
  const url = `${componentUrl(address, port)}/version`;
  const agent = singleConnectionAgent(url);
  try {
    await currentHost().requestJson(url, signal, undefined, {}, { agent });
    return null;
  } catch (cause) {
    return signal.aborted ? "no answer in time" : requestErrorMessage(cause);
  } finally {
    agent.destroy();
  }
}

/** `ownAddress` is this site's address. */
export function newPeerCheck(
  peer: PeerCheckTarget,
  ownAddress: string,
): (signal: AbortSignal) => Promise<readonly Problem[]> {
  let failures = 0;
  return async (signal) => {
    // Every fourth attempt has the full time again, or a slow link would never pass.
    const timeoutMs = linkTimeoutMs(
      failures % 4 === 0 ? STORE_TIMEOUT_MS : STORE_RETRY_TIMEOUT_MS,
      "request",
      peer,
    );
    const reason = await withTimeout(timeoutMs, signal, (timeoutSignal) => probeStore(peer, timeoutSignal));
    failures = reason === null ? 0 : failures + 1;
    if (reason !== null) return [await unreachable(ownAddress, peer, "store", PORTS.storePeer, reason)];
    if (peer.engine === undefined) return [];
    const login = await peer.engine.logIn(peer, signal);
    return login.kind === "answered"
      ? login.problems
      : [await unreachable(ownAddress, peer, "engine", peer.engine.port, login.cause)];
  };
}
