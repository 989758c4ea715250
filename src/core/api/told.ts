// What a site's notifier has told each channel. The sites of a cluster exchange it, so that another can go on where the sender has stopped.
import * as z from "zod";
import { PROBLEM_SEVERITIES } from "../problem.ts";

const problem = z.object({
  code: z.string(),
  severity: z.enum(PROBLEM_SEVERITIES),
  place: z.string().nullable(),
  cause: z.string(),
  remedy: z.string(),
});

const reported = z.object({
  serial: z.int(),
  sinceMs: z.number(),
  events: z.array(z.string()),
  eventsToldMs: z.array(z.number()),
  problems: z.record(
    z.string(),
    z.object({ problem, state: z.enum(["open", "flapping", "ended"]), serial: z.int(), atMs: z.number() }),
  ),
});

export const toldSchema = z.object({ webhook: reported.optional(), command: reported.optional() });
