// `outlast notify`: sends a test message; docs/how-to/notify.md.
import { hostname } from "node:os";
import { Command } from "commander";
import { notification } from "../../../core/notify/message.ts";
import { definiteError } from "../../../core/outcome.ts";
import { loadNotifySpec } from "../../../plan/load-notify.ts";
import { channelsOf, deliver, sendHeartbeat } from "../../../platform/notify/channels.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { newId } from "../../../platform/runtime/random.ts";

async function sendTest({ file }: { readonly file: string }): Promise<void> {
  const context = { spec: await loadNotifySpec(file), clock, warn: printProgress };
  const [signal, id, at] = [interruptSignal(), newId(), clock.wall()];
  const event = { id, at, what: "test message", cost: "none", remedy: "none is needed" };
  const message = notification({
    id,
    at,
    name: hostname(),
    isHealthy: null,
    cost: "nothing was checked",
    events: [event],
    began: [],
    ended: [],
  });
  const results = await Promise.all([
    ...channelsOf(context.spec).map(
      async (channel) => [channel, await deliver(context, channel, message, signal)] as const,
    ),
    ...(context.spec.heartbeatFile === undefined
      ? []
      : [sendHeartbeat(context, signal).then((failure) => ["heartbeat", failure] as const)]),
  ]);
  for (const [channel, failure] of results) if (failure === null) printLine(`${channel}: delivered`);
  const failures = results.flatMap(([channel, failure]) =>
    failure === null ? [] : `${channel}: ${failure}`,
  );
  if (failures.length > 0)
    throw definiteError(
      "NOTIFY_FAILED",
      1,
      failures.join("; "),
      file,
      "correct the setting or its receiver, and run the command again",
    );
}

export function build(): Command {
  return new Command("notify")
    .description("Send a test message to each receiver of a notify setting, and call its heartbeat URL")
    .requiredOption("-f, --file <file>", "plan, rehearsal file, or file with only a notify setting")
    .action(sendTest);
}
