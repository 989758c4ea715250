// Routes each command to the Redis Cluster master that owns its key's slot. The first node that responds supplies the
// slot map, and serves its own slots over the same connection. Connections to the other nodes are opened on demand.
//
//   node ─► CLUSTER INFO, SLOTS, MYID ─► slot ─► master ─► ask ─┬► replies
//                                                               └ MOVED, ASK ─► redirect (rejected, so not a retry)
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { type HostSelector, createHostSelector } from "../../shared/host-selector.ts";
import { resultUnlessAborted, openFirstRedisLink, type RedisLink, type OpenRedisLink } from "./link.ts";
import { redisHandshake, parseRedisInfo, type RedisServerInfo } from "./handshake.ts";
import type { RedisAddress, RedisConnectionConfig } from "./connection-config.ts";
import { clusterSlotOf } from "./keys.ts";
import {
  formatRedisAddress,
  type RedisCommand,
  type RedisReply,
  redisErrorOutcome,
  type RedisConnection,
} from "./connection.ts";

const REDIRECTS_MAX = 5;
const NODES_MAX = 1_000;

interface SlotRange {
  readonly first: number;
  readonly last: number;
  readonly master: RedisAddress;
  readonly id: string;
}

/** Parses CLUSTER SLOTS. A node that does not know its own name omits it, so the queried host is used. */
export function parseClusterSlots(reply: RedisReply, queriedNode: RedisAddress): SlotRange[] {
  const list = (value: RedisReply | undefined) =>
    Array.isArray(value) ? (value as readonly RedisReply[]) : [];
  return list(reply).flatMap((range) => {
    const [first, last, master] = list(range);
    const [host, port, id] = list(master);
    if (typeof first !== "number" || typeof last !== "number" || typeof port !== "number") return [];
    const resolvedHost = typeof host === "string" && host !== "" && host !== "?" ? host : queriedNode.host;
    return [{ first, last, master: { host: resolvedHost, port }, id: typeof id === "string" ? id : "" }];
  });
}

/** Parses a redirection such as "MOVED 3999 127.0.0.1:6381". Returns null for any other reply. */
export function parseRedirect(
  reply: RedisReply | undefined,
  queriedNode: RedisAddress,
): { readonly slot: number; readonly to: RedisAddress; readonly isAsk: boolean } | null {
  const [, kind, slot, host, port] =
    /^(MOVED|ASK) (\d+) (.*):(\d+)$/.exec(reply instanceof Error ? reply.message : "") ?? [];
  if (host === undefined) return null;
  const resolvedHost = host === "" || host === "?" ? queriedNode.host : host.replace(/^\[(.*)\]$/, "$1");
  return { slot: Number(slot), to: { host: resolvedHost, port: Number(port) }, isAsk: kind === "ASK" };
}

export function openRedisCluster(config: RedisConnectionConfig): OpenRedisLink {
  const { displayUrl } = config;
  let hosts: HostSelector<RedisAddress> = createHostSelector(config.hosts);
  let knownNodes = "";

  async function dial(address: RedisAddress, signal: AbortSignal): Promise<Outcome<RedisLink>> {
    const handshake = await redisHandshake(address, config, config.login, config.database, signal);
    if (handshake.kind !== "done") return handshake;
    const server = handshake.value;
    const closeAndFail = (code: ErrorCode, what: string, next: string): Outcome<never> => {
      server.connection.end();
      return definiteFailure(code, what, displayUrl, next);
    };
    const nodeName = formatRedisAddress(address);
    if (!server.isClusterNode)
      return closeAndFail("NO_CLUSTER", `${nodeName} is not a Redis Cluster node`, "use redis://HOST");
    const commands = ["INFO", "SLOTS", "MYID"].map((name): RedisCommand => ["CLUSTER", name]);
    const result = await server.connection.send(commands, signal);
    if (result.kind !== "done")
      return closeAndFail(result.failure.code, result.failure.what, result.failure.next);
    const [info, slots = null, id = null] = result.value;
    if (slots instanceof Error)
      return closeAndFail(
        "TARGET_RIGHT_MISSING",
        slots.message,
        "as an administrator, run: ACL SETUSER … +cluster|slots",
      );
    if (parseRedisInfo(info).get("cluster_state") === "fail")
      return closeAndFail(
        "REDIS_CLUSTERDOWN",
        `${nodeName} reports that the cluster is down`,
        "check 'CLUSTER INFO' for slots without a master, or a lost majority",
      );
    const ranges = parseClusterSlots(slots, address);
    rememberNodes(address, ranges);
    return done(linkOf(config, server, address, ranges, typeof id === "string" ? id : ""));
  }

  /**
   * Remembers the masters, so that the cluster is found even if the seed nodes are gone, as an application's client
   * would.
   */
  function rememberNodes(respondingNode: RedisAddress, ranges: readonly SlotRange[]): void {
    const nodes = [respondingNode, ...config.hosts, ...ranges.map(({ master }) => master)];
    const nodesByName = new Map(nodes.map((node) => [formatRedisAddress(node), node]));
    const names = [...nodesByName.keys()].sort().join();
    if (names === knownNodes || nodesByName.size > NODES_MAX) return;
    knownNodes = names;
    const [first = respondingNode, ...others] = nodesByName.values();
    hosts = createHostSelector([first, ...others]);
  }

  return (signal) => openFirstRedisLink(hosts, dial, signal);
}

