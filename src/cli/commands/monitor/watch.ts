// `outlast watch URL`: writes to any database once a second, and records each outage; docs/how-to/watch.md.
import { Command } from "commander";
import type { MetricSample } from "../../../core/api/metrics-text.ts";
import type { Observation } from "../../../core/notify/changes.ts";
import { problemSamples } from "../../../core/problem.ts";
import { CONTINUOUS, keepNotifying } from "../../../platform/notify/notifier.ts";
import { serveMetrics } from "../../../platform/protocols/metrics-server.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { cleanWatch, openWatch } from "../../../verify/watch/session.ts";
import { notifierOf } from "../../options/notify.ts";
import { type WatchOptions, watchRequestOf, withWatchOptions, withWatchTarget } from "../../options/watch.ts";
import { serviceManager } from "../../../platform/runtime/service-manager.ts";

async function watch(url: string | undefined, options: WatchOptions): Promise<void> {
  const manager = serviceManager();
  const signal = interruptSignal();
  const request = await watchRequestOf(url, options, (line) => printProgress(`${clock.wall()} ${line}`));
  const notifier = await notifierOf(options.notify, { name: request.name, of: "watch", timing: CONTINUOUS });
  await using stack = new AsyncDisposableStack();
  const watcher = await openWatch(request, stack, signal);
  await manager.ready();
  async function samples(): Promise<MetricSample[]> {
    const { availableMs, unavailableMs, incidents, lostWrites } = watcher.totals();
    const labels = { name: request.name };
    return [
      { name: "outlast_watch_available", labels, value: watcher.isAvailable() },
      { name: "outlast_watch_available_seconds_total", labels, value: availableMs / 1_000 },
      { name: "outlast_watch_unavailable_seconds_total", labels, value: unavailableMs / 1_000 },
      { name: "outlast_watch_incidents_total", labels, value: incidents },
      { name: "outlast_watch_lost_writes_total", labels, value: lostWrites },
      ...problemSamples("watch", [...watcher.observation().problems, ...(notifier?.problems() ?? [])]),
    ];
  }
  const ended = new AbortController();
  const running = AbortSignal.any([signal, ended.signal]);
  function observe(): Observation | null {
    const observation = watcher.observation();
    return watcher.isAvailable() === null && observation.problems.length === 0 ? null : observation;
  }
  const parts = [
    watcher.run(running),
    ...(notifier === null ? [] : [keepNotifying(notifier, observe, { intervalMs: 2_000, clock }, running)]),
    ...(options.listen === undefined
      ? []
      : [serveMetrics(request.name, options.listen, samples, running, options)]),
  ];
  for (const result of await Promise.allSettled(parts.map((part) => part.finally(() => ended.abort()))))
    if (result.status === "rejected") throw result.reason;
}

export function build(): Command {
  const clean = withWatchTarget(new Command("clean"))
    .description("End a watch: remove its data from the database, and record that it has ended")
    .action(
      async (url: string | undefined, options: WatchOptions) =>
        await cleanWatch(await watchRequestOf(url, options, printLine), interruptSignal()),
    );
  return withWatchOptions(new Command("watch").enablePositionalOptions())
    .description(
      "Write to any database once a second, and record the downtime and the lost writes of each real outage",
    )
    .action(watch)
    .addCommand(clean);
}
