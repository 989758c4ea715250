// Defines --notify, and opens the notifier of a command.
import { join } from "node:path";
import { Option } from "commander";
import type { NotifyTiming } from "../../core/notify/changes.ts";
import { loadNotifySpec } from "../../plan/load-notify.ts";
import { type Notifier, openNotifier } from "../../platform/notify/notifier.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { stateDirectory } from "../../platform/runtime/directories.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { digestOf } from "../../storage/proof/encoding.ts";

export const notifyOption = (): Option =>
  new Option("--notify <file>", "send notifications as this file's 'notify' setting says");

interface NotifierIdentity {
  /** Begins each message's title. */
  readonly name: string;
  /** Tells it from other notifiers of that name. */
  readonly of: string;
  readonly timing: NotifyTiming;
}

export async function notifierOf(
  file: string | undefined,
  { name, of, timing }: NotifierIdentity,
): Promise<Notifier | null> {
  if (file === undefined) return null;
  const spec = await loadNotifySpec(file);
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
