// Runs a drill's own processes on lab hosts: its clients, its read-back and the simulated operator's commands.
import { readFile } from "node:fs/promises";
import { OutlastError } from "../../../core/outcome.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import { LAB_DIRECTORY } from "../../lab/disks/disks.ts";
import { parseErrorReport } from "../../lab/start-lab.ts";
import { logNameOf } from "../../lab/supervisor/host.ts";
import { LAB_LOGS_DIRECTORY } from "../../lab/supervisor/supervisor.ts";
import type { LabDrillContext } from "./request.ts";

const QUOTED_CHARACTERS_MAX = 1_000;
export const NO_SUMMARY = "it exited without writing its summary";

export interface ProcessName {
  readonly host: string;
  /** Must be unique on the host, over all drills that a lab runs. */
  readonly name: string;
}

export interface DrillProcess extends ProcessName {
  stop(): Promise<unknown>;
  /** Waits for the exit, and throws after `withinMs`. */
  exited(withinMs: number): Promise<{ readonly code: number | null; readonly signal: string | null }>;
  /** Unless the exit code is one of `codes` (default: 0), throws the error that the process printed, or LOAD_FAILED. */
  succeeded(withinMs: number, codes?: readonly number[]): Promise<void>;
  /** Like `succeeded`, and returns the summary of this kind that a client process prints last. */
  summary<Summary>(kind: string, withinMs: number, codes?: readonly number[]): Promise<Summary>;
  /** Reads the standard output ("jsonl") or the standard error ("log"). */
  output(extension: "jsonl" | "log"): Promise<string>;
}

export async function startDrillProcess(
  { host, name }: ProcessName,
  argv: readonly string[],
  { lab, signal }: Pick<LabDrillContext, "lab" | "signal">,
): Promise<DrillProcess> {
  await lab.call("startProcess", { host, spec: { name, restart: false, argv } });
  const exitedBefore = (timeout: AbortSignal) =>
    lab.call("ended", { host, name }, AbortSignal.any([signal, timeout]));
  const started: DrillProcess = {
    host,
    name,
    stop: () => lab.call("stopProcess", { host, name }),
    exited: (withinMs) => exitedBefore(AbortSignal.timeout(withinMs)),
    async succeeded(withinMs, codes = [0]) {
      const timeout = AbortSignal.timeout(withinMs);
      const ended = await exitedBefore(timeout).catch((cause: unknown) => {
        throwIfInterrupted(signal);
        throw timeout.aborted
          ? loadFailedError(started, `it did not finish within ${withinMs / 1_000} s`)
          : cause;
      });
      if (codes.includes(ended.code ?? -1)) return;
      const stderr = (await started.output("log")).trim();
      const reported = parseErrorReport(stderr);
      if (reported !== null) throw new OutlastError(reported, ended.code === 2 ? 2 : 3);
      const quote = stderr === "" ? "" : `: ${stderr.slice(-QUOTED_CHARACTERS_MAX)}`;
      throw loadFailedError(started, `it exited with ${ended.code ?? ended.signal}${quote}`);
    },
    async summary<Summary>(kind: string, withinMs: number, codes?: readonly number[]) {
      await started.succeeded(withinMs, codes);
      const line = findLoadSummary(await started.output("jsonl"), kind);
      if (line === undefined) throw loadFailedError(started, NO_SUMMARY);
      return JSON.parse(line) as Summary;
    },
    output: (extension) =>
      readFile(lab.pathOf(`${LAB_LOGS_DIRECTORY}/${logNameOf(host, name)}.${extension}`), "utf8"),
  };
  return started;
}

export interface LoadProcess extends DrillProcess {
  readonly region: string;
  /** A path inside the lab. */
  readonly historyFile: string;
}

/** Starts a client process, which records its own history. */
export async function startLoadProcess(
  { host, name, region }: ProcessName & { readonly region: string },
  argvOf: (historyFile: string) => readonly string[],
  context: Pick<LabDrillContext, "lab" | "signal">,
): Promise<LoadProcess> {
  const historyFile = `${LAB_DIRECTORY}/${logNameOf(host, name)}.history.jsonl`;
  return { ...(await startDrillProcess({ host, name }, argvOf(historyFile), context)), region, historyFile };
}

/** Returns the last line of this kind in a client process's output. */
export const findLoadSummary = (output: string, kind: string): string | undefined =>
  output.split("\n").findLast((line) => line.startsWith(`{"load":"${kind}"`));

export const loadFailedError = ({ host, name }: ProcessName, reason: string): OutlastError =>
  new OutlastError({
    code: "LOAD_FAILED",
    definite: false,
    what: `the results of load generator ${name} in ${host} are not reliable: ${reason}`,
    where: `${host}, ${name}`,
    next: "this run has no result; check the log of that process in the evidence directory",
  });
