// Opens the notifier of a command with --notify.
import { join } from "node:path";
import type { NotifyTiming } from "../../core/notify/changes.ts";
import { loadNotifySpec } from "../../plan/load-notify.ts";
import { type Notifier, openNotifier } from "../../platform/notify/notifier.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { stateDirectory } from "../../platform/runtime/directories.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { digestOf } from "../../storage/proof/encoding.ts";
import type { NotifySpec } from "../../core/notify/message.ts";

interface NotifierIdentity {
  /** Begins each message's title. */
  readonly name: string;
  /** Tells it from other notifiers of that name. */
  readonly of: string;
  readonly timing: NotifyTiming;
}

/** `setting` is the path of a file, or the setting itself. */
export function notifierOf(setting: string | NotifySpec, identity: NotifierIdentity): Promise<Notifier>;
export function notifierOf(
  setting: string | NotifySpec | undefined,
  identity: NotifierIdentity,
): Promise<Notifier | null>;
export async function notifierOf(
  setting: string | NotifySpec | undefined,
  { name, of, timing }: NotifierIdentity,
): Promise<Notifier | null> {
  if (setting === undefined) return null;
  const spec = typeof setting === "string" ? await loadNotifySpec(setting) : setting;
  const stateFile = join(stateDirectory(), "notifications", `${digestOf([name, of]).slice(-16)}.json`);
  return await openNotifier({
    spec,
    name,
    stateFile,
    timing,
    clock,
    warn: (line) => printProgress(`warning: ${line}`),
  });
}
