// A gRPC client bound to one etcd member. Each call is sent to that member at most once. call-outcome.ts decides what
// an error implies about the effect of a call.
import { AsyncLocalStorage } from "node:async_hooks";
import type {
  DescMessage,
  DescMethodStreaming,
  DescMethodUnary,
  MessageInitShape,
  MessageShape,
} from "@bufbuild/protobuf";
import { hostPort } from "../../../core/text/host-port.ts";
import type { Outcome } from "../../../core/outcome.ts";
import { type Clock, systemClock } from "../../runtime/clock.ts";
import { grpcStreamCall, grpcUnaryCall } from "../grpc/call.ts";
import {
  etcdResponded,
  decodeEtcdResponse,
  encodeEtcdRequest,
  failedEtcdCall,
  etcdFailure,
  REQUIRE_LEADER,
  etcdCallOutcome,
  etcdMethodPath,
} from "./call-outcome.ts";
import { ETCD_SESSION_TIMINGS, type EtcdSessionTimings, startEtcdSessionPool } from "./sessions.ts";

export interface EtcdCallOptions {
  readonly signal: AbortSignal;
  /** If set, a member that knows no leader returns "no leader" at once, without doing anything. */
  readonly requireLeader?: boolean;
  /** The call changes nothing, so any failure is definite. */
  readonly readOnly?: boolean;
}

export interface EtcdClient extends AsyncDisposable {
  call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    input: MessageInitShape<I>,
    options: EtcdCallOptions,
  ): Promise<Outcome<MessageShape<O>>>;
  /**
   * Yields messages as they arrive. The last item is a failure unless the member ended the stream cleanly. The caller
   * must detect a silent stream itself. If the signal ends a stream, its session is treated as suspect.
   */
  stream<I extends DescMessage, O extends DescMessage>(
    method: DescMethodStreaming<I, O>,
    input: AsyncIterable<MessageInitShape<I>>,
    options: Pick<EtcdCallOptions, "signal" | "requireLeader">,
  ): AsyncIterable<Outcome<MessageShape<O>>>;
  /** The number of open sessions and connecting sockets. */
  open(): number;
}

export type EtcdConnector = (
  host: string,
  port: number,
  options?: { readonly clock?: Clock; readonly timings?: EtcdSessionTimings },
) => EtcdClient;

const connectorScope = new AsyncLocalStorage<EtcdConnector>();

/** Runs `action` so that each etcd client that it starts comes from `connector`. */
export const withEtcdConnector = <T>(connector: EtcdConnector, action: () => T): T =>
  connectorScope.run(connector, action);

export const startEtcdClient: EtcdConnector = (host, port, options) =>
  (connectorScope.getStore() ?? startGrpcClient)(host, port, options);

function startGrpcClient(host: string, port: number, options: Parameters<EtcdConnector>[2] = {}): EtcdClient {
  const sessions = startEtcdSessionPool(
    host,
    port,
    options.clock ?? systemClock,
    options.timings ?? ETCD_SESSION_TIMINGS,
  );

  return {
    async call(method, input, { signal, requireLeader = false, readOnly = false }) {
      const where = `${hostPort(host, port)} ${method.parent.name}.${method.name}`;
      const message = encodeEtcdRequest(method.input, input);
      const session = await sessions.acquire(signal);
      if (session.kind === "not-sent") return etcdFailure(true, session.code, session.what, where);
      const result = await grpcUnaryCall(
        session.h2,
        etcdMethodPath(method),
        message,
        requireLeader ? REQUIRE_LEADER : {},
        signal,
      );
      session.release(etcdResponded(result));
      return etcdCallOutcome(method, result, readOnly, where);
    },
    async *stream(method, input, { signal, requireLeader = false }) {
      const where = `${hostPort(host, port)} ${method.parent.name}.${method.name}`;
      const session = await sessions.acquire(signal, "stream");
      if (session.kind === "not-sent") {
        yield etcdFailure(true, session.code, session.what, where);
        return;
      }
      let hasReceived = false;
      const messages = (async function* () {
        for await (const message of input) yield encodeEtcdRequest(method.input, message);
      })();
      const header = requireLeader ? REQUIRE_LEADER : {};
      try {
        for await (const item of grpcStreamCall(
          session.h2,
          etcdMethodPath(method),
          messages,
          header,
          signal,
        )) {
          if (item.kind === "ok") return;
          if (item.kind !== "message") return yield failedEtcdCall(item, false, where);
          hasReceived = true;
          yield decodeEtcdResponse(method.output, item.message, false, where);
        }
      } finally {
        session.release(hasReceived && !signal.aborted);
      }
    },
    open: () => sessions.open(),
    [Symbol.asyncDispose]: () => sessions[Symbol.asyncDispose](),
  };
}
