// `outlast volume`: replicates a block device between two sites, for any application.
import { Command, InvalidArgumentError } from "commander";
import { orThrow } from "../../../core/outcome.ts";
import { problemsExitCode, withJsonProblems } from "../../../core/problem.ts";
import { parseSize } from "../../../core/text/units.ts";
import { serveMetrics } from "../../../platform/protocols/metrics-server.ts";
import { whenAborted } from "../../../platform/runtime/aborted.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { logStarted, startLog } from "../../../platform/runtime/log.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { type ExporterTask, startExporter } from "../../../storage/volumes/claims/exporter.ts";
import { startVolumeHost } from "../../../storage/volumes/member/host.ts";
import type { VolumeHostTask } from "../../../storage/volumes/member/host-task.ts";
import { defaultCacheDirectory } from "../../../platform/runtime/directories.ts";
import {
  callVolumeServer,
  readVolumeSamples,
  readVolumeStatus,
  type MountReplicaOptions,
  mountStandaloneReplica,
} from "../../../storage/volumes/standalone/control.ts";
import { serveStandaloneReplica } from "../../../storage/volumes/standalone/serve.ts";
import { formatVolumeStatus } from "../../../storage/volumes/standalone/status.ts";
import { numberBetween, parseHostAndPort } from "../../options/parsers.ts";
import { allowAnonymousOption } from "../../options/shared.ts";
import { addSnapshotCommands } from "./volume-snapshots.ts";
import { addDrbdCommands } from "./volume-drbd.ts";

function size(text: string): number {
  const bytes = parseSize(text);
  if (bytes !== null) return bytes;
  throw new InvalidArgumentError("expected a size: 500MiB, 20GiB, 1TiB");
}

/** The process that an agent starts if its plan has a volume. */
async function host({ task: text }: { readonly task: string }): Promise<void> {
  const signal = interruptSignal();
  const task = JSON.parse(text) as VolumeHostTask;
  const log = startLog("volume", task.name);
  const logEvent = (event: string) => log.info(event);
  await using volumeHost = await startVolumeHost(task, {
    cacheDirectory: defaultCacheDirectory(),
    clock,
    signal,
    log: logEvent,
  });
  logStarted(log);
  const reason = await Promise.race([
    volumeHost.exitReason,
    whenAborted(signal).then(() => String(signal.reason)),
  ]);
  log.emit({ event: "stopping", because: reason });
}

interface StatusOptions {
  readonly folder: string;
  readonly json?: boolean;
  readonly listen?: string;
  readonly allowAnonymous?: boolean;
}

async function showStatus({ folder: directory, json, listen, allowAnonymous }: StatusOptions): Promise<void> {
  const signal = interruptSignal();
  if (listen !== undefined)
    return await serveMetrics(directory, listen, () => readVolumeSamples(directory, signal), signal, {
      allowAnonymous,
    });
  const status = await readVolumeStatus(directory, signal);
  process.stdout.write(
    json === true ? `${JSON.stringify(withJsonProblems(status))}\n` : formatVolumeStatus(status),
  );
  process.exitCode = problemsExitCode(status.problems);
}

export function build(): Command {
  const volume = new Command("volume").description(
    "Replicate a volume between two sites, synchronously or with snapshots",
  );
  const subcommand = (name: string, summary: string) =>
    volume
      .command(name)
      .description(summary)
      .requiredOption("--folder <directory>", "directory that holds this site's replica");
  subcommand("serve", "Serve this site's replica until SIGTERM; it is a secondary until it is promoted")
    .requiredOption("--name <name>", "volume name, the same at both sites")
    .requiredOption("--size <size>", "volume size, the same at both sites, such as 20GiB", size)
    .requiredOption("--listen <host:port>", "address to listen on for the peer", parseHostAndPort)
    .requiredOption("--peer <host:port>", "address of the other site", parseHostAndPort)
    .option(
      "--secret <file>",
      "file with a secret that both sites share; required unless listening on loopback",
    )
    .option(
      "--peer-timeout <seconds>",
      "disconnect if the peer is silent for this long",
      numberBetween(0.2, 60),
      2,
    )
    .action(serveStandaloneReplica);
  subcommand("promote", "Make this replica the primary; the peer follows it and rejects earlier primaries")
    .requiredOption(
      "--epoch <n>",
      "the new epoch, greater than all earlier ones",
      numberBetween(1, Number.MAX_SAFE_INTEGER),
    )
    .option("--new", "initialise a new, empty volume")
    .action(async (options: { readonly folder: string; readonly epoch: number; readonly new?: boolean }) => {
      orThrow(
        await callVolumeServer(options.folder, "lead", { epoch: options.epoch, isNew: options.new === true }),
      );
    });
  subcommand("demote", "Make this replica a secondary, which accepts no writes").action(
    async ({ folder: directory }: { readonly folder: string }) => {
      await callVolumeServer(directory, "follow", {});
    },
  );
  subcommand(
    "go-alone",
    "Acknowledge flushes without the peer until it is in sync again; until then, a failure of this site loses those writes",
  ).action(async ({ folder: directory }: { readonly folder: string }) => {
    orThrow(await callVolumeServer(directory, "goAlone", {}));
  });
  subcommand("attach", "Mount the primary replica until this command exits (needs root)")
    .requiredOption("--at <directory>", "mount point")
    .option("--format", "create a file system first, erasing all data on the volume")
    .action((options: MountReplicaOptions) => mountStandaloneReplica(options, printLine, interruptSignal()));
  subcommand(
    "status",
    "Show this replica's role, synchronisation state and problems (exit code 1 if it is not healthy)",
  )
    .option("--json", "print JSON")
    .option("--listen <address:port>", "serve the problems as Prometheus metrics at /metrics")
    .addOption(allowAnonymousOption())
    .action(showStatus);
  volume
    .command("host", { hidden: true })
    .description("Run a site's volume on behalf of its agent")
    .requiredOption("--task <json>", "the task that the agent assigns, as JSON")
    .action(host);
  volume
    .command("export", { hidden: true })
    .description("Offer the primary's volume to the pods of its Kubernetes node")
    .requiredOption("--task <json>", "the task that the agent assigns, as JSON")
    .requiredOption("--epoch <n>", "the epoch in which the volume was mounted", Number)
    .action(async ({ task, epoch }: { readonly task: string; readonly epoch: number }) => {
      const signal = interruptSignal();
      await using _exporter = await startExporter(JSON.parse(task) as ExporterTask, epoch);
      await whenAborted(signal);
    });
  addSnapshotCommands(volume);
  addDrbdCommands(volume);
  return volume;
}
