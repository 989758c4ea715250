// Compares clocks with HTTP servers that stand in for a plan's agents.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { PORTS } from "../../../src/core/plan/plan.ts";
import { queryClockOffsets } from "../../../src/deploy/kubernetes/site/drains/clock-offsets.ts";
import { examplePostgresPlan } from "../../failover/status/example-responses.ts";
import { NET } from "../../support/loopback.ts";

test("an agent's clock is read from any response, and a silent agent has no offset", async () => {
  const sites = examplePostgresPlan().sites.map((site, at) => ({
    ...site,
    address: `127.${NET}.73.${at + 1}`,
  }));
  await using stack = new AsyncDisposableStack();
  for (const [at, date] of ["Thu, 01 Jan 2026 00:00:00 GMT", "Thu, 01 Jan 2026 00:01:00 GMT"].entries()) {
    const server = createServer((_, response) =>
      response.writeHead(503, { date, connection: "close" }).end(),
    );
    await once(stack.use(server).listen(PORTS.agent, sites[at]?.address), "listening");
  }
  const offsetsAt = async (wall: string) =>
    (await queryClockOffsets({ sites }, { wall: () => wall }, new AbortController().signal)).map(
      ({ offsetMs }) => offsetMs,
    );
  assert.deepEqual(await offsetsAt("2026-01-01T00:00:00.900Z"), [0, 59_100, null]);
  assert.deepEqual(await offsetsAt("2026-01-01T00:01:00.000Z"), [59_000, 0, null]);
});
