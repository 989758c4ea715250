// Tells each channel of a `notify` setting what has changed. A message is kept and repeated until it is delivered, and what changes
// meanwhile goes into the next one. The channels do not depend on each other, so one reports the failure of the other.
import { createHash } from "node:crypto";
import { dirname } from "node:path";
import {
  changesSince,
  mergeReported,
  nothingReported,
  type NotifyTiming,
  type Observation,
  type Reported,
  sight,
  type Sightings,
} from "../../core/notify/changes.ts";
import { type Notification, notification } from "../../core/notify/message.ts";
import { isHealthy, type Problem, warning } from "../../core/problem.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { errorMessage } from "../runtime/error-message.ts";
import { makeDirectory, readText, writeFileAtomic } from "../runtime/files/files.ts";
import {
  type Channel,
  channelsOf,
  deliver,
  type DeliveryContext,
  sendHeartbeat,
  urlFileFailure,
} from "./channels.ts";

export interface NotifierOptions extends DeliveryContext {
  readonly name: string;
  readonly stateFile: string;
  readonly timing: NotifyTiming;
}

export type Told = Partial<Record<Channel, Reported>>;

/** For one of several notifiers that observe the same thing. */
export interface SharedNotifying {
  readonly isSender: boolean;
  /** What the others that respond have told. */
  readonly others: readonly Told[];
}

export interface Notifier {
  /** Returns when the deliveries that are due have ended. */
  step(observation: Observation, signal: AbortSignal, shared?: SharedNotifying): Promise<void>;
  told(): Told;
  /** Its own failures. */
  problems(): Problem[];
}

interface ChannelState {
  reported: Reported;
  undelivered: { readonly message: Notification; readonly reported: Reported } | null;
}

export const CONTINUOUS: NotifyTiming = { settleMs: 15_000, flapMs: 1_800_000 };
/** For a command that observes once and exits. */
export const ONCE: NotifyTiming = { settleMs: 0, flapMs: 0 };

const FORMAT = "outlast-notify=1";
const RETRY_MS = { first: 15_000, max: 900_000 };
/** A message is then replaced with a short one, so that a receiver that refuses this one gets the later ones. */
const UNDELIVERED_MAX_MS = 86_400_000;
const HEARTBEAT_MS = 60_000;
/** Soon enough that a single failure is no news. */
const HEARTBEAT_RETRY_MS = 8_000;
const REMEDY = "correct the notify setting or its receiver, and try it with 'outlast notify'";

const digest = (value: unknown): string =>
  createHash("sha256").update(JSON.stringify(value)).digest("hex").slice(0, 20);

/** A state that is missing or damaged only repeats the messages about open problems. */
async function readState(file: string): Promise<Partial<Record<Channel, ChannelState>>> {
  const stored = parseJsonOrNull((await readText(file)) ?? "") as Record<string, unknown> | null;
  return stored?.["format"] === FORMAT && stored["digest"] === digest(stored["channels"] ?? null)
    ? (stored["channels"] as object)
    : {};
}

