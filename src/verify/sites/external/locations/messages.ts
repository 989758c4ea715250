// Defines the messages between a joined machine and the first one: JSON over HTTP, validated on both sides. They carry
// the run's name in the target, but never the target's password.
import * as z from "zod";
import { ALL_CLIENT_KINDS } from "../measurement.ts";

export const COORDINATOR_PATHS = {
  join: "/v1/join",
  leave: "/v1/leave",
  time: "/v1/time",
  marker: "/v1/told",
  history: "/v1/history",
} as const;

/** The content type of a history (docs/reference/formats.md). */
export const HISTORY_CONTENT_TYPE = "application/jsonl";
/** Many times what one location can record within the row limit. */
export const HISTORY_BYTES_MAX = 8 * 1024 ** 3;
export const LOCATIONS_MAX = 32;
/** Each marker is recorded, and no user would enter this many. */
export const MARKERS_MAX = 200;

/** A location's name is used in file names and as a region. */
export const locationSchema = z.string().regex(/^[a-z0-9](?:[a-z0-9-]{0,28}[a-z0-9])?$/);
/** Nanoseconds since time 0 of the first machine's history. */
const timeNs = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);
const versionSchema = z.string().regex(/^\d{1,5}\.\d{1,5}\.\d{1,5}[0-9A-Za-z.+-]{0,40}$/);

/** Requests name their location with the released key `place`. */
export const requestBody = <T extends { readonly location: string }>({ location, ...fields }: T) => ({
  place: location,
  ...fields,
});
const fromRequestBody = <T extends { readonly place: string }>({ place: location, ...fields }: T) => ({
  location,
  ...fields,
});

const joinBodySchema = z.strictObject({
  place: locationSchema,
  version: versionSchema,
  /** Stays the same when a join is retried after no response. */
  attempt: z.uuid(),
});
export const joinRequestSchema = joinBodySchema.transform(fromRequestBody);
export type JoinRequest = z.output<typeof joinRequestSchema>;

/** Sent by a machine whose clients never started, so that no history is expected from it. */
export const leaveRequestSchema = joinBodySchema
  .pick({ place: true, attempt: true })
  .transform(fromRequestBody);
export type LeaveRequest = z.output<typeof leaveRequestSchema>;

export const joinResponseSchema = z.object({
  /** The ID of the first machine's evidence. */
  id: z.string().regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,119}$/),
  run: z.string().regex(/^[a-z0-9]{1,40}$/),
  clients: z.array(z.enum(ALL_CLIENT_KINDS)).min(1),
  ratePerSecond: z.number().positive().max(5_000),
  deadlineMs: z.number().positive().max(60_000),
  seed: z.number().int().min(0),
  /** RFC 3339, wall clock at time 0. */
  origin: z.iso.datetime(),
});
export type JoinResponse = z.output<typeof joinResponseSchema>;

export const timeResponseSchema = z.object({ nowNs: timeNs, ended: z.boolean() });
export type TimeResponse = z.output<typeof timeResponseSchema>;

export const markerRequestSchema = z
  .strictObject({
    place: locationSchema,
    word: z.enum(["fault", "heal"]),
    /** On the first machine's time axis. Clock error can make it negative. */
    atNs: z.number().int().min(-1e12).max(Number.MAX_SAFE_INTEGER),
    by: z.string().regex(/^[a-z ]{1,40}$/),
  })
  .transform(fromRequestBody);
export type MarkerRequest = z.output<typeof markerRequestSchema>;

/** The body of the first machine's error responses. A 401 has no body. */
export const coordinatorRefusalSchema = z.object({
  code: z.string().regex(/^[A-Z_]{1,40}$/),
  what: z.string().max(500),
  next: z.string().max(500),
});
export type CoordinatorRefusal = z.output<typeof coordinatorRefusalSchema>;

/** The names of the marks in a joined machine's history that the merge uses. */
export const CLOCK_MARK = "clock";
export const ENDED_MARK = "ended";
