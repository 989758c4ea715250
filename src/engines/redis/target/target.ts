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

const PAGE = 10_000;
const DEMOTED = /^REDIS_(?:READONLY|REDIRECT)$/;

const OPEN = {
  server: openRedisServer,
  sentinel: openRedisViaSentinels,
  cluster: openRedisCluster,
} as const satisfies Record<RedisConnectionConfig["kind"], (reach: RedisConnectionConfig) => OpenRedisLink>;

const names = (reply: RedisReply): readonly string[] =>
  Array.isArray(reply) ? (reply as readonly RedisReply[]).map(String) : [];

/** Splits a command at spaces. Single or double quotes keep a word together, and may be empty. */
const splitRedisWords = (command: string): readonly string[] =>
  [...command.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map(
    ([, double, single, plain]) => double ?? single ?? plain ?? "",
  );

export const openRedisTarget: OpenTarget = async (options) => {
  const reach = await resolveRedisConnection(options);
  const { run } = options;
  const { shown } = reach;
  const open = OPEN[reach.kind](reach);
  const scripts = { allowed: true };

  /** Runs an infrequent request on a connection of its own. */
  async function once<T>(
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
  async function each(
    link: RedisLink,
    keys: readonly string[],
    command: (key: string) => RedisCommand,
    signal: AbortSignal,
  ): Promise<Outcome<readonly Exclude<RedisReply, Error>[]>> {
    const replies: Exclude<RedisReply, Error>[] = [];
    for (const asked of await Promise.all(keys.map((key) => link.ask(key, [command(key)], signal)))) {
      if (asked.kind !== "done") return asked;
      const [reply = null] = asked.value;
      if (!(reply instanceof Error)) replies.push(reply);
      // A cluster node that is addressed directly is read only for its own slots, so MOVED is ignored.
      else if (reach.kind !== "server" || !link.parted || !reply.message.startsWith("MOVED"))
        return redisErrorOutcome(reply, shown);
    }
    return done(replies);
  }

  return {
    shown,
    registers: true,
    deletes: true,
    look: (signal) =>
      once(signal, (link) => inspectRedis(link, redisRunKeys(run, link.parted), run, reach, signal)),
    prepare: (signal) =>
      once(signal, async (link) => {
        const added = await each(link, [RUNS_KEY], (key) => ["ZADD", key, "NX", "0", run], signal);
        if (added.kind !== "done") return added;
        if (added.value[0] === 1) return done(undefined);
        return definiteFailure(
          "RUN_IS_THERE",
          `keys of an earlier run named ${run} already exist`,
          shown,
          "remove the earlier run with `outlast measure clean`, or choose another name",
        );
      }),
    async connect(signal) {
      const opened = await open(signal);
      if (opened.kind !== "done") return opened;
      const link = opened.value;
      const session: RedisSession = {
        link,
        place: redisRunKeys(run, link.parted),
        scripts,
        turns: { last: Promise.resolve() },
        replicas: reach.replicas,
        where: shown,
      };
      let busy = 0;
      let demoted = false;
      return done<TestConnection>({
        async send(request, until) {
          busy += 1;
          const told = await sendRedisRequest(session, request, until);
          busy -= 1;
          // A demoted primary keeps its connections open. Close this one, so that the next finds the new primary.
          demoted ||= told.kind === "failed" && DEMOTED.test(told.failure.code);
          if (demoted && busy === 0) link.end();
          return told;
        },
        ended: () => demoted || link.ended(),
        end: link.end,
      });
    },
    list: (after, signal) =>
      once(signal, async (link) => {
        const { journals } = redisRunKeys(run, link.parted);
        const limit = Math.ceil(PAGE / journals.length);
        const from = after === null ? "-" : `(${after}`;
        const range = [from, "+", "LIMIT", "0", String(limit)];
        const parts = await each(link, journals, (key) => ["ZRANGEBYLEX", key, ...range], signal);
        return parts.kind === "done" ? done(mergeShardPages(parts.value.map(names), limit)) : parts;
      }),
    leftovers: (signal) =>
      once(signal, async (link) => {
        const found = await each(link, [RUNS_KEY], (key) => ["ZRANGEBYLEX", key, "-", "+"], signal);
        return found.kind === "done" ? done(found.value.flatMap(names)) : found;
      }),
    remove: (left, signal) =>
      once(signal, async (link) => {
        const { journals, registers } = redisRunKeys(left, link.parted);
        const removed = await each(link, [...journals, ...registers], (key) => ["UNLINK", key], signal);
        if (removed.kind !== "done") return removed;
        // Unregister the run last, so that the remains of an interrupted removal are still listed.
        const forgotten = await each(link, [RUNS_KEY], (key) => ["ZREM", key, left], signal);
        return forgotten.kind === "done" ? done(undefined) : forgotten;
      }),
    native: (request, signal) =>
      once(signal, async (link) => {
        const [name = "", ...args] = splitRedisWords(request);
        const asked = await link.ask(args[0] ?? "", [[name, ...args]], signal);
        if (asked.kind !== "done") return asked;
        const [reply = null] = asked.value;
        return reply instanceof Error ? redisErrorOutcome(reply, shown) : done<unknown>(reply);
      }),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
};
