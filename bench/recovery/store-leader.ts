// Finds the leader of the consensus store, and transfers leadership to a chosen member.
import { PORTS } from "../../src/core/plan/plan.ts";
import { type EtcdClient, startEtcdClient } from "../../src/platform/protocols/etcd/client.ts";
import { Maintenance } from "../../src/platform/protocols/etcd/generated/etcdserverpb/rpc_pb.ts";
import { systemClock } from "../../src/platform/runtime/clock.ts";

const PAUSE_MS = 150;
const POLL_MS = 4;
/** Allows for a TLS handshake between continents. */
const STATUS_TIMEOUT_MS = 2_000;

interface StoreStatus {
  readonly member: bigint;
  readonly leader: bigint;
  readonly term: bigint;
}

/** A change in the leader or term that a member reports. */
export interface LeaderChange {
  /** CLOCK_MONOTONIC ns, decimal. */
  readonly at: string;
  readonly address: string;
  /** Null if the member knows no leader. */
  readonly leader: string | null;
  readonly term: number;
}

export type StoreConnector = (address: string) => Promise<EtcdClient>;

/** The store admits only the sites. */
const fromASite: StoreConnector = async (address) => startEtcdClient(address, PORTS.storeClient);

/** Returns null if the member does not respond. */
async function storeStatus(address: string, connect: StoreConnector): Promise<StoreStatus | null> {
  await using etcd = await connect(address);
  return await askStatus(etcd);
}

async function askStatus(etcd: EtcdClient): Promise<StoreStatus | null> {
  const signal = AbortSignal.timeout(STATUS_TIMEOUT_MS);
  const status = await etcd.call(Maintenance.method.status, {}, { signal, readOnly: true });
  const member = status.kind === "done" ? status.value.header?.memberId : undefined;
  if (status.kind !== "done" || member === undefined) return null;
  return { member, leader: status.value.leader, term: status.value.raftTerm };
}

const leads = (status: StoreStatus | null | undefined) =>
  status != null && status.leader === status.member && status.leader !== 0n;

/** Returns null if no member claims to be the leader. */
export async function storeLeader(
  addresses: readonly string[],
  connect: StoreConnector,
): Promise<string | null> {
  const statuses = await Promise.all(addresses.map((address) => storeStatus(address, connect)));
  return addresses[statuses.findIndex(leads)] ?? null;
}

/**
 * Moves leadership to the first address; the others are queried for the current leader. Returns false if all attempts
 * fail.
 */
export async function leadAt(
  addresses: readonly string[],
  triesMax: number,
  refused: (what: string) => void,
  connect: StoreConnector = fromASite,
): Promise<boolean> {
  for (let tries = 0; tries < triesMax; tries += 1) {
    const statuses = await Promise.all(addresses.map((address) => storeStatus(address, connect)));
    const [own] = statuses;
    if (leads(own)) return true;
    const from = addresses[statuses.findIndex(leads)];
    if (from !== undefined && own != null) {
      await using etcd = await connect(from);
      const signal = AbortSignal.timeout(2 * STATUS_TIMEOUT_MS);
      const moved = await etcd.call(Maintenance.method.moveLeader, { targetID: own.member }, { signal });
      if (moved.kind !== "done") refused(moved.failure.what);
    }
    await systemClock.sleep(PAUSE_MS);
  }
  return false;
}

/** Polls the member forever. */
export async function watchLeader(address: string, onChange: (change: LeaderChange) => void): Promise<never> {
  await using etcd = startEtcdClient(address, PORTS.storeClient);
  for (let last = ""; ; await systemClock.sleep(POLL_MS)) {
    const status = await askStatus(etcd);
    if (status === null) continue;
    const change = {
      address,
      leader: status.leader === 0n ? null : String(status.leader),
      term: Number(status.term),
    };
    const now = JSON.stringify(change);
    if (now !== last) onChange({ at: String(systemClock.nowNs()), ...change });
    last = now;
  }
}
