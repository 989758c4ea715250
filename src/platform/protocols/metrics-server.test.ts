import assert from "node:assert/strict";
import { test } from "node:test";
import { OutlastError } from "../../core/outcome.ts";
import { PORTS, VOLUME_PORT } from "../../core/plan/plan.ts";
import { serveMetrics } from "./metrics-server.ts";

test("the remedy for an invalid address suggests no port that a site already uses", async (context) => {
  const error: unknown = await serveMetrics("shop", "9100", async () => [], context.signal).catch(
    (cause: unknown) => cause,
  );
  assert.ok(error instanceof OutlastError);
  const suggested = [...error.failure.next.matchAll(/:(\d{4})\b/g)].map(([, port]) => Number(port));
  assert.ok(suggested.length > 0);
  for (const port of [VOLUME_PORT, ...Object.values(PORTS)]) assert.ok(!suggested.includes(port), `${port}`);
});

test("an address other than loopback is refused without authentication", async () => {
  for (const listen of ["0.0.0.0:0", "[::]:0"])
    await assert.rejects(
      serveMetrics("shop", listen, async () => [], AbortSignal.abort()),
      (error) => error instanceof OutlastError && error.failure.next.includes("--allow-anonymous"),
    );
  await serveMetrics("shop", "127.0.0.1:0", async () => [], AbortSignal.abort());
});
