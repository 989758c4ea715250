// Validates result.json, which may come from another version or another user. Unknown fields are kept, and invalid ones
// make the evidence unreadable. Never throws.
import * as z from "zod";
import type { DrillResult } from "../../core/results/drill-result.ts";
import { PARTITION_REQUEST_KINDS } from "../../core/results/partition-table.ts";

const ms = z.number().nullable();
const percentiles = z.looseObject({ p50: z.number(), p99: z.number(), max: z.number() });
const lateness = percentiles.extend({ p999: z.number() });

const event = z.looseObject({
  atMs: z.number(),
  at: z.string(),
  wall: z.string(),
  component: z.string(),
  place: z.string(),
  event: z.string(),
});

const operation = z.looseObject({
  process: z.number(),
  op: z.string(),
  invoked: z.number(),
  outcome: z.enum(["ok", "fail", "unknown"]),
});

const verdict = z.looseObject({
  model: z.string(),
  verdict: z.enum(["valid", "invalid", "unknown"]),
  reason: z.string(),
  witness: z.array(operation),
  statistics: z.record(z.string(), z.number()),
});

const scalar = z.union([z.number(), z.string()]);

const requestKind = z.enum(PARTITION_REQUEST_KINDS);
const partitions = z.looseObject({
  everyMs: z.number().optional(),
  cuts: z.array(
    z.looseObject({
      sides: z.array(z.array(z.string())),
      leader: z.string().nullable(),
      cells: z.array(
        z.looseObject({
          side: z.array(z.string()),
          level: z.string(),
          question: requestKind,
          claimed: z.looseObject({ served: z.boolean(), fresh: z.boolean(), source: z.string() }),
          served: z.enum(["yes", "no", "unsteady", "untried"]),
          firstAfterMs: ms,
          lastAfterMs: ms,
          stale: z.number(),
          asClaimed: z.boolean().nullable(),
        }),
      ),
    }),
  ),
  leftOut: z.string().nullable(),
  latency: z.array(
    z.looseObject({
      site: z.string(),
      level: z.string(),
      question: requestKind,
      by: z.string().nullable(),
      p50Ms: ms,
      p99Ms: ms,
      tries: z.number(),
    }),
  ),
  differences: z.array(z.string()),
});

const requestError = z.looseObject({ code: z.string(), message: z.string().nullable() });
const client = z.looseObject({
  region: z.string(),
  profile: z.string(),
  counted: z.boolean(),
  state: z.enum(["served", "failing", "unknown"]),
  rtoMs: ms,
  writeGapMs: ms,
  worstCaseOutageMs: z.number().optional(),
  outageCount: z.number(),
  outages: z.array(
    z.looseObject({
      fromAtMs: z.number(),
      toAtMs: ms,
      lengthMs: z.number(),
      failedRequests: z.number(),
      requests: z.number(),
      untilHealed: z.boolean(),
      error: requestError.nullable(),
    }),
  ),
  brownouts: z.array(
    z.looseObject({
      fromAtMs: z.number(),
      toAtMs: z.number(),
      latencyMs: z.number(),
      baselineMs: z.number(),
    }),
  ),
});
const errorGroup = requestError.extend({
  messageVaries: z.boolean(),
  count: z.number(),
  firstAtMs: z.number(),
  lastAtMs: z.number(),
  profiles: z.array(z.string()),
});

const benchmarkPhase = z.looseObject({
  clients: z.number(),
  durationMs: z.number(),
  acknowledged: z.number(),
  failed: z.number(),
  latencyMs: percentiles.nullable(),
});
const steadyState = z.looseObject({
  clientRoundTripMs: z.number(),
  latency: benchmarkPhase,
  schedulingDelayMs: z.number(),
  throughput: benchmarkPhase,
  wideArea: z.looseObject({ bytes: z.number(), durationMs: z.number() }).nullable(),
});

