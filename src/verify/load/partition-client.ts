// The client of the partition-table drill. From one site, it sends open-loop writes and reads to the members of all
// sites, and local reads to its own. Each write has its own key. Reads target keys that a varying client wrote in the
// previous turn, so a reader that is partitioned from that writer does not find them.
import type { Operation } from "../../core/history.ts";
import type { Outcome } from "../../core/outcome.ts";
import { dataSites, type Plan } from "../../core/plan/plan.ts";
import type { ReadMode } from "../../engines/contracts/engine.ts";
import type { HistoryWriter } from "../../checkers/history/write.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { processPool } from "./process-pool.ts";
import { durationHistogram } from "./tally.ts";
import { deadlineSignal } from "./client-profile.ts";

/** `term` is absent if the product's responses carry none. */
type MemberResponse = Outcome<{ readonly value: string | null; readonly term?: number }>;

/** A client of one member. Keys consist of a-z, 0-9 and "-". */
export interface MemberClient extends AsyncDisposable {
  write(key: string, value: number, signal: AbortSignal): Promise<MemberResponse>;
  /** Absent if the product is a queue, whose messages have no keys. */
  readonly read?: (key: string, mode: ReadMode, signal: AbortSignal) => Promise<MemberResponse>;
}

export interface PartitionClientOptions {
  readonly plan: Pick<Plan, "sites">;
  /** The site in which this client runs. */
  readonly site: string;
  /** `runPartitionClient` owns the clients that it creates with `client`, and disposes of them on return. */
  readonly levels: readonly {
    readonly name: string;
    readonly client: (member: { readonly name: string; readonly address: string }) => MemberClient;
  }[];
  /** The prefix of the run's keys. */
  readonly tag: string;
  readonly everyMs: number;
  readonly deadlineMs: number;
  readonly originNs: bigint;
  /** Positive control: all reads use the member's local state. */
  readonly staleReads: boolean;
  /** Local reads go to every member's read-only port, as those of an application would, instead of this site's own member. */
  readonly usesReadOnlyPorts?: boolean;
  readonly history: Pick<HistoryWriter, "append">;
  readonly clock: Clock;
  readonly log: Pick<Log, "emit">;
}

const PROGRESS_MS = 500;

interface Lane {
  readonly level: string;
  readonly member: string;
  readonly client: MemberClient;
}

type MemberRequest = Pick<Operation, "op" | "input" | "from"> & {
  readonly key: string;
  readonly scheduled: number;
};

