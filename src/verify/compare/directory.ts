// Keeps a comparison's drills in one directory, so that it can be resumed.
//
//    comparison.json   the plan's digest, the settings, and the ID of each finished drill; replaced after every drill
//    evidence/ID/      the ordinary evidence of each drill
//    result.json, report.html   derived from the above, and never read
import { join } from "node:path";
import * as z from "zod";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import { API_VERSION, type DrillResult } from "../../core/results/drill-result.ts";
import { canonicalJson } from "../../core/text/canonical-json.ts";
import { tryFileLock } from "../../platform/runtime/files/file-lock.ts";
import { listDirectory, readText, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import { listEvidence } from "../evidence/load-evidence.ts";
import { prepareEvidenceRoot } from "../evidence/prepare-root.ts";
import type { DrillSettings } from "./settings.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";

export const COMPARISON_FILES = {
  record: "comparison.json",
  evidence: "evidence",
  result: "result.json",
  report: "report.html",
} as const;

const recordSchema = z.object({
  apiVersion: z.literal(API_VERSION),
  kind: z.literal("ComparisonRecord"),
  planName: z.string(),
  planDigest: z.string(),
  outlast: z.string(),
  settings: z.looseObject({ quick: z.boolean(), seed: z.number() }),
  drills: z.record(z.string(), z.string()),
});
type ComparisonRecord = z.infer<typeof recordSchema>;

export interface ComparisonIdentity {
  readonly planName: string;
  readonly planDigest: string;
  /** Outlast's version, which determines the variants' plans. */
  readonly outlast: string;
  /** Receives the directory's seed, or null if the directory is new. */
  readonly settings: (storedSeed: number | null) => DrillSettings;
}

export interface ComparisonDirectory extends AsyncDisposable {
  readonly evidenceRoot: string;
  readonly settings: DrillSettings;
  /** The finished drills whose evidence is still readable, by key. */
  readonly finished: ReadonlyMap<string, DrillResult>;
  record(key: string, drill: string): Promise<void>;
  write(file: "result" | "report", text: string): Promise<void>;
}

const refusal = (
  path: string,
  what: string,
  next = "choose another directory with --directory",
): OutlastError => definiteError("COMPARISON_DIRECTORY_REFUSED", 2, what, path, next);

async function readRecord(path: string): Promise<ComparisonRecord | null> {
  const text = await readText(join(path, COMPARISON_FILES.record));
  if (text === null) {
    if ((await listDirectory(path)).length === 0) return null;
    throw refusal(path, "the directory is not empty and holds no comparison");
  }
  const { data } = recordSchema.safeParse(parseJsonOrNull(text));
  if (data !== undefined) return data;
  throw refusal(path, `${COMPARISON_FILES.record} is damaged, or was written by a newer version`);
}

/** Returns null if the stored drills can be reused. Pure. */
function mismatchOf(stored: ComparisonRecord, requested: ComparisonRecord): string | null {
  if (stored.planName !== requested.planName) return `of another plan, ${stored.planName}`;
  if (stored.planDigest !== requested.planDigest)
    return `of ${stored.planName} from before the plan was changed`;
  if (stored.outlast !== requested.outlast) return `made with Outlast ${stored.outlast}`;
  const { quick, seed } = stored.settings;
  if (quick !== requested.settings.quick) return `made ${quick ? "with" : "without"} --quick`;
  if (seed !== requested.settings.seed) return `made with --seed ${seed}`;
  return canonicalJson(stored.settings) === canonicalJson(requested.settings)
    ? null
    : "made with another load";
}

async function writeInto(path: string, name: string, text: string): Promise<void> {
  await writeFileAtomic(join(path, name), text).catch((cause: Error) => {
    const what = `could not write ${name}: ${cause.message}`;
    const next = "free disk space or fix the directory's permissions, then run the same command to resume";
    throw new OutlastError({ code: "EVIDENCE_NOT_WRITTEN", definite: true, what, where: path, next, cause });
  });
}

/** Creates or resumes the directory, and locks it. Throws COMPARISON_DIRECTORY_REFUSED (exit 2) without changing it. */
export async function openComparisonDirectory(
  path: string,
  identity: ComparisonIdentity,
): Promise<ComparisonDirectory> {
  await prepareEvidenceRoot(path, "--directory DIR");
  await using resources = new AsyncDisposableStack();
  if (resources.use(await tryFileLock(path, "r")) === null)
    throw refusal(path, "another 'outlast compare' is using the directory", "wait until it has finished");
  const stored = await readRecord(path);
  const settings = identity.settings(stored?.settings.seed ?? null);
  const record: ComparisonRecord = {
    apiVersion: API_VERSION,
    kind: "ComparisonRecord",
    ...identity,
    settings: { ...settings },
    drills: stored?.drills ?? {},
  };
  const mismatch = stored === null ? null : mismatchOf(stored, record);
  if (mismatch !== null)
    throw refusal(
      path,
      `the directory holds a comparison ${mismatch}`,
      "choose another directory with --directory, or remove this one to start again",
    );
  const evidenceRoot = join(path, COMPARISON_FILES.evidence);
  const evidence = await listEvidence(evidenceRoot);
  const finished = new Map<string, DrillResult>();
  for (const [key, id] of Object.entries(record.drills)) {
    const entry = evidence.find((each) => each.id === id);
    // Repeating the drill without being asked could replace a failure with a pass.
    if (entry?.kind === "unreadable")
      throw refusal(
        path,
        `the evidence of drill ${id} is damaged: ${entry.because}`,
        `restore its files, or remove ${entry.directory} to repeat the drill`,
      );
    if (entry?.result.status.phase === "complete") finished.set(key, entry.result);
  }
  const save = () => writeInto(path, COMPARISON_FILES.record, `${JSON.stringify(record, null, 2)}\n`);
  await save();
  const lock = resources.move();
  return {
    evidenceRoot,
    settings,
    finished,
    record(key, drill) {
      record.drills[key] = drill;
      return save();
    },
    write: (file, text) => writeInto(path, COMPARISON_FILES[file], text),
    [Symbol.asyncDispose]: () => lock.disposeAsync(),
  };
}
