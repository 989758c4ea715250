// Reads evidence directories. Listing reports corrupt content as unreadable instead of throwing. A drill that is marked
// "running" after its writer has exited is reported as aborted.
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import type { DrillResult, TimelineEvent } from "../../core/results/drill-result.ts";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { readText } from "../../platform/runtime/files/files.ts";
import { isProcessRunning } from "../../platform/runtime/process-identity.ts";
import { EVIDENCE_FILES } from "./write-evidence.ts";
import { parseDrillResult } from "./result-schema.ts";
import { parseTimeline } from "./timeline.ts";

export type EvidenceEntry =
  | { readonly kind: "drill"; readonly id: string; readonly directory: string; readonly result: DrillResult }
  | {
      readonly kind: "unreadable";
      readonly id: string;
      readonly directory: string;
      readonly because: string;
    };

export interface LoadedEvidence {
  readonly id: string;
  readonly directory: string;
  readonly result: DrillResult;
  readonly planText: string | null;
  /** All events of events.jsonl, or the result's key events if that file is missing. */
  readonly events: readonly TimelineEvent[];
  readonly brokenEventLines: number;
  readonly historyPath: string | null;
}

const writerIdentitySchema = z.object({ pid: z.number(), startTicks: z.string(), boot: z.string() });

async function writerIsRunning(directory: string): Promise<{ isRunning: boolean; because: string }> {
  const text = await readText(join(directory, EVIDENCE_FILES.writer));
  if (text === null) return { isRunning: false, because: "the drill process is no longer running" };
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    return { isRunning: false, because: `${EVIDENCE_FILES.writer} is not valid JSON` };
  }
  const parsed = writerIdentitySchema.safeParse(value);
  if (!parsed.success)
    return { isRunning: false, because: `${EVIDENCE_FILES.writer} does not identify the drill process` };
  if (isProcessRunning(parsed.data)) return { isRunning: true, because: "" };
  return {
    isRunning: false,
    because: `the drill process (PID ${parsed.data.pid}) exited before the drill finished`,
  };
}

async function readEvidenceEntry(root: string, id: string): Promise<EvidenceEntry> {
  const directory = join(root, id);
  try {
    const text = await readText(join(directory, EVIDENCE_FILES.result));
    if (text === null)
      return { kind: "unreadable", id, directory, because: `${EVIDENCE_FILES.result} is missing` };
    const parsed = parseDrillResult(text);
    if (parsed.kind === "unreadable") return { kind: "unreadable", id, directory, because: parsed.because };
    const { result } = parsed;
    if (result.status.phase !== "running") return { kind: "drill", id, directory, result };
    const { isRunning, because } = await writerIsRunning(directory);
    if (isRunning) return { kind: "drill", id, directory, result };
    const reread = parseDrillResult((await readText(join(directory, EVIDENCE_FILES.result))) ?? "");
    if (reread.kind === "result" && reread.result.status.phase !== "running")
      return { kind: "drill", id, directory, result: reread.result }; // it finished between the two reads
    const status = {
      ...result.status,
      phase: "aborted" as const,
      reasons: [...result.status.reasons, because],
    };
    return { kind: "drill", id, directory, result: { ...result, status } };
  } catch (cause) {
    const message = errorMessage(cause);
    return { kind: "unreadable", id, directory, because: message };
  }
}

/** Lists drills newest first, and unreadable directories last. A missing root yields an empty list. */
export async function listEvidence(root: string): Promise<readonly EvidenceEntry[]> {
  let entries: string[];
  try {
    const dirents = await readdir(root, { withFileTypes: true });
    entries = dirents.filter((entry) => entry.isDirectory()).map(({ name }) => name);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw new OutlastError({
      code: "EVIDENCE_NOT_READ",
      definite: true,
      what: `could not read the evidence directory: ${errorMessage(cause)}`,
      where: root,
      next: "check the directory's permissions, or choose another with --evidence DIR",
      cause,
    });
  }
  const evidenceEntries: EvidenceEntry[] = [];
  for (const id of entries.filter((name) => !name.startsWith(".")))
    evidenceEntries.push(await readEvidenceEntry(root, id));
  const startOf = (one: EvidenceEntry) => (one.kind === "drill" ? one.result.metadata.start : "");
  return evidenceEntries.sort((a, b) => startOf(b).localeCompare(startOf(a)) || a.id.localeCompare(b.id));
}

async function pathIfExists(path: string): Promise<string | null> {
  try {
    return (await stat(path)).isFile() ? path : null;
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw cause;
  }
}

/** An unreadable directory counts as existing, so that `readEvidenceEntry` can report the reason. */
async function directoryExists(directory: string): Promise<boolean> {
  try {
    await readdir(directory);
    return true;
  } catch (cause) {
    return !["ENOENT", "ENOTDIR"].includes((cause as NodeJS.ErrnoException).code ?? "");
  }
}

const LIST_HINT = "list the recorded drills with 'outlast drill list'";

/** Throws EVIDENCE_NOT_FOUND (exit 2) or EVIDENCE_UNREADABLE (exit 3). */
export async function loadEvidence(root: string, id: string): Promise<LoadedEvidence> {
  const directory = join(root, id);
  const exists = /^[A-Za-z0-9][A-Za-z0-9._-]*$/.test(id) && (await directoryExists(directory));
  if (!exists) throw definiteError("EVIDENCE_NOT_FOUND", 2, `drill ${id} not found`, root, LIST_HINT);
  const entry = await readEvidenceEntry(root, id);
  if (entry.kind === "unreadable")
    throw definiteError(
      "EVIDENCE_UNREADABLE",
      3,
      `could not read the evidence of drill ${id}: ${entry.because}`,
      directory,
      "the other files in the directory may still be usable; run the drill again to get a result",
    );
  const text = await readText(join(directory, EVIDENCE_FILES.events));
  const timeline = text === null ? null : parseTimeline(text);
  return {
    id,
    directory,
    result: entry.result,
    planText: await readText(join(directory, EVIDENCE_FILES.plan)),
    events: timeline?.events ?? entry.result.status.events,
    brokenEventLines: timeline?.brokenLines ?? 0,
    historyPath:
      (await pathIfExists(join(directory, EVIDENCE_FILES.historyGzip))) ??
      (await pathIfExists(join(directory, EVIDENCE_FILES.history))),
  };
}
