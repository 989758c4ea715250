// What a client sends and what it is told: between the scheduler and the profiles.
import type { Outcome3 } from "../domain/history.ts";
import type { TestRequest } from "../engines/contract.ts";

export type Request = TestRequest;

export interface Result {
  readonly outcome: Outcome3;
  /** read: value or null; cas: whether it swapped. */
  readonly output?: unknown;
  readonly epoch?: number;
  /** Whose front-end (or member) answered. */
  readonly site?: string;
  /** Present unless ok. */
  readonly error?: string;
  /** The server's or the client library's own message. */
  readonly errorMessage?: string;
}

export interface ClientProfile extends AsyncDisposable {
  /** Sends once, never again; resolves at the latest at the deadline (Clock.nowMs) and never rejects. */
  send(request: Request, deadlineAtMs: number): Promise<Result>;
}
