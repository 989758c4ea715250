// Sends this cluster's offer to every DNS server of a plan: at once after a change, then periodically in case a server
// has lost it. An unresponsive server is retried with backoff and delays no other. Concurrency is limited overall, and
// to one call per server.
import type { ApplicationOffer, OfferedApplication } from "../../../core/routing/application-offer.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { startAlarm } from "../../../platform/runtime/alarm.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { apiBackoffMs } from "../informer.ts";

/**
 * Returns null if the DNS server of `site` accepted the offer, and otherwise the error. `key` identifies the plan's
 * resource. Never rejects.
 */
export type SendOffer = (
  plan: RoutingPlan,
  site: string,
  offer: ApplicationOffer,
  signal: AbortSignal,
  key: string,
) => Promise<string | null>;

export interface OfferDelivery {
  readonly site: string;
  /** Null if the server has the latest offer, "" if it has not been contacted yet, and otherwise the error. */
  readonly error: string | null;
}

export interface OfferSender extends AsyncDisposable {
  /** Sets the applications that `site` offers. An identical offer is ignored. */
  offer(key: string, plan: RoutingPlan, site: string, applications: readonly OfferedApplication[]): void;
  /** Drops a deleted plan. */
  forget(key: string): void;
  deliveries(key: string): readonly OfferDelivery[];
}

interface Recipient {
  readonly site: string;
  dueMs: number;
  failures: number;
  isRunning: boolean;
  isChanged: boolean;
  error: string | null;
}

interface PlanOffer {
  readonly plan: RoutingPlan;
  readonly site: string;
  readonly applications: readonly OfferedApplication[];
  /** Differs between resources, so that a DNS server can tell a copied plan from the original. */
  readonly startedAt: string;
  readonly text: string;
  readonly recipients: readonly Recipient[];
}

const REQUEST_TIMEOUT_MS = 2_000;
const RESEND_MS = 10_000;
const PER_RECIPIENT_MS = 20;
const CONCURRENCY = 128;
/** How many of the concurrent calls may go to servers whose last call failed. */
const UNRESPONSIVE_CONCURRENCY = 16;

export function startOfferSender(options: {
  readonly sendOffer: SendOffer;
  readonly clock: Clock;
  /** Called when the result of `deliveries` has changed. */
  readonly onChange: (key: string) => void;
}): OfferSender {
  const { sendOffer, clock, onChange } = options;
  let lastStartMs = 0;
  function nextStartTime(): string {
    lastStartMs = Math.max(lastStartMs + 1, Date.parse(clock.wall()));
    return new Date(lastStartMs).toISOString();
  }
  let sequence = 0;
  const offers = new Map<string, PlanOffer>();
  const running = new Set<Promise<void>>();
  let unresponsiveCalls = 0;
  const stop = new AbortController();
  const alarm = startAlarm(clock);

  async function call(key: string, recipient: Recipient): Promise<void> {
    const planOffer = offers.get(key);
    if (planOffer === undefined) return;
    const { plan, site, applications, startedAt } = planOffer;
    sequence += 1;
    const offer = { site, startedAt, sequence, applications };
    const error = await withTimeout(REQUEST_TIMEOUT_MS, stop.signal, (signal) =>
      sendOffer(plan, recipient.site, offer, signal, key),
    );
    recipient.failures = error === null ? 0 : recipient.failures + 1;
    const periodMs = Math.max(RESEND_MS, offers.size * planOffer.recipients.length * PER_RECIPIENT_MS);
    const resendMs = applications.length === 0 ? Number.POSITIVE_INFINITY : periodMs;
    recipient.dueMs = clock.nowMs() + (error === null ? resendMs : apiBackoffMs(recipient.failures));
    const previousError = recipient.error;
    recipient.error = error;
    if (previousError !== error && applications.length > 0) onChange(key);
  }

  function begin(key: string, recipient: Recipient): void {
    const wasUnresponsive = recipient.failures > 0;
    if (wasUnresponsive) unresponsiveCalls += 1;
    recipient.isRunning = true;
    recipient.isChanged = false;
    const called = call(key, recipient).finally(() => {
      running.delete(called);
      if (wasUnresponsive) unresponsiveCalls -= 1;
      recipient.isRunning = false;
      if (recipient.isChanged) recipient.dueMs = 0;
      alarm.set(0);
    });
    running.add(called);
  }

  /** Starts the calls that are due, and returns the time of the next one. */
  function beginDue(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    const nowMs = clock.nowMs();
    for (const [key, { recipients }] of offers)
      for (const recipient of recipients) {
        if (recipient.isRunning) continue;
        const isFull =
          running.size >= CONCURRENCY ||
          (recipient.failures > 0 && unresponsiveCalls >= UNRESPONSIVE_CONCURRENCY);
        // A call that is waiting for a slot is reconsidered when another call ends.
        if (recipient.dueMs > nowMs) nextMs = Math.min(nextMs, recipient.dueMs);
        else if (!isFull) begin(key, recipient);
      }
    return nextMs;
  }

  async function run(): Promise<void> {
    while (!stop.signal.aborted) {
      alarm.set(beginDue());
      await alarm.wait(stop.signal);
    }
    await Promise.all(running);
  }
  const loop = run();

  return {
    offer(key, plan, site, applications) {
      const text = JSON.stringify([site, applications]);
      const previous = offers.get(key);
      if (previous?.text === text && previous.plan === plan) return;
      const recipients = plan.sites.map((each): Recipient => {
        const existing = previous?.recipients.find((recipient) => recipient.site === each.name);
        if (existing === undefined)
          return { site: each.name, dueMs: 0, failures: 0, isRunning: false, isChanged: false, error: "" };
        existing.isChanged = true;
        if (existing.failures === 0) existing.dueMs = 0;
        return existing;
      });
      const startedAt = previous?.startedAt ?? nextStartTime();
      offers.set(key, { plan, site, applications, startedAt, text, recipients });
      alarm.set(0);
    },
    forget: (key) => void offers.delete(key),
    deliveries: (key) => (offers.get(key)?.recipients ?? []).map(({ site, error }) => ({ site, error })),
    async [Symbol.asyncDispose]() {
      stop.abort();
      await loop;
    },
  };
}