/** Runs until the signal, then waits for pending requests to complete or time out. */
export async function runPartitionClient(
  options: PartitionClientOptions,
  signal: AbortSignal,
): Promise<void> {
  const { plan, site, tag, everyMs, deadlineMs, originNs, history, clock, log } = options;
  const sites = dataSites(plan);
  await using stack = new AsyncDisposableStack();
  const lanes = options.levels.flatMap(({ name: level, client }) =>
    sites.map(({ name, address }): Lane => {
      if (address === null) throw new RangeError(`site ${name} has no address`);
      return { level, member: name, client: stack.use(client({ name, address })) };
    }),
  );
  /** The key that the client in site `writer` writes through a member. Every client can compute it. */
  const keyOf = (level: string, writer: number, member: number, turn: number) => {
    const levelIndex = options.levels.findIndex(({ name }) => name === level);
    return `${tag}-${levelIndex}-${writer}-${member}-${turn}`;
  };
  const ownSiteIndex = sites.findIndex(({ name }) => name === site);
  const nowNs = () => Number(clock.nowNs() - originNs);
  const perTurn =
    2 * lanes.length + (options.usesReadOnlyPorts === true ? lanes.length : options.levels.length);
  const pool = processPool(perTurn * (Math.ceil(deadlineMs / everyMs) + 2));
  const pending = new Set<Promise<void>>();
  const windowCounts = new Map(
    lanes.map(({ member }) => [member, { ok: 0, fail: 0, unknown: 0, latencies: durationHistogram() }]),
  );

  const sendRequest = (
    { level, member }: Lane,
    request: MemberRequest,
    send: (key: string, signal: AbortSignal) => Promise<MemberResponse>,
  ) => {
    const actor = pool.acquire();
    if (actor === null) return; // this machine is far behind; the request count shows the shortfall
    const invoked = nowNs();
    const pendingRequest = (async () => {
      using deadline = deadlineSignal(clock, clock.nowMs() + deadlineMs);
      const reply = await send(request.key, deadline.signal);
      const completed = nowNs();
      const outcome = reply.kind === "done" ? "ok" : reply.kind === "failed" ? "fail" : "unknown";
      history.append({
        ...actor,
        region: site,
        profile: level,
        site: member,
        ...request,
        invoked,
        outcome,
        ...(outcome === "unknown" ? {} : { completed }),
        ...(reply.kind === "done"
          ? {
              ...(reply.value.term === undefined ? {} : { epoch: reply.value.term }),
              ...(request.op === "read" ? { output: reply.value.value } : {}),
            }
          : { error: reply.failure.code }),
      });
      pool.release(actor, outcome === "unknown");
      if (request.op !== "write") return;
      const counts = windowCounts.get(member);
      if (counts === undefined) return;
      counts[outcome] += 1;
      if (outcome === "ok") counts.latencies.record(completed - invoked);
    })().finally(() => pending.delete(pendingRequest));
    pending.add(pendingRequest);
  };

  const read = (lane: Lane, request: MemberRequest, mode: ReadMode) => {
    const send = lane.client.read;
    if (send !== undefined) sendRequest(lane, request, (key, deadline) => send(key, mode, deadline));
  };

  /**
   * Each request is sent once per turn. They are spread evenly, so that they do not queue behind each other in this
   * process.
   */
  const senders = lanes.flatMap((lane, laneIndex): ((turn: number, scheduled: number) => void)[] => {
    const member = laneIndex % sites.length;
    // Rotate through the writers each turn, and more slowly through the members.
    const previousKey = (turn: number) => {
      const next = turn + laneIndex;
      const viaMember = Math.floor(next / sites.length) % sites.length;
      return keyOf(lane.level, next % sites.length, viaMember, turn - 1);
    };
    return [
      (turn, scheduled) => {
        const key = keyOf(lane.level, ownSiteIndex, member, turn);
        sendRequest(lane, { op: "write", key, input: turn, scheduled }, (_, deadline) =>
          lane.client.write(key, turn, deadline),
        );
      },
      (turn, scheduled) =>
        read(
          lane,
          { op: "read", key: previousKey(turn), scheduled },
          options.staleReads ? "replica" : "linearizable",
        ),
      ...(lane.member === site || options.usesReadOnlyPorts === true
        ? [
            (turn: number, scheduled: number) =>
              read(lane, { op: "read", key: previousKey(turn), from: site, scheduled }, "replica"),
          ]
        : []),
    ];
  });

  // The window spans at least one turn, so that it covers every member.
  const windowMs = Math.max(PROGRESS_MS, everyMs);
  const progress = setInterval(() => {
    const profiles = [...windowCounts].map(([member, { ok, fail, unknown, latencies }]) => {
      const { p50 = null, p99 = null } = latencies.percentiles() ?? {};
      return { profile: member, ok, fail, unknown, p50Ms: p50, p99Ms: p99 };
    });
    log.emit({ event: "load-progress", region: site, windowMs, profiles });
    for (const counts of windowCounts.values()) {
      Object.assign(counts, { ok: 0, fail: 0, unknown: 0 });
      counts.latencies.reset();
    }
  }, windowMs);
  try {
    // Turns count from time 0, so all clients agree on them. Each client has its own offset within a step.
    const stepMs = everyMs / senders.length;
    for (let step = 0; !signal.aborted; ) {
      // Skip missed steps, because catching up would delay all later requests.
      step = Math.max(step + 1, Math.floor(nowNs() / 1e6 / stepMs));
      const scheduled = Math.round((step + ownSiteIndex / sites.length) * stepMs * 1e6);
      await clock.sleep(Math.max(0, (scheduled - nowNs()) / 1e6), signal);
      if (signal.aborted) break;
      senders[step % senders.length]?.(Math.floor(step / senders.length), scheduled);
    }
    await Promise.all(pending);
  } finally {
    clearInterval(progress);
  }
}