const bankAvailability = z.looseObject({ requests: z.number(), succeeded: z.number(), outageMs: ms });
const shards = z.looseObject({
  byShard: z.array(bankAvailability.extend({ name: z.string() })),
  failedShard: z.string().nullable(),
  transactions: bankAvailability,
  snapshotReads: bankAvailability,
});

const application = z.looseObject({
  region: z.string(),
  services: z.array(z.string()),
  exitedServices: z.array(z.string()),
  passedAfterMs: ms,
  checks: z.array(
    z.looseObject({
      name: z.string(),
      kind: z.string(),
      attempts: z.number(),
      failures: z.number(),
      failuresBeforeFault: z.number(),
      longestFailingMs: z.number(),
      longestAttemptMs: z.number().exactOptional(),
      wasAffected: z.boolean(),
      passedAfterMs: ms,
      failedUntilMs: z.number(),
      wasFailingAtHeal: z.boolean(),
      secondOutageMs: ms,
      lastFailure: z.string().nullable(),
    }),
  ),
  unresolvedNames: z.array(z.string()),
});

const userData = z.looseObject({
  name: z.string(),
  database: z.string(),
  limitations: z.array(z.string()).optional(),
  sources: z.array(
    z.looseObject({
      name: z.string(),
      location: z.string(),
      backup: z.string().nullable(),
      dataTime: z.string().nullable(),
    }),
  ),
});

const status = z.looseObject({
  phase: z.enum(["running", "complete", "aborted"]),
  objectiveMet: z.boolean().nullable(),
  objectives: z.array(
    z.looseObject({
      name: z.string(),
      unit: z.enum(["ms", "writes", "verdict"]),
      asked: scalar,
      measured: scalar.nullable(),
      met: z.boolean().nullable(),
    }),
  ),
  conclusive: z.boolean(),
  reasons: z.array(z.string()),
  rtoMs: ms.optional(),
  rpoMs: ms.optional(),
  marginOfErrorMs: z.number().optional(),
  imprecision: z.array(z.string()).optional(),
  failedCommands: z.array(z.looseObject({ command: z.enum(["fault", "heal"]), exitCode: ms })).optional(),
  writeGapMs: z.looseObject({ worst: ms, allClients: ms }).optional(),
  clients: z.array(client).optional(),
  errors: z.array(errorGroup).optional(),
  origin: z.string().optional(),
  recoveryTimeMs: z.looseObject({
    worst: ms,
    worstAt: z.looseObject({ region: z.string(), profile: z.string() }).nullable(),
    byRegion: z.record(z.string(), z.record(z.string(), ms)),
  }),
  failedMs: ms,
  outages: z.array(
    z.looseObject({ region: z.string(), profile: z.string(), fromAtMs: z.number(), toAtMs: ms }),
  ),
  breakdownMs: z.looseObject({ detect: ms, decide: ms, fence: ms, promote: ms, route: ms, reconnect: ms }),
  acknowledgedWrites: z.number().nullable(),
  lostAcknowledgedWrites: z.number().nullable(),
  lostAcknowledgedUpdates: z.number().exactOptional(),
  recoveryPointMs: ms,
  restoredStateAgeMs: ms,
  askedAfterMs: z.number().optional(),
  restoredBytes: z.number().optional(),
  steadyState: steadyState.optional(),
  timeToFullRedundancyMs: ms,
  verdicts: z.array(verdict),
  divergence: z
    .looseObject({
      sites: z.array(z.string()),
      accounts: z.number(),
      apartAtMs: ms,
      agreedAtMs: ms,
      differed: z.array(z.string()),
      unread: z.array(z.string()).optional(),
      different: z.array(
        z.looseObject({ account: z.string(), holds: z.record(z.string(), z.string().nullable()) }),
      ),
      acknowledged: z.number(),
      overwritten: z.number().nullable(),
      overwrittenByBalances: z.looseObject({ least: z.number(), most: z.number() }).nullable().optional(),
      meanwhile: z.record(z.string(), z.number()).optional(),
      missingAt: z.record(z.string(), z.number().nullable()),
      spentTwice: z.array(z.string()),
      olderWon: z
        .looseObject({ accounts: z.array(z.string()), site: z.string(), aheadMs: z.number() })
        .nullable(),
      backlog: z
        .looseObject({
          most: z.looseObject({
            from: z.string(),
            site: z.string(),
            bytes: z.number().nullable(),
            ageMs: ms,
            atMs: z.number(),
          }),
          over: z.array(z.looseObject({ atMs: z.number(), bytes: z.number().nullable(), ageMs: ms })),
          asksPerson: z.array(z.string()),
        })
        .optional(),
      over: z.array(z.looseObject({ atMs: z.number(), accounts: z.number() })),
    })
    .optional(),
  shards: shards.optional(),
  application: application.optional(),
  partitions: partitions.optional(),
  predicted: z
    .looseObject({
      recoveryTimeMs: ms,
      terms: z.array(z.looseObject({ name: z.string(), ms, because: z.string() })),
      digest: z.string(),
      writtenAt: z.string(),
    })
    .nullable(),
  latencyMs: z.looseObject({
    before: percentiles.nullable(),
    during: percentiles.nullable(),
    after: percentiles.nullable(),
  }),
  marks: z.array(
    z.looseObject({
      mark: z.enum(["fault", "heal", "event"]),
      name: z.string(),
      site: z.string().nullable(),
      atMs: z.number(),
      hitsLeader: z.literal(true).optional(),
    }),
  ),
  events: z.array(event),
  environment: z
    .looseObject({
      versions: z.record(z.string(), z.string()),
      engineSource: z.string().nullable(),
      cores: z.number(),
      kernel: z.string(),
      linkDriver: z.string().nullable(),
      relayLatenessMs: lateness.nullable(),
      generatorLatenessMs: lateness.nullable(),
      cpuBusyRatio: z.number().optional(),
      disks: z.array(z.string()),
      links: z.array(
        z.looseObject({
          between: z.tuple([z.string(), z.string()]),
          plannedRoundTripMs: z.number(),
          medianRoundTripMs: ms,
        }),
      ),
    })
    .nullable(),
});

