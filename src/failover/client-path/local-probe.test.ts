import assert from "node:assert/strict";
import { test } from "node:test";
import type { ProbeTarget } from "../../core/api/client-path.ts";
import type { PortProbeResult } from "../../platform/protocols/tcp/port-probe.ts";
import { type LocalResult, newLocalProbe } from "./local-probe.ts";
import { virtualClock } from "../../../test/support/virtual-time.ts";

const ADDRESS = "192.0.2.1";
const REPLY: PortProbeResult = { kind: "reply" };
const REFUSED: PortProbeResult = { kind: "unreachable", cause: "connection refused" };
const SLOW = { kind: "inconclusive" } as const;

interface Round {
  readonly path: PortProbeResult;
  readonly control?: PortProbeResult;
  /** The lease lapses during this probe. */
  readonly lapses?: true;
}

/** Runs the probe on a virtual clock, against these results instead of a network. */
async function resultAfter(...rounds: Round[]): Promise<LocalResult | null> {
  const stop = new AbortController();
  const clock = virtualClock();
  let target: ProbeTarget = { service: "read-write", port: 5432, epoch: 7, token: "" };
  let round: Round | undefined;
  const local = newLocalProbe({
    service: "read-write",
    address: ADDRESS,
    enginePort: 5432,
    servedTarget: () => target,
    async probe(address) {
      if (address !== ADDRESS) return round?.control ?? REPLY;
      round = rounds.shift();
      if (round === undefined) stop.abort();
      if (round?.lapses === true) target = { ...target, token: `${target.token}+` };
      return round?.path ?? SLOW;
    },
    clock,
    signal: stop.signal,
  });
  await local.run();
  return local.result();
}

test("the path is blocked if it fails twice while the engine answers at its private address", async () => {
  const result = await resultAfter({ path: REPLY }, { path: REFUSED }, { path: REFUSED });
  assert.deepEqual([result?.reached, result?.blocked?.cause], [null, "connection refused"]);
  assert.equal((await resultAfter({ path: REFUSED }, { path: REFUSED }, { path: REPLY }))?.blocked, null);
});

test("a connection that gets through ends the alarm, even if its reply is slow", async () => {
  const connected = { path: { ...SLOW, wasConnected: true } };
  assert.equal(await resultAfter({ path: REFUSED }, { path: REFUSED }, connected), null);
});

for (const [name, round] of Object.entries<Round>({
  "an engine that is down": { path: REFUSED, control: REFUSED },
  "an overloaded engine": { path: REFUSED, control: SLOW },
  "a slow reply": { path: SLOW },
  "a lapse of the lease": { path: REFUSED, lapses: true },
}))
  test(`${name} neither blames the path nor verifies it`, async () => {
    assert.equal(await resultAfter(round, round, round), null);
    assert.equal(await resultAfter({ path: REFUSED }, round, { path: REFUSED }), null);
  });
