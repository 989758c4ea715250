// Builds the proof records of rehearsals. Pure.
import type { ProofRecord } from "../../core/api/proof-record.ts";
import { type ProofFacts, proofRecord, reasonOfCode } from "../../storage/proof/record.ts";
import type { ProofSubject } from "../../storage/proof/subject.ts";
import type { RehearsalResult } from "../rehearsal/result.ts";

export const rehearsalScope = ({ name }: ProofSubject): ProofRecord["scope"] => ({
  name,
  subject: null,
  data: "user",
  environment: "isolated",
  site: null,
});

/** The output of checks and the messages of errors stay in the report, because they may quote rows. */
export const rehearsalProof = (
  subject: ProofSubject,
  { metadata, status }: RehearsalResult,
  end: string,
): ProofRecord =>
  proofRecord({
    type: "rehearsal",
    scope: rehearsalScope(subject),
    start: metadata.start,
    end,
    versions: {
      engines: status.sources.flatMap(({ name, engine, version }) =>
        engine === null || version === null ? [] : [{ source: name, engine, version }],
      ),
      configuration: subject.configuration,
    },
    objectives: status.objectives.map(({ name, limitMs, measuredMs, met }) => ({
      name: name.toUpperCase(),
      unit: "ms",
      limit: limitMs,
      measured: measuredMs,
      met,
    })),
    result: {
      outcome: status.outcome,
      rtoMs: status.rtoMs,
      rpoMs: status.rpoMs,
      reasons: [...new Set(status.problems.map(({ code }) => code))].map(reasonOfCode),
    },
    checks: [
      ...status.sources.map(({ name, isRestored }) => ({
        name: `${name} is restored`,
        passed: isRestored || null,
      })),
      ...status.services.map(({ name, readyAfterMs }) => ({
        name: `${name} is ready`,
        passed: readyAfterMs !== null || null,
      })),
      ...status.checks.map(({ name, passed }) => ({ name, passed })),
    ],
    limitations: status.limitations,
    evidence: metadata.id,
  });

/** The record of a rehearsal that ended without a result. */
export const unfinishedRehearsalProof = (
  subject: ProofSubject,
  facts: Pick<ProofFacts, "start" | "end" | "result">,
): ProofRecord =>
  proofRecord({
    ...facts,
    type: "rehearsal",
    scope: rehearsalScope(subject),
    versions: { engines: [], configuration: subject.configuration },
  });
