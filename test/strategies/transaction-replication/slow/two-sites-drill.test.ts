// Drills a plan whose failovers a person starts.
import assert from "node:assert/strict";
import { test } from "node:test";
import { runLoseSiteDrill } from "../../../verify/drills/lose-site-drill.ts";

const drillAt = (site: string) =>
  runLoseSiteDrill("postgresql-two-sites", { site, holdSeconds: 10, timeoutMs: 240_000 });

test("when the primary's site is lost, the drill requests the failover and includes that delay", async () => {
  const { askedAfterMs = 0, rtoMs } = await drillAt("paris");
  assert.ok(
    askedAfterMs > 0 && (rtoMs ?? 0) > askedAfterMs,
    `asked after ${askedAfterMs} ms, RTO ${rtoMs} ms`,
  );
});

test("when the standby's site is lost, it requests none", async () => {
  assert.equal((await drillAt("frankfurt")).askedAfterMs, undefined);
});
