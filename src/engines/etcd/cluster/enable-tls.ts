// Changes the peer URLs of an etcd cluster that was bootstrapped without certificates. Its members would otherwise keep
// their "http:" URLs permanently, and would not find each other with TLS. Idempotent.
import { done, type Outcome } from "../../../core/outcome.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { startEtcdClient } from "../../../platform/protocols/etcd/client.ts";
import { Cluster } from "../../../platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import type { MemberLocation } from "../../contracts/engine.ts";
import type { EtcdPorts } from "../ports.ts";
import { leaderCall, listEtcdMembers } from "./membership.ts";

const CALL_TIMEOUT_MS = 2_000;

/** Adds the https: URLs, or returns null if they are already present. Pure. */
export function withSecureUrls(peerUrls: readonly string[]): readonly string[] | null {
  const urls = new Set([...peerUrls, ...peerUrls.map((url) => url.replace(/^http:/, "https:"))]);
  return urls.size === peerUrls.length ? null : [...urls];
}

/** Uses the first member that responds. `urlsFor` returns null to leave a member. Returns the names of those updated. */
async function updatePeerUrls(
  members: MemberLocation["members"],
  urlsFor: (name: string, peerUrls: readonly string[]) => readonly string[] | null,
  ports: EtcdPorts,
  signal: AbortSignal,
): Promise<Outcome<readonly string[]>> {
  const options = () => leaderCall(signal, CALL_TIMEOUT_MS);
  let lastOutcome: Outcome<readonly string[]> = done([]);
  for (const { address } of members) {
    await using etcd = startEtcdClient(address, ports.client);
    const list = await listEtcdMembers(etcd, options());
    if (list.kind !== "done") {
      lastOutcome = list;
      continue;
    }
    const updatedMembers: string[] = [];
    for (const { ID, name, peerURLs } of list.value.members) {
      const urls = urlsFor(name, peerURLs);
      if (urls === null) continue;
      const updated = await etcd.call(Cluster.method.memberUpdate, { ID, peerURLs: [...urls] }, options());
      if (updated.kind !== "done") return updated;
      updatedMembers.push(name);
    }
    return done(updatedMembers);
  }
  return lastOutcome;
}

/** For a cluster that is stopped and started with TLS. Each member gets a second URL, and peers use the one that responds. */
export const addTlsPeerUrls = (members: MemberLocation["members"], ports: EtcdPorts, signal: AbortSignal) =>
  updatePeerUrls(members, (_name, peerUrls) => withSecureUrls(peerUrls), ports, signal);

/** For one member of a running cluster, which must restart with a TLS listener next. */
export function useTlsPeerUrl(
  member: Pick<MemberLocation, "name" | "address">,
  members: MemberLocation["members"],
  ports: EtcdPorts,
  signal: AbortSignal,
): Promise<Outcome<readonly string[]>> {
  const url = `https://${hostPort(member.address, ports.peer)}`;
  return updatePeerUrls(members, (name) => (name === member.name ? [url] : null), ports, signal);
}