const result = z.looseObject({
  apiVersion: z.literal("outlast.dev/v1alpha1"),
  kind: z.literal("DrillResult"),
  metadata: z.looseObject({
    id: z.string(),
    planName: z.string(),
    planDigest: z.string(),
    start: z.string(),
    series: z.looseObject({ id: z.string(), run: z.number(), of: z.number() }).nullable(),
  }),
  spec: z.looseObject({
    scenario: z.string(),
    site: z.string().nullable(),
    peer: z.string().optional(),
    process: z.string().optional(),
    load: z.looseObject({
      ratePerSecond: z.number(),
      deadlineMs: z.number(),
      profiles: z.array(z.string()),
    }),
    seed: z.number(),
    durability: z.string().optional(),
    userData: userData.optional(),
    recipe: z
      .looseObject({
        name: z.string(),
        digest: z.string(),
        applicationDigest: z.string().nullable().optional(),
        preset: z.string(),
        settings: z.record(z.string(), z.union([scalar, z.boolean()])),
        run: z.string(),
      })
      .optional(),
  }),
  status,
});

export type ParsedDrillResult =
  | { readonly kind: "result"; readonly result: DrillResult }
  | { readonly kind: "unreadable"; readonly because: string };

export function parseDrillResult(text: string): ParsedDrillResult {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    return { kind: "unreadable", because: `result.json is not valid JSON (${text.length} characters)` };
  }
  const parsed = result.safeParse(value);
  if (parsed.success) return { kind: "result", result: value as DrillResult }; // the original, because Zod would reorder the fields
  const [first] = parsed.error.issues;
  const path = first?.path.map(String).join(".") ?? "";
  return {
    kind: "unreadable",
    because: `result.json: ${path === "" ? "top level" : path}: ${first?.message}`,
  };
}
