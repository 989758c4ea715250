// Runs one check or readiness probe in the environment.
import { OutlastError } from "../../../core/outcome.ts";
import { formatPlural, formatShortDuration } from "../../../core/text/quantities.ts";
import type { CopyServer } from "../../../engines/backup/rehearsal-contract.ts";
import { isTruthyAnswer } from "../../../engines/backup/validation-query.ts";
import { walkDirectoryTree } from "../../../engines/files/backup/walk.ts";
import { DEFAULT_HEADERS, requestStatus, requestText } from "../../../platform/protocols/http/request.ts";
import { acceptsConnections } from "../../../platform/protocols/tcp/accepts-connections.ts";
import { whenAborted } from "../../../platform/runtime/aborted.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { signalProcess } from "../../../platform/runtime/process.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { CommandSpec, Probe } from "../spec.ts";
import { describeExit, logTail, startCommand } from "./commands.ts";
import type { ProbeResult } from "./protocol.ts";

export interface ProbeTargets {
  readonly servers: ReadonlyMap<string, CopyServer>;
  /** Where a service may listen. */
  readonly addresses: readonly string[];
  /** The log of a command. Probes that run at the same time need different ones. */
  readonly logName?: string;
}

const BODY_MAX_BYTES = 32 * 1024 * 1024;
const CONNECT_WITHIN_MS = 1_000;
/** The name of a database or service cannot begin with an underscore. */
const PROBE_LOG = "_probe";

const verdict = (hasPassed: boolean, reason: string, output = ""): ProbeResult => ({
  reason: hasPassed ? null : reason,
  output,
});

export function serverNamed(name: string, { servers }: ProbeTargets): CopyServer {
  const server = servers.get(name);
  if (server === undefined) throw new RangeError(`the database ${name} has not been started`);
  return server;
}

async function probeHttp(
  { url, statusRange, contains }: Probe & { kind: "http" },
  signal: AbortSignal,
): Promise<ProbeResult> {
  // The certificate of a rehearsed application is rarely the one that a client would trust.
  const options = { signal, headers: DEFAULT_HEADERS, agent: false, rejectUnauthorized: false };
  const { status, text } =
    contains === null
      ? { status: await requestStatus(url, options), text: "" }
      : await requestText(url, options, BODY_MAX_BYTES);
  if (status < statusRange[0] || status > statusRange[1])
    return verdict(false, `the response has HTTP status ${status}`, text);
  return verdict(contains === null || text.includes(contains), "the response lacks the expected text", text);
}

async function probeCommand(
  command: CommandSpec,
  logName: string,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const child = await startCommand(command, logName);
  await Promise.race([child.exited, whenAborted(signal)]);
  if (signal.aborted) signalProcess(-child.pid, "SIGKILL");
  const exit = await child.exited;
  return verdict(exit.code === 0, `the command ${describeExit(exit)}`, await logTail(logName));
}

async function probeFiles(directory: string, signal: AbortSignal): Promise<ProbeResult> {
  let files = 0;
  for await (const _entry of walkDirectoryTree(directory)) {
    signal.throwIfAborted();
    files += 1;
  }
  return verdict(files > 0, "the backup has no files", formatPlural(files, "file"));
}

async function attempt(probe: Probe, targets: ProbeTargets, signal: AbortSignal): Promise<ProbeResult> {
  switch (probe.kind) {
    case "sql": {
      const answer = await serverNamed(probe.server, targets).query(probe.query, signal);
      return verdict(
        isTruthyAnswer(answer),
        `the query returned ${answer === null ? "NULL or no rows" : `"${answer}"`}`,
        answer ?? "",
      );
    }
    case "http":
      return await probeHttp(probe, signal);
    case "tcp": {
      const attempts = targets.addresses.map((address) =>
        acceptsConnections(address, probe.port, CONNECT_WITHIN_MS),
      );
      return verdict((await Promise.all(attempts)).includes(true), `nothing listens on port ${probe.port}`);
    }
    case "command":
      return await probeCommand(probe.command, targets.logName ?? PROBE_LOG, signal);
    case "files":
      return await probeFiles(probe.directory, signal);
    default:
      return probe satisfies never;
  }
}

export function failureOf(cause: unknown): ProbeResult {
  if (!(cause instanceof OutlastError))
    return verdict(false, errorMessage(cause) || String((cause as NodeJS.ErrnoException).code));
  if (cause.failure.code !== "QUERY_REFUSED")
    return verdict(false, `${cause.failure.what}; ${cause.failure.next}`);
  // The server's message can quote a row.
  const serverError = (cause.failure.cause ?? cause) as { readonly code?: string };
  return verdict(
    false,
    `the query failed with error ${serverError.code ?? "unknown"}`,
    errorMessage(serverError),
  );
}

/** Never rejects. */
export const runProbe = (
  probe: Probe,
  targets: ProbeTargets,
  timeoutMs: number,
  signal: AbortSignal | null,
): Promise<ProbeResult> =>
  withTimeout(timeoutMs, signal, async (deadline) => {
    const result = await attempt(probe, targets, deadline).catch(failureOf);
    return result.reason !== null && deadline.aborted
      ? verdict(false, `there was no result within ${formatShortDuration(timeoutMs)}`, result.output)
      : result;
  });
