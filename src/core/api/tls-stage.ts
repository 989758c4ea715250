// The stages through which 'outlast secure' moves a running workload from clear text to TLS (ADR 89). No site enters a
// stage before all sites have completed the previous one, so any two can always communicate.
import * as z from "zod";

/**
 * - clear: nothing is encrypted. Given a join token, the APIs of agents and balancers also accept TLS.
 * - accept: the store and the database also accept TLS.
 * - connect: all connections are made with TLS.
 * - require: clear text is refused.
 * - secured: the secrets that were exposed have been replaced. A workload that is created with TLS begins here.
 */
export const TLS_STAGES = ["clear", "accept", "connect", "require", "secured"] as const;
export type TlsStage = (typeof TLS_STAGES)[number];

export const isStageBefore = (a: TlsStage, b: TlsStage): boolean =>
  TLS_STAGES.indexOf(a) < TLS_STAGES.indexOf(b);

/** How long the command waits for one site to complete a stage. */
export const SECURING_STEP_MS = 120_000;

/** Agents and balancers serve it at the same path. */
export const TLS_STAGE_PATH = "/v1/tls";

export const tlsStageSchema = z.object({ stage: z.enum(TLS_STAGES) });

/** Without a stage, the request changes nothing. */
export const securingRequestSchema = tlsStageSchema.partial().extend({
  /** A primary that must restart does not switch over, and does not report the restart as an obstacle. */
  keepsPrimary: z.boolean().optional(),
});
export type SecuringRequest = z.infer<typeof securingRequestSchema>;

export const securingProgressSchema = tlsStageSchema.extend({
  /** Why the site is not in working order at this stage, or null if it is. */
  obstacle: z.string().nullable(),
  isPrimary: z.boolean().optional(),
});
export type SecuringProgress = z.infer<typeof securingProgressSchema>;
