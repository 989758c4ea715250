// Defines the requests with which a drill isolates an agent's site. They all use one connection. The site stays
// reserved while it is open, and it is the only connection exempt from the partition, so closing it ends the partition.
//
//   reserve ─► stay … ─► cut ─► stay … ─► heal
import * as z from "zod";

/** The longest partition, regardless of the downtime that the plan allows. */
export const PARTITION_MAX_MS = 600_000;
/** The interval between "stay" keepalives, each of which extends the partition. */
export const DRILL_KEEPALIVE_INTERVAL_MS = 1_000;
/** The partition ends this long after the last request on its connection. */
export const PARTITION_HEALS_AFTER_MS = 4_000;

export const agentDrillRequestSchema = z.discriminatedUnion("do", [
  z.object({
    do: z.literal("reserve"),
    scenario: z.string(),
    by: z.string().min(1).max(200),
    /** The partition is healed unconditionally after this long. */
    longestMs: z.int().positive(),
  }),
  z.object({ do: z.enum(["stay", "cut", "heal"]) }),
]);
export type AgentDrillRequest = z.infer<typeof agentDrillRequestSchema>;

const phase = z.enum(["reserved", "cut", "healed"]);

export const agentDrillResponseSchema = z.object({
  site: z.string(),
  /** The actual phase according to the kernel, which may differ from the requested one. */
  phase,
  /** The number of packets that the partition has dropped. */
  dropped: z.int().nonnegative(),
});
export type AgentDrillResponse = z.infer<typeof agentDrillResponseSchema>;

/** Shown in an agent's status, so that other drills can see the reservation. */
export const drillReservationSchema = z.object({ scenario: z.string(), by: z.string(), phase });
export type DrillReservation = z.infer<typeof drillReservationSchema>;
