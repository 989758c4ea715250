// The loop in which every agent drives persisted steps, of workflows and of routine operations alike. The store's record
// names the current step, so an agent can resume at any point. It performs its own site's steps, and takes over from a
// site that stays silent. Both end in a compare-and-swap of the record, which only one agent wins.
import type { Clock } from "../../../platform/runtime/clock.ts";

/** `perform` and `takeOver` resolve to true if the next step should follow without a pause. */
export interface CurrentStep {
  /** The site that is responsible for the step. */
  readonly site: string;
  /** The time of silence starts again when this changes. */
  readonly silenceKey: string | number;
  /** Probes the responsible site's agent. */
  isAlive(): Promise<boolean>;
  perform(): Promise<boolean | void>;
  takeOver(): Promise<boolean | void>;
}

export interface StepSource {
  /** "idle" means that nothing runs, and "wait" that this agent has no step to perform or to watch. */
  current(): CurrentStep | "idle" | "wait" | Promise<CurrentStep | "idle" | "wait">;
  pause(isIdle: boolean): Promise<void>;
  readonly probeEveryMs: number;
  /** How long a site must be silent before its step is taken over. This allows for a restart of its agent. */
  readonly silentMs: number;
  /** The time of silence also starts again if the last probe is older than this. */
  readonly probeAgeMaxMs?: number;
}

export async function driveSteps(
  { site, clock, signal }: { readonly site: string; readonly clock: Clock; readonly signal: AbortSignal },
  { current, pause, probeEveryMs, silentMs, probeAgeMaxMs = Number.POSITIVE_INFINITY }: StepSource,
): Promise<void> {
  let silence: { readonly key: string | number; sinceMs: number; probedAtMs: number } | null = null;

  async function isSilent(step: CurrentStep): Promise<boolean> {
    const nowMs = clock.nowMs();
    if (silence?.key !== step.silenceKey || nowMs - silence.probedAtMs > probeAgeMaxMs)
      silence = { key: step.silenceKey, sinceMs: nowMs, probedAtMs: nowMs };
    if (nowMs - silence.probedAtMs <= probeEveryMs) return false;
    silence.probedAtMs = nowMs;
    if (await step.isAlive()) silence.sinceMs = nowMs;
    return nowMs - silence.sinceMs > silentMs;
  }

  while (!signal.aborted) {
    // A step that was chosen from the local view begins before that view can change.
    const found = current();
    const step = found instanceof Promise ? await found : found;
    const hasAdvanced =
      typeof step === "object" &&
      (step.site === site ? await step.perform() : (await isSilent(step)) && (await step.takeOver()));
    if (hasAdvanced !== true) await pause(step === "idle");
  }
}
