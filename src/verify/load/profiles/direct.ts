// Connects the engine's own client directly to all members, bypassing front-end and load balancer, to measure the
// minimum cost of a failover. Operations go round-robin to the healthy endpoints. An endpoint is failing from its first
// unsuccessful operation until an operation or a background read succeeds.
import {
  decodeLedgerValue,
  encodeLedgerValue,
  journalKey,
  probeKey,
  registerKey,
} from "../../../core/api/ledger-keys.ts";
import type { Outcome } from "../../../core/outcome.ts";
import type { EngineResponse, EngineClient } from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import {
  type ClientProfile,
  type LoadRequest,
  type LoadResult,
  deadlineSignal,
  resultErrorOf,
} from "../client-profile.ts";
import { type LinkDelay, linkTimeoutMs } from "../../../core/failover/link-timings.ts";

const RETRY_MS = 100;
const RETRY_TIMEOUT_MS = 500;

export interface DirectEndpoint {
  readonly site: string;
  readonly client: EngineClient;
}

interface EndpointState extends DirectEndpoint {
  failing: boolean;
  /** When the latest successful operation was sent. Failures of operations sent earlier are ignored. */
  lastSuccessSentMs: number;
}

function recordResult(state: EndpointState, succeeded: boolean, sentMs: number): void {
  if (succeeded) state.lastSuccessSentMs = Math.max(state.lastSuccessSentMs, sentMs);
  if (succeeded || sentMs >= state.lastSuccessSentMs) state.failing = !succeeded;
}

type CallOutcome = Outcome<EngineResponse<unknown>>;

function call(client: EngineClient, request: LoadRequest, signal: AbortSignal): Promise<CallOutcome> {
  switch (request.op) {
    case "append":
      return client.compareAndSet([{ key: journalKey(request.id), from: null, to: "direct" }], signal);
    case "write":
      return client.write(registerKey(request.key), encodeLedgerValue(request.value), signal);
    case "read":
      return client.read(registerKey(request.key), "linearizable", signal);
    case "cas": {
      const from = request.from === null ? null : encodeLedgerValue(request.from);
      return client.compareAndSet(
        [{ key: registerKey(request.key), from, to: encodeLedgerValue(request.to) }],
        signal,
      );
    }
    default:
      return request satisfies never;
  }
}

export function directResult(
  op: LoadRequest["op"],
  reply: CallOutcome,
  hasTimedOut: boolean,
  site: string,
): LoadResult {
  if (reply.kind !== "done") {
    // A read has no effect, but after a timeout its result is still unknown.
    const unknown = reply.kind === "unknown" || (op === "read" && hasTimedOut);
    return {
      outcome: unknown ? "unknown" : "fail",
      ...(hasTimedOut ? { error: "DEADLINE" } : resultErrorOf(reply.failure)),
      site,
    };
  }
  const { value, term: epoch } = reply.value;
  switch (op) {
    case "append":
      return value === true
        ? { outcome: "ok", epoch, site }
        : { outcome: "fail", error: "JOURNAL_ENTRY_EXISTS", epoch, site };
    case "write":
      return { outcome: "ok", epoch, site };
    case "read":
      return { outcome: "ok", output: decodeLedgerValue(value as string | null), epoch, site };
    case "cas":
      return { outcome: "ok", output: value, epoch, site };
    default:
      return op satisfies never;
  }
}

export function startDirectProfile(
  endpoints: readonly DirectEndpoint[],
  clock: Clock,
  delay: LinkDelay = {},
): ClientProfile {
  const states: EndpointState[] = endpoints.map((endpoint) => ({
    ...endpoint,
    failing: false,
    lastSuccessSentMs: 0,
  }));
  const stopping = new AbortController();
  let turn = 0;

  const choose = (): EndpointState => {
    const healthy = states.filter((state) => !state.failing);
    const candidates = healthy.length > 0 ? healthy : states;
    turn += 1;
    const chosen = candidates[turn % candidates.length];
    if (chosen === undefined) throw new RangeError("the direct profile needs an endpoint");
    return chosen;
  };

  /** Probes a failing endpoint, with one read at a time. */
  const retry = async (state: EndpointState) => {
    while (!stopping.signal.aborted) {
      await clock.sleep(RETRY_MS, stopping.signal);
      if (!state.failing) continue;
      const sentMs = clock.nowMs();
      using deadline = deadlineSignal(clock, sentMs + linkTimeoutMs(RETRY_TIMEOUT_MS, "session", delay));
      const signal = AbortSignal.any([deadline.signal, stopping.signal]);
      const reply = await state.client.read(probeKey(state.site), "linearizable", signal);
      if (reply.kind === "done") recordResult(state, true, sentMs);
    }
  };
  const retries = Promise.all(states.map(retry));

  return {
    async send(request, deadlineAtMs) {
      const state = choose();
      const sentMs = clock.nowMs();
      using deadline = deadlineSignal(clock, deadlineAtMs);
      const reply = await call(state.client, request, deadline.signal);
      recordResult(state, reply.kind === "done", sentMs);
      return directResult(request.op, reply, deadline.signal.aborted, state.site);
    },
    async [Symbol.asyncDispose]() {
      stopping.abort();
      await retries;
    },
  };
}
