// Builds the proof record of a measurement of the user's own system. Pure.
import type { ProofRecord } from "../../core/api/proof-record.ts";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { digestOf } from "../../storage/proof/encoding.ts";
import { proofRecord } from "../../storage/proof/record.ts";
import { measuredFacts } from "./drill.ts";

const NO_FAULT = { code: null, message: "No fault was marked, and no client saw an outage." };

/** Without objectives nothing can pass, so a run whose figures are known is only "completed". */
export function measurementProof(name: string, result: DrillResult, end: string | null): ProofRecord {
  const { metadata, status } = result;
  const facts = measuredFacts(result);
  const isKnown = status.conclusive && facts.result.rtoMs !== null && facts.result.lostWrites !== null;
  const hadFault = status.marks.some(({ mark }) => mark === "fault") || (status.failedMs ?? 0) > 0;
  const outcome = status.objectives.length === 0 && isKnown ? "completed" : facts.result.outcome;
  const product = status.environment?.versions?.["target"];
  return proofRecord({
    ...facts,
    type: "measurement",
    scope: { name, subject: null, data: "user", environment: "production", site: null },
    start: metadata.start,
    end,
    versions: {
      engines: product === undefined ? [] : [{ source: name, engine: product, version: "" }],
      configuration: digestOf(facts.objectives.map(({ name: objective, limit }) => [objective, limit])),
    },
    result:
      hadFault || outcome === "failed"
        ? { ...facts.result, outcome }
        : { ...facts.result, outcome: "inconclusive", rtoMs: null, rpoMs: null, reasons: [NO_FAULT] },
  });
}
