// Two open-loop clients that write to the primary at a fixed rate: one directly through the fence, one over HTTP
// through the front-end. A definitely refused write is retried once, a second later, under a different key, so that
// tests can see whether the refused write took effect. Prints one line for each operation.
import { journalKey } from "../../../src/core/api/ledger-keys.ts";
import { postgresqlEngineClient } from "../../../src/engines/postgresql/client.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { rigAddressOf, type RigSiteName, RIG_SITES } from "./sites.ts";

const DEADLINE_MS = 1_000;
/** The delay that a refusal advises, in the ledger's Retry-After header or the engine's message. */
const RETRY_AFTER_MS = 1_000;
const SEARCH_EVERY_MS = 30;
const SEARCH_MAX_MS = 300;
const LEDGER_PORT = 8080;

export type RigClientKind = "direct" | "ledger";
export type WriteAttemptOutcome = "ok" | "refused" | "unknown";

export interface WriteAttempt {
  readonly key: string;
  readonly site: RigSiteName;
  readonly outcome: WriteAttemptOutcome;
  /** Empty if the outcome is "ok". */
  readonly code: string;
  readonly sentMs: number;
  readonly doneMs: number;
}

export interface ClientWrite {
  readonly client: RigClientKind;
  readonly first: WriteAttempt;
  readonly second: WriteAttempt | null;
}

type Result = Pick<WriteAttempt, "outcome" | "code">;
export interface WritePath {
  readonly client: RigClientKind;
  readonly keyOf: (id: string) => string;
  send(site: RigSiteName, id: string): Promise<Result>;
  serves(site: RigSiteName): Promise<boolean>;
}

function direct(): WritePath {
  const clients = new Map(
    RIG_SITES.map((site) => [site, postgresqlEngineClient({ name: site, address: rigAddressOf(site) })]),
  );
  const at = (site: RigSiteName) => {
    const client = clients.get(site);
    if (client === undefined) throw new RangeError(site);
    return client;
  };
  return {
    client: "direct",
    keyOf: (id) => id,
    async send(site, id) {
      const change = { key: id, from: null, to: "here" };
      const outcome = await at(site).compareAndSet([change], AbortSignal.timeout(DEADLINE_MS));
      if (outcome.kind === "done") return { outcome: "ok", code: "" };
      const { code, what } = outcome.failure;
      return outcome.kind === "failed"
        ? { outcome: "refused", code }
        : { outcome: "unknown", code: `${code}: ${what}` };
    },
    async serves(site) {
      const read = await at(site).read("any", "linearizable", AbortSignal.timeout(SEARCH_MAX_MS));
      return read.kind === "done";
    },
  };
}

export function ledger(): WritePath {
  const base = (site: RigSiteName) => `http://${rigAddressOf(site)}:${LEDGER_PORT}`;
  return {
    client: "ledger",
    keyOf: journalKey,
    async send(site, id) {
      try {
        const answer = await fetch(`${base(site)}/v1/journal`, {
          method: "POST",
          headers: { "content-type": "application/json" },
          body: JSON.stringify({ id }),
          signal: AbortSignal.timeout(DEADLINE_MS),
        });
        const body = (await answer.json()) as { error?: { code: string; definite: boolean; what: string } };
        if (answer.status === 201) return { outcome: "ok", code: "" };
        const { code = "?", definite = false, what = "" } = body.error ?? {};
        return definite && answer.headers.has("retry-after")
          ? { outcome: "refused", code }
          : { outcome: "unknown", code: `${code}: ${what}` };
      } catch (cause) {
        const { code = "" } = ((cause as Error).cause ?? {}) as { code?: string };
        return { outcome: code === "ECONNREFUSED" ? "refused" : "unknown", code: code || String(cause) };
      }
    },
    async serves(site) {
      const signal = AbortSignal.timeout(SEARCH_MAX_MS);
      const answer = await fetch(`${base(site)}/health/ready`, { signal }).catch(() => null);
      await answer?.text();
      return answer?.status === 200;
    },
  };
}

async function writeBy(writePath: WritePath, perSecond: number): Promise<never> {
  let current: RigSiteName = RIG_SITES[0];
  let searching: Promise<void> | null = null;

  async function search(): Promise<void> {
    for (;;) {
      const found = await Promise.all(RIG_SITES.map(writePath.serves));
      const site = RIG_SITES[found.indexOf(true)];
      if (site !== undefined) {
        current = site;
        return;
      }
      await clock.sleep(SEARCH_EVERY_MS);
    }
  }
  const lookForAnother = () => {
    searching ??= search().finally(() => {
      searching = null;
    });
  };
  async function once(id: string): Promise<WriteAttempt> {
    const site = current;
    const sentMs = clock.nowMs();
    const result = await writePath.send(site, id);
    if (result.outcome !== "ok") lookForAnother();
    return { key: writePath.keyOf(id), site, ...result, sentMs, doneMs: clock.nowMs() };
  }
  async function operation(id: string): Promise<void> {
    const first = await once(id);
    let second: WriteAttempt | null = null;
    if (first.outcome === "refused") {
      await clock.sleep(RETRY_AFTER_MS);
      second = await once(`${id}-again`);
    }
    const clientWrite: ClientWrite = { client: writePath.client, first, second };
    process.stdout.write(`${JSON.stringify(clientWrite)}\n`);
  }
  await search();
  const fromMs = clock.nowMs();
  for (let number = 0; ; number += 1) {
    await clock.sleep(Math.max(0, fromMs + (number * 1_000) / perSecond - clock.nowMs()));
    void operation(`${writePath.client}-${number}`);
  }
}

/** A client that treats every one of these sites as the primary. Prints each `WriteAttempt`. */
export async function writeAtAll(
  sites: readonly RigSiteName[],
  perSecond: number,
  writePath = direct(),
): Promise<never> {
  async function once(site: RigSiteName, key: string): Promise<void> {
    const sentMs = clock.nowMs();
    const tried: WriteAttempt = {
      key,
      site,
      ...(await writePath.send(site, key)),
      sentMs,
      doneMs: clock.nowMs(),
    };
    process.stdout.write(`${JSON.stringify(tried)}\n`);
  }
  for (let number = 0; ; number += 1) {
    for (const site of sites) void once(site, `${site}-${number}`);
    await clock.sleep(1_000 / perSecond);
  }
}

export async function writeBothWays(perSecond: number): Promise<void> {
  await Promise.all([direct(), ledger()].map((writePath) => writeBy(writePath, perSecond)));
}