const notDialled = (address: RedisAddress, where: string): Outcome<never> =>
  definiteFailure(
    "DEADLINE",
    `timed out connecting to ${formatRedisAddress(address)}`,
    where,
    "check that every cluster node is reachable from this machine at the address that CLUSTER SLOTS reports",
  );

function linkOf(
  config: RedisConnectionConfig,
  server: RedisServerInfo,
  queriedNode: RedisAddress,
  ranges: readonly SlotRange[],
  myId: string,
): RedisLink {
  const owners = new Map<number, RedisAddress>();
  const connections = new Map<string, Promise<Outcome<RedisConnection>>>();
  let isClosed = false;
  let pendingRequests = 0;
  const ownAddress = ranges.find(({ id }) => id !== "" && id === myId)?.master ?? queriedNode;
  connections.set(formatRedisAddress(ownAddress), Promise.resolve(done(server.connection)));

  const ownerOf = (slot: number): RedisAddress | undefined =>
    owners.get(slot) ?? ranges.find(({ first, last }) => first <= slot && slot <= last)?.master;

  function connectionTo(address: RedisAddress, signal: AbortSignal): Promise<Outcome<RedisConnection>> {
    const name = formatRedisAddress(address);
    const existing = connections.get(name);
    if (existing !== undefined) return existing;
    const opening = redisHandshake(address, config, config.login, config.database, signal).then((handshake) =>
      mapOutcome(handshake, ({ connection }) => {
        if (isClosed) connection.end();
        return connection;
      }),
    );
    connections.set(name, opening);
    return opening;
  }

  function end(): void {
    isClosed = true;
    for (const opening of connections.values())
      void opening.then((opened) => opened.kind === "done" && opened.value.end());
  }

  /** Losing one master ends the link, but only after the requests in flight to the others have finished. */
  async function send(key: string, commands: readonly RedisCommand[], signal: AbortSignal) {
    pendingRequests += 1;
    const result = await sendFollowingRedirects(key, commands, signal);
    pendingRequests -= 1;
    if (isClosed && pendingRequests === 0) end();
    return result;
  }

  async function sendFollowingRedirects(
    key: string,
    commands: readonly RedisCommand[],
    signal: AbortSignal,
  ): Promise<Outcome<readonly RedisReply[]>> {
    const slot = clusterSlotOf(key);
    let node = ownerOf(slot);
    let isAsk = false;
    for (let hop = 0; hop <= REDIRECTS_MAX && node !== undefined; hop += 1) {
      const opened =
        (await resultUnlessAborted(connectionTo(node, signal), signal)) ??
        notDialled(node, config.displayUrl);
      // Slot ownership may have changed, so the next connection fetches the map again.
      if (opened.kind !== "done" || opened.value.ended()) isClosed = true;
      if (opened.kind !== "done") return opened;
      const sent = isAsk ? commands.flatMap((one): RedisCommand[] => [["ASKING"], one]) : commands;
      const replied = await opened.value.send(sent, signal);
      if (replied.kind !== "done") {
        isClosed = true;
        return replied;
      }
      const replies = isAsk ? replied.value.filter((_, index) => index % 2 === 1) : replied.value;
      const redirect = parseRedirect(replies[0], node);
      if (redirect === null) return done(replies);
      const denied = isAsk ? replied.value[0] : null;
      if (denied instanceof Error) return redisErrorOutcome(denied, config.displayUrl);
      ({ to: node, isAsk } = redirect);
      if (!isAsk) owners.set(redirect.slot, node);
    }
    const message =
      node === undefined
        ? `CLUSTERDOWN slot ${slot} has no master`
        : `TRYAGAIN too many redirections for slot ${slot}`;
    return redisErrorOutcome(new Error(message), config.displayUrl);
  }

  return {
    server,
    isSharded: true,
    send,
    mastersOf: (keys) => ({
      reached: new Set(keys.flatMap((key) => ownerOf(clusterSlotOf(key)) ?? []).map(formatRedisAddress)).size,
      all: new Set(ranges.map(({ master }) => formatRedisAddress(master))).size,
    }),
    ended: () => isClosed,
    end,
  };
}
