// The schemas with which other hosts probe a site's client ports, and with which its agent reports the results.
import * as z from "zod";

/** What a port serves. The first two are the engine's, behind the fence. */
export const clientServiceSchema = z.enum(["read-write", "read-only", "front-end"]);
export type ClientService = z.infer<typeof clientServiceSchema>;

const probeTarget = z.object({
  service: clientServiceSchema,
  port: z.int().min(1).max(65_535),
  /** The epoch in which the site serves the port, or 0 if the strategy has none. */
  epoch: z.int(),
  /** Changes whenever the port may have refused clients for a known reason, such as a lapse of the lease. */
  token: z.string().max(200),
  /** A standby's read-write port. Its fence refuses the probe, and notes that the probe got that far. */
  isFenced: z.boolean().optional(),
});
export type ProbeTarget = z.infer<typeof probeTarget>;

/** These texts appear in logs and on terminals. */
const printable = z.string().regex(/^[ -~]+$/);

export const GATEWAY_PROBLEM_CODES = ["FORWARDING_BLOCKED", "FIREWALL_BYPASSED"] as const;
export const PROBLEM_TEXT_MAX = 700;

export const printableProblemText = (text: string): string =>
  text.replaceAll(/[^ -~]+/g, " ").slice(0, PROBLEM_TEXT_MAX);

export const probeReportSchema = z.object({
  observer: z.object({ kind: z.enum(["site", "gateway"]), name: printable.max(253) }),
  /** The results for the targets of the previous response. Inconclusive probes are left out. */
  results: z
    .array(
      probeTarget.extend({
        /** Why no connection was established, or null if the probe got through. */
        failure: printable.max(100).nullable(),
        /** The observer has reached this service before, at any site. */
        hasReached: z.boolean(),
      }),
    )
    .max(clientServiceSchema.options.length),
  /** What a gateway knows to be wrong with its virtual IP. */
  problem: z
    .object({
      code: z.enum(GATEWAY_PROBLEM_CODES),
      cause: printable.max(PROBLEM_TEXT_MAX),
      remedy: printable.max(PROBLEM_TEXT_MAX),
    })
    .optional(),
  /** Why one of the observer's own checks could not run. */
  checkError: printable.max(PROBLEM_TEXT_MAX).optional(),
});
export type ProbeReport = z.infer<typeof probeReportSchema>;
export type ProbeResult = ProbeReport["results"][number];

export const probeTargetsSchema = z.object({ targets: z.array(probeTarget) });

/** A port that the site serves now. */
export const servedPortSchema = z.object({
  service: clientServiceSchema,
  port: z.int(),
  /** The time since the site's own probe got through, or null if none has in this epoch. */
  localAgeMs: z.number().nullable(),
  /** The site's own probe checked only the TCP handshake, because the application's protocol is unknown. */
  isHandshakeOnly: z.boolean(),
  /** The sites and gateways whose probes got through in the last 10 s. */
  reachedFrom: z.array(z.string()),
  /** Those whose probes fail although they should get through. */
  blockedFrom: z.array(z.string()),
  /** The sites whose probes fail, and have never got through. */
  notAdmitted: z.array(z.string()),
});
export type ServedPort = z.infer<typeof servedPortSchema>;
