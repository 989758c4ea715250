// Decides from a series of probes whether the engine is broken or only overloaded. Pure.
//
// Only three conditions lead to an action, because only they cannot be caused by load:
//   hung          new connections fail, and the listener has not started a process meanwhile or is stuck in a shutdown
//   cannot store  a write fails with an error of the disk
//   damaged       the server or a database cannot be opened, because a file is missing, unreadable or corrupt
import { failing, type Problem } from "../../../core/problem.ts";
import type { DatabaseDamage, SiteCheckResult } from "../../../engines/contracts/engine.ts";
import { storageDamageProblem } from "../../../core/failover/storage-damage.ts";
import type { LostFilesProbe } from "./lost-files.ts";

export interface EngineProbe {
  readonly examination: SiteCheckResult;
  /** What the check of the databases last found. */
  readonly damage: DatabaseDamage | null;
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  /** The listener has started a process during the probe, or that is unknown. */
  readonly hasListenerForked: boolean;
  /** The agent's own open connection got a response. A server that is starting has no such connection. */
  readonly hasWorkingSession: boolean;
}

export interface EngineOutage {
  readonly kind: "hung" | "cannot-store" | "damaged";
  readonly cause: string;
  /** Some of the damaged databases, which a successor must be able to open. */
  readonly databases: readonly string[];
  /** The clients of other databases can still work. */
  readonly isPartial: boolean;
  /** The symptom is an earlier result that the latest attempts have not repeated, as under load. */
  readonly isDoubtful: boolean;
  readonly sinceMs: number;
  readonly durationMs: number;
  readonly probeCount: number;
}

function serverSymptomOf({
  examination,
  hasListenerForked,
  hasWorkingSession,
}: EngineProbe): Pick<EngineOutage, "kind" | "cause"> | null {
  if (examination.kind === "silent" && !hasListenerForked)
    return { kind: "hung", cause: "the server does not answer new connections" };
  if (examination.kind === "closed" && hasWorkingSession)
    return { kind: "hung", cause: `the server refuses new connections: ${examination.cause}` };
  if (examination.kind === "examined" && examination.writeError !== null)
    return { kind: "cannot-store", cause: `the server cannot store a write: ${examination.writeError}` };
  if (examination.kind === "damaged")
    return { kind: "damaged", cause: `the server cannot open its files: ${examination.cause}` };
  return null;
}

/** A standby opens this many within the time limit of one check. */
const NAMED_DATABASES_MAX = 8;

function symptomOf(probe: EngineProbe): Omit<EngineOutage, "sinceMs" | "durationMs" | "probeCount"> | null {
  const { damage } = probe;
  const databases = damage?.databases.slice(0, NAMED_DATABASES_MAX) ?? [];
  const symptom = serverSymptomOf(probe);
  if (symptom !== null) return { ...symptom, databases, isPartial: false, isDoubtful: false };
  if (damage === null) return null;
  return {
    kind: "damaged",
    cause: damage.cause,
    databases,
    isPartial: true,
    isDoubtful: !damage.isConfirmed,
  };
}

/** Returns the outage that this probe begins or continues, or null if there is none. */
export function nextOutage(previous: EngineOutage | null, probe: EngineProbe): EngineOutage | null {
  const symptom = symptomOf(probe);
  if (symptom === null) return null;
  const continuedOutage = previous?.kind === symptom.kind ? previous : null;
  const sinceMs = continuedOutage?.sinceMs ?? probe.startedAtMs;
  return {
    ...symptom,
    sinceMs,
    durationMs: probe.endedAtMs - sinceMs,
    probeCount: (continuedOutage?.probeCount ?? 0) + 1,
  };
}

/** One probe proves nothing: the agent itself may have been stopped during it. */
export const isOutageConfirmed = (outage: EngineOutage | null): outage is EngineOutage =>
  outage !== null && outage.probeCount >= 2;

const ACT_AFTER_MS = 5_000;

/** `silenceMs` is how long the plan tolerates a silent primary. */
export const isOutageActionDue = (outage: EngineOutage | null, silenceMs: number): outage is EngineOutage =>
  isOutageConfirmed(outage) && !outage.isDoubtful && outage.durationMs >= Math.max(ACT_AFTER_MS, silenceMs);

export function filesFoundBy({ examination, damage }: EngineProbe): LostFilesProbe["files"] {
  if (examination.kind === "damaged" && examination.hasLostFiles) return { databaseIds: null };
  if (damage !== null && damage.lostIds.length > 0) return { databaseIds: damage.lostIds };
  return examination.kind === "examined" && damage === null ? "sound" : "unknown";
}

/** Returns null if the probe was inconclusive. The check of the databases reports a partial outage. */
export function probeProblems(
  { examination }: EngineProbe,
  outage: EngineOutage | null,
  pid: number,
): readonly Problem[] | null {
  const problems = examination.kind === "examined" ? examination.problems : [];
  if (outage?.kind === "hung")
    return [
      failing(
        "SERVER_HUNG",
        outage.cause,
        `kill process ${pid} with 'kill -KILL ${pid}'; the agent then restarts the server`,
      ),
    ];
  if (outage?.kind === "cannot-store")
    return [failing("CANNOT_STORE", outage.cause, "free disk space, or repair the disk"), ...problems];
  if (examination.kind === "damaged")
    return [storageDamageProblem({ ...examination, cause: outage?.cause ?? examination.cause })];
  if (examination.kind === "examined") return problems;
  if (examination.kind === "closed") return null;
  return [
    failing(
      "SERVER_TOO_SLOW",
      "the server takes more than 3 s to answer a new connection",
      "reduce the load, or end the session that locks a system catalog (see pg_locks)",
    ),
  ];
}
