// The schemas and routes of the ledger's HTTP API. They are its only definition: the server validates requests with
// them, clients parse responses with them, and `openapi.ts` generates the document.
// docs/explanation/drills-and-checkers.md explains the API.
import * as z from "zod";

/** Names of registers, journal entries and accounts: one path segment, no encoding needed. */
export const ledgerNameSchema = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9_.:~-]{0,127}$/);
const siteSchema = z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/);

/** Null means absent. It can be read and compared, but never written. */
const presentValueSchema = z.union([z.string().max(4096), z.number()]);
const registerValueSchema = presentValueSchema.nullable();

/** The engine's term at the time of the response. */
const term = z.int().nonnegative();
/** The responding member's applied position. A replica that has reached it has the state that this response shows. */
const position = z.int().nonnegative();

const fromReplica = z.object({ from: siteSchema.optional() });
const amount = z.int().positive().max(Number.MAX_SAFE_INTEGER);
const balance = z.int().nonnegative().max(Number.MAX_SAFE_INTEGER);

export const JOURNAL_PAGE_MAX = 1000;
export const ACCOUNTS_MAX = 1000;
export const REGISTERS_MAX = 1000;

export const ledgerErrorSchema = z.object({
  error: z.object({
    code: z.string(),
    /** If true, the request certainly had no effect. If false, it may have taken effect, or may yet. */
    definite: z.boolean(),
    what: z.string(),
    next: z.string(),
  }),
});
export type LedgerError = z.infer<typeof ledgerErrorSchema>;

export const termSchema = z.object({ term });
export const registerSchema = z.object({ value: registerValueSchema, term, position });
export const swappedSchema = z.object({ swapped: z.boolean(), term });
export const journalPageSchema = z.object({
  /** In order of creation. */
  ids: z.array(z.string()),
  /** Pass this as `after` to get the next page. Null on the last page. */
  next: z.string().nullable(),
  term,
  position,
});
const accountsSchema = z.object({ balances: z.record(z.string(), balance), term, position });
export const registersSchema = z.object({
  values: z.record(z.string(), presentValueSchema),
  term,
  position,
});
const ledgerSiteReportSchema = z.object({
  site: z.string(),
  ableToCommit: z.boolean(),
  because: z.string(),
  epoch: z.int().nullable(),
  evidenceAgeMs: z.number().nonnegative().nullable(),
  ableToRead: z.boolean(),
  errorRatio: z.number().min(0).max(1),
});

export interface ApiRoute {
  readonly method: "GET" | "PUT" | "POST";
  /** With `:name` for parameters. */
  readonly path: string;
  readonly summary: string;
  readonly params?: z.ZodObject;
  readonly query?: z.ZodObject;
  readonly body?: z.ZodObject;
  /** The response body for each status code, except for errors that use `ledgerErrorSchema`. */
  readonly responses: Readonly<Record<number, z.ZodType>>;
}

export const LEDGER_ROUTES = {
  readRegister: {
    method: "GET",
    path: "/v1/registers/:key",
    summary: "Reads a register: linearizable, or from one site's replica with ?from=SITE",
    params: z.object({ key: ledgerNameSchema }),
    query: fromReplica,
    responses: { 200: registerSchema },
  },
  listRegisters: {
    method: "GET",
    path: "/v1/registers",
    summary: "Lists all registers with a name prefix, from one consistent snapshot",
    query: fromReplica.extend({ prefix: ledgerNameSchema }),
    responses: { 200: registersSchema },
  },
  writeRegister: {
    method: "PUT",
    path: "/v1/registers/:key",
    summary: "Writes a register",
    params: z.object({ key: ledgerNameSchema }),
    body: z.object({ value: presentValueSchema }),
    responses: { 200: termSchema },
  },
  compareAndSet: {
    method: "POST",
    path: "/v1/registers/:key/compare-and-set",
    summary: "Writes `to` only if the register holds `from` (null: is absent)",
    params: z.object({ key: ledgerNameSchema }),
    body: z.object({ from: registerValueSchema, to: presentValueSchema }),
    responses: { 200: swappedSchema },
  },
  appendJournal: {
    method: "POST",
    path: "/v1/journal",
    summary: "Appends an entry; its id must be new",
    body: z.object({ id: ledgerNameSchema }),
    responses: { 201: termSchema },
  },
  listJournal: {
    method: "GET",
    path: "/v1/journal",
    summary: "Lists entries in order of creation, a page at a time",
    query: fromReplica.extend({
      after: z.string().max(64).optional(),
      limit: z.coerce.number().int().min(1).max(JOURNAL_PAGE_MAX).default(JOURNAL_PAGE_MAX),
    }),
    responses: { 200: journalPageSchema },
  },
  openAccount: {
    method: "PUT",
    path: "/v1/accounts/:name",
    summary: "Sets the balance of an account",
    params: z.object({ name: ledgerNameSchema }),
    body: z.object({ balance }),
    responses: { 200: termSchema },
  },
  transfer: {
    method: "POST",
    path: "/v1/transfers",
    summary: "Transfers an amount between two accounts atomically",
    body: z.object({ from: ledgerNameSchema, to: ledgerNameSchema, amount }),
    responses: { 200: termSchema },
  },
  listAccounts: {
    method: "GET",
    path: "/v1/accounts",
    summary: "Lists all balances, from one consistent snapshot",
    query: fromReplica,
    responses: { 200: accountsSchema },
  },
  live: {
    method: "GET",
    path: "/health/live",
    summary: "Checks that the process is alive",
    responses: { 200: z.object({ site: z.string() }) },
  },
  ready: {
    method: "GET",
    path: "/health/ready",
    summary: "Checks whether this site can commit a write",
    responses: { 200: ledgerSiteReportSchema, 503: ledgerSiteReportSchema },
  },
  openapi: {
    method: "GET",
    path: "/openapi.json",
    summary: "This document",
    responses: { 200: z.record(z.string(), z.unknown()) },
  },
} as const satisfies Record<string, ApiRoute>;

export type LedgerRouteName = keyof typeof LEDGER_ROUTES;

/** Carries the engine's term on every response that came from the engine. */
export const EPOCH_HEADER = "outlast-epoch";
/** Names the front-end's site on every response. */
export const SITE_HEADER = "outlast-site";
/**
 * A request's optional time limit in milliseconds, after which its client no longer needs the response. It can only shorten
 * the front-end's own limit.
 */
export const TIMEOUT_HEADER = "outlast-timeout-ms";
