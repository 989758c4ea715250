// Matches requests to the peer with their responses, over one connection.
import type { ReplicationFrame, FrameKind } from "./frames.ts";
import type { ReplicaConnection } from "./connection.ts";

export interface PeerRequests {
  readonly line: ReplicaConnection;
  /**
   * Returns the content of the `answer` frame that has the request's number. Rejects if the connection closes first.
   */
  ask(kind: FrameKind, answer: FrameKind, content?: Uint8Array): Promise<Buffer>;
  /**
   * True once everything sent so far is on the peer's disk. False if the connection has closed and the outcome is
   * unknown.
   */
  flushed(): Promise<boolean>;
}

interface PendingRequest {
  readonly answer: FrameKind;
  readonly take: (content: Buffer) => void;
  readonly fail: (cause: Error) => void;
}

/** `refused` converts a "refused" frame into the caller's error. */
export function peerRequestsOver(
  open: (take: (frame: ReplicationFrame) => void) => ReplicaConnection,
  refused: (content: Buffer) => Error,
): PeerRequests {
  const waiting = new Map<number, PendingRequest>();
  let number = 0;
  const line = open(({ kind, number: of, content }) => {
    if (kind === "refused") throw refused(content);
    const question = waiting.get(of);
    if (question?.answer !== kind) throw new RangeError(`unexpected "${kind}" response from the peer`);
    waiting.delete(of);
    question.take(content);
  });
  let hasEnded = false;
  void line.ended.then((reason) => {
    hasEnded = true;
    for (const { fail } of waiting.values()) fail(reason);
    waiting.clear();
  });
  const ask: PeerRequests["ask"] = (kind, answer, content) => {
    number += 1;
    const of = number;
    return new Promise((take, fail) => {
      if (hasEnded) return void line.ended.then(fail);
      waiting.set(of, { answer, take, fail });
      line.send(kind, of, content);
    });
  };
  return {
    line,
    ask,
    flushed: () =>
      ask("flush", "flushed").then(
        () => true,
        // oxlint-disable-next-line outlast/no-discarded-error -- A request fails only when the connection ends, and `line.ended` has the cause.
        () => false,
      ),
  };
}