export async function openNotifier(options: NotifierOptions): Promise<Notifier> {
  const { spec, name, stateFile, timing, clock, warn } = options;
  const wallMs = () => Date.parse(clock.wall());
  const failures = new Map<string, string>();
  function noteFailure(where: string, reason: string | null): void {
    if (reason !== null && reason !== failures.get(where))
      warn(`NOTIFY_FAILED ${where}: ${reason}; ${REMEDY}`);
    if (reason === null) failures.delete(where);
    else failures.set(where, reason);
  }
  const stored = await readState(stateFile).catch((cause: unknown): Awaited<ReturnType<typeof readState>> => {
    noteFailure("notify state", errorMessage(cause));
    return {};
  });
  const channels = channelsOf(spec).map((channel) => ({
    channel,
    state: stored[channel] ?? { reported: nothingReported(wallMs()), undelivered: null },
    sightings: null as Sightings | null,
    retry: { atMs: Number.NEGATIVE_INFINITY, waitMs: RETRY_MS.first },
  }));
  let saved = "";
  let heartbeatDueMs = Number.NEGATIVE_INFINITY;

  async function save(): Promise<void> {
    const states = Object.fromEntries(channels.map(({ channel, state }) => [channel, state]));
    const text = JSON.stringify({ format: FORMAT, digest: digest(states), channels: states });
    if (text === saved) return;
    const writing = makeDirectory(dirname(stateFile)).then(() => writeFileAtomic(stateFile, text));
    noteFailure("notify state", await writing.then(() => null, errorMessage));
    if (!failures.has("notify state")) saved = text;
  }

  const problems = (): Problem[] =>
    [...failures].map(([where, reason]) => ({ ...warning("NOTIFY_FAILED", reason, REMEDY), where }));

  /** A message that is still waiting is dropped if another notifier has taken over. Whatever has not been told then comes again. */
  function adopt({ channel, state }: (typeof channels)[number], { isSender, others }: SharedNotifying): void {
    const { serial } = state.reported;
    state.reported = others.flatMap((told) => told[channel] ?? []).reduce(mergeReported, state.reported);
    if (isSender && state.reported.serial === serial) return;
    state.undelivered = null;
    noteFailure(channel, null);
  }

  function prepare(each: (typeof channels)[number], observation: Observation, isSender: boolean): void {
    const { channel, state } = each;
    const all = [...observation.problems, ...problems().filter(({ where }) => where !== channel)];
    each.sightings = sight(each.sightings, { ...observation, problems: all }, state.reported, wallMs());
    const changes =
      isSender && state.undelivered === null
        ? changesSince(state.reported, each.sightings, observation.events, timing)
        : null;
    if (changes === null) return;
    const { identity, reported, ...news } = changes;
    const parts = {
      id: digest([name, identity]),
      name,
      at: clock.wall(),
      isHealthy: isHealthy(all),
      cost: observation.cost,
    };
    state.undelivered = { message: notification({ ...parts, ...news }), reported };
  }

  async function send(
    { channel, state, retry }: (typeof channels)[number],
    signal: AbortSignal,
  ): Promise<void> {
    if (state.undelivered === null || clock.nowMs() < retry.atMs) return;
    const { message, reported } = state.undelivered;
    const failure = await deliver(options, channel, message, signal);
    if (failure !== null && signal.aborted) return;
    noteFailure(channel, failure);
    if (failure === null) [state.reported, state.undelivered] = [reported, null];
    else if (wallMs() - Date.parse(message.at) > UNDELIVERED_MAX_MS) {
      const about = { id: digest(message.id), at: clock.wall(), cost: "unknown" };
      const events = [
        {
          ...about,
          what: "a message could not be delivered for a day, and was dropped",
          remedy: "run 'outlast status' for the present problems",
        },
      ];
      state.undelivered = {
        reported: { ...reported, problems: state.reported.problems },
        message: notification({ ...about, name, isHealthy: null, events, began: [], ended: [] }),
      };
    }
    if (failure === null) retry.waitMs = RETRY_MS.first;
    else
      [retry.atMs, retry.waitMs] = [clock.nowMs() + retry.waitMs, Math.min(2 * retry.waitMs, RETRY_MS.max)];
  }

  return {
    problems,
    told: () => Object.fromEntries(channels.map(({ channel, state }) => [channel, state.reported])),
    async step(observation, signal, shared = { isSender: true, others: [] }) {
      for (const each of channels) adopt(each, shared);
      if (!shared.isSender) noteFailure("heartbeat", null);
      noteFailure("URL file", await urlFileFailure(spec));
      const sendAll = () => Promise.all(channels.map((each) => send(each, signal)));
      await sendAll();
      for (const each of channels) prepare(each, observation, shared.isSender);
      await save();
      await sendAll();
      await save();
      const isWell =
        shared.isSender &&
        observation.keepsReported !== true &&
        observation.isSettling !== true &&
        isHealthy(observation.problems) === true &&
        problems().every(({ where }) => where === "heartbeat");
      if (!isWell || clock.nowMs() < heartbeatDueMs || signal.aborted) return;
      const startMs = clock.nowMs();
      noteFailure("heartbeat", await sendHeartbeat(options, signal, timing !== ONCE));
      heartbeatDueMs = startMs + (failures.has("heartbeat") ? HEARTBEAT_RETRY_MS : HEARTBEAT_MS);
    },
  };
}

/** Observes at the interval until the signal aborts. `observe` returns null while there is nothing to go by. */
export async function keepNotifying(
  notifier: Notifier,
  observe: () => Promise<Observation | null> | Observation | null,
  { intervalMs, clock }: Pick<DeliveryContext, "clock"> & { readonly intervalMs: number },
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const observation = await observe();
    if (observation !== null && !signal.aborted) await notifier.step(observation, signal);
    await clock.sleep(intervalMs, signal);
  }
}
