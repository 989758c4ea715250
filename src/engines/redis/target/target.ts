// Measures Redis and Valkey from outside: one server, a replicated pair behind one address, Sentinel or Cluster. Each
// write is one command on one of the run's few keys (keys.ts), sent once.
import { done, type Outcome } from "../../../core/outcome.ts";
import type { OpenTarget, TestConnection } from "../../contracts/engine.ts";
import { definiteFailure } from "../../shared/failures.ts";
import { openRedisCluster } from "./cluster.ts";
import type { RedisLink, OpenRedisLink } from "./link.ts";
import { inspectRedis } from "./inspect.ts";
import { openRedisViaSentinels, openRedisServer } from "./single-server.ts";
import { mergeShardPages, redisRunKeys, RUNS_KEY } from "./keys.ts";
import { type RedisConnectionConfig, resolveRedisConnection } from "./connection-config.ts";
import { sendRedisRequest, type RedisSession } from "./requests.ts";
import { type RedisCommand, type RedisReply, redisErrorOutcome } from "./connection.ts";

const PAGE_IDS = 10_000;
const DEMOTED = /^REDIS_(?:READONLY|REDIRECT)$/;

const OPEN = {
  server: openRedisServer,
  sentinel: openRedisViaSentinels,
  cluster: openRedisCluster,
} as const satisfies Record<RedisConnectionConfig["kind"], (config: RedisConnectionConfig) => OpenRedisLink>;

const stringsOf = (reply: RedisReply): readonly string[] =>
  Array.isArray(reply) ? (reply as readonly RedisReply[]).map(String) : [];

/** Splits a command at spaces. Single or double quotes keep a word together, and may be empty. */
const splitRedisWords = (command: string): readonly string[] =>
  [...command.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map(
    ([, double, single, plain]) => double ?? single ?? plain ?? "",
  );

export const openRedisTarget: OpenTarget = async (options) => {
  const config = await resolveRedisConnection(options);
  const { run } = options;
  const { displayUrl } = config;
  const open = OPEN[config.kind](config);
  const scripts = { allowed: true };

  /** Runs an infrequent request on a connection of its own. */
  async function withLink<T>(
    signal: AbortSignal,
    use: (link: RedisLink) => Promise<Outcome<T>>,
  ): Promise<Outcome<T>> {
    const opened = await open(signal);
    if (opened.kind !== "done") return opened;
    try {
      return await use(opened.value);
    } finally {
      opened.value.end();
    }
  }

  /** Sends one command per key concurrently. Returns all replies, or the first failure. */
  async function sendPerKey(
    link: RedisLink,
    keys: readonly string[],
    command: (key: string) => RedisCommand,
    signal: AbortSignal,
  ): Promise<Outcome<readonly Exclude<RedisReply, Error>[]>> {
    const replies: Exclude<RedisReply, Error>[] = [];
    for (const result of await Promise.all(keys.map((key) => link.send(key, [command(key)], signal)))) {
      if (result.kind !== "done") return result;
      const [reply = null] = result.value;
      if (!(reply instanceof Error)) replies.push(reply);
      // A cluster node that is addressed directly is read only for its own slots, so MOVED is ignored.
      else if (config.kind !== "server" || !link.isSharded || !reply.message.startsWith("MOVED"))
        return redisErrorOutcome(reply, displayUrl);
    }
    return done(replies);
  }

  return {
    displayUrl,
    supportsRegisters: true,
    supportsDeletes: true,
    inspect: (signal) =>
      withLink(signal, (link) => inspectRedis(link, redisRunKeys(run, link.isSharded), run, config, signal)),
    prepare: (signal) =>
      withLink(signal, async (link) => {
        const added = await sendPerKey(link, [RUNS_KEY], (key) => ["ZADD", key, "NX", "0", run], signal);
        if (added.kind !== "done") return added;
        if (added.value[0] === 1) return done(undefined);
        return definiteFailure(
          "RUN_EXISTS",
          `keys of an earlier run named ${run} already exist`,
          displayUrl,
          "remove the earlier run with `outlast measure clean`, or choose another name",
        );
      }),
    async connect(signal) {
      const opened = await open(signal);
      if (opened.kind !== "done") return opened;
      const link = opened.value;
      const session: RedisSession = {
        link,
        runKeys: redisRunKeys(run, link.isSharded),
        scripts,
        watchQueue: { last: Promise.resolve() },
        replicas: config.replicas,
        where: displayUrl,
      };
      let pendingRequests = 0;
      let demoted = false;
      return done<TestConnection>({
        async send(request, requestSignal) {
          pendingRequests += 1;
          const result = await sendRedisRequest(session, request, requestSignal);
          pendingRequests -= 1;
          // A demoted primary keeps its connections open. Close this one, so that the next finds the new primary.
          demoted ||= result.kind === "failed" && DEMOTED.test(result.failure.code);
          if (demoted && pendingRequests === 0) link.end();
          return result;
        },
        isClosed: () => demoted || link.ended(),
        end: link.end,
      });
    },
    list: (after, signal) =>
      withLink(signal, async (link) => {
        const { journals } = redisRunKeys(run, link.isSharded);
        const limit = Math.ceil(PAGE_IDS / journals.length);
        const from = after === null ? "-" : `(${after}`;
        const range = [from, "+", "LIMIT", "0", String(limit)];
        const shardPages = await sendPerKey(link, journals, (key) => ["ZRANGEBYLEX", key, ...range], signal);
        return shardPages.kind === "done"
          ? done(mergeShardPages(shardPages.value.map(stringsOf), limit))
          : shardPages;
      }),
    listRuns: (signal) =>
      withLink(signal, async (link) => {
        const runs = await sendPerKey(link, [RUNS_KEY], (key) => ["ZRANGEBYLEX", key, "-", "+"], signal);
        return runs.kind === "done" ? done(runs.value.flatMap(stringsOf)) : runs;
      }),
    remove: (leftoverRun, signal) =>
      withLink(signal, async (link) => {
        const { journals, registers } = redisRunKeys(leftoverRun, link.isSharded);
        const removed = await sendPerKey(link, [...journals, ...registers], (key) => ["UNLINK", key], signal);
        if (removed.kind !== "done") return removed;
        // Unregister the run last, so that the remains of an interrupted removal are still listed.
        const unregistered = await sendPerKey(link, [RUNS_KEY], (key) => ["ZREM", key, leftoverRun], signal);
        return unregistered.kind === "done" ? done(undefined) : unregistered;
      }),
    native: (request, signal) =>
      withLink(signal, async (link) => {
        const [name = "", ...args] = splitRedisWords(request);
        const result = await link.send(args[0] ?? "", [[name, ...args]], signal);
        if (result.kind !== "done") return result;
        const [reply = null] = result.value;
        return reply instanceof Error ? redisErrorOutcome(reply, displayUrl) : done<unknown>(reply);
      }),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
};
