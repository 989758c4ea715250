// `outlast watch URL`: writes to any database once a second, and records each outage; docs/how-to/watch.md.
import { Command, Option } from "commander";
import type { MetricSample } from "../../../core/api/metrics-text.ts";
import type { Observation } from "../../../core/notify/changes.ts";
import { usageError } from "../../../core/outcome.ts";
import { problemSamples } from "../../../core/problem.ts";
import { CONTINUOUS, keepNotifying } from "../../../platform/notify/notifier.ts";
import { serveMetrics } from "../../../platform/protocols/metrics-server.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { type DrillObjectives, NO_OBJECTIVES } from "../../../verify/sites/contract.ts";
import { cleanWatch, openWatch, type WatchRequest } from "../../../verify/watch/session.ts";
import { parseRecordsLocation } from "../../../storage/proof/location.ts";
import { notifierOf, notifyOption } from "../../options/notify.ts";
import { parseObjectives } from "../../options/objective.ts";
import { recordsOptions } from "../../options/records.ts";
import { allowAnonymousOption, deadlineOption } from "../../options/shared.ts";

interface Options {
  readonly name?: string;
  readonly records?: string;
  readonly credentialsFile?: string;
  readonly application?: string;
  readonly objective?: DrillObjectives;
  readonly deadline?: number;
  readonly notify?: string;
  readonly listen?: string;
  readonly allowAnonymous?: boolean;
}

function requestOf(url: string, options: Options, log: WatchRequest["log"]): WatchRequest {
  const {
    name,
    records,
    credentialsFile,
    objective: objectives = NO_OBJECTIVES,
    deadline: deadlineMs = 0,
  } = options;
  if (name === undefined || records === undefined)
    throw usageError(
      "a watch needs a name, and a location for its records",
      "outlast watch",
      "add --name and --records, as in --name shop --records /mnt/records",
    );
  if (objectives.poolRecoveryTimeMs !== undefined || objectives.consistency !== null)
    throw usageError(
      "a watcher measures only the RTO and the loss",
      "--objective",
      "remove 'pools' and 'consistent', or use 'outlast measure'",
    );
  return {
    url,
    name,
    location: parseRecordsLocation(records, credentialsFile),
    applicationFile: options.application,
    objectives,
    deadlineMs,
    log,
  };
}

async function watch(url: string, options: Options): Promise<void> {
  const signal = interruptSignal();
  const request = requestOf(url, options, (line) => printProgress(`${clock.wall()} ${line}`));
  const notifier = await notifierOf(options.notify, { name: request.name, of: "watch", timing: CONTINUOUS });
  await using stack = new AsyncDisposableStack();
  const watcher = await openWatch(request, stack, signal);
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

function withTargetOptions(command: Command): Command {
  for (const option of recordsOptions("the watch")) command.addOption(option);
  return command
    .argument("<url>", "connection string, as for 'outlast measure'")
    .option(
      "--application <file>",
      "for an http:// target: YAML file that describes how to write, list and remove ids",
    );
}

export function build(): Command {
  const clean = withTargetOptions(new Command("clean"))
    .description("End a watch: remove its data from the database, and record that it has ended")
    .action((url: string, options: Options) =>
      cleanWatch(requestOf(url, options, printLine), interruptSignal()),
    );
  return withTargetOptions(new Command("watch").enablePositionalOptions())
    .description(
      "Write to any database once a second, and record the downtime and the lost writes of each real outage",
    )
    .addOption(
      new Option(
        "--objective <text>",
        "objectives by which each incident is judged, such as 'rto 30s, rpo 0'",
      ).argParser(parseObjectives),
    )
    .addOption(deadlineOption())
    .addOption(notifyOption())
    .option("--listen <address:port>", "serve Prometheus metrics at /metrics")
    .addOption(allowAnonymousOption())
    .action(watch)
    .addCommand(clean);
}
