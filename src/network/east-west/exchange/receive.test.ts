// Tests what a single message or probe may change in a link.
import assert from "node:assert/strict";
import { test } from "node:test";
import { decideExchange } from "./decide.ts";
import { linkHealth } from "./diagnose.ts";
import type { Announcement } from "./messages.ts";
import { type ExchangeEvent, type ExchangeState, initialExchangeState, type Link } from "./state.ts";

const NOW = { ms: 10_000, wallMs: 1.8e12, random: 0 };
const SELF = { name: "a", address: "198.19.0.1", endpoint: { host: "192.0.2.1", port: 1 } };
const PEER = { name: "b", address: "198.19.0.2", endpoint: null };
const SOURCE = { host: "192.0.2.2", port: 2 };
const OWN_IDENTITY = { incarnation: 1, run: 1, key: NOW.wallMs * 1_000, publicKey: "ours" };
const own = {
  self: SELF,
  identity: OWN_IDENTITY,
  session: "current",
  unacceptedStamp: null,
  rotateKeysEveryMs: 3_600_000,
};
const FIRST = initialExchangeState(
  { ...own, memberState: "active", members: [SELF, PEER], peerIdentities: new Map() },
  NOW,
);

const announcement = (changes: Partial<Announcement>, isAuthentic = true): ExchangeEvent => ({
  kind: "message",
  isAuthentic,
  source: SOURCE,
  message: {
    kind: "announcement",
    from: "b",
    to: "a",
    address: PEER.address,
    identity: { ...OWN_IDENTITY, publicKey: "theirs" },
    yours: OWN_IDENTITY,
    dialled: false,
    others: [],
    nonce: null,
    echo: { session: "current", atMs: NOW.ms - 10 },
    ...changes,
  },
});
const after = (...events: ExchangeEvent[]): ExchangeState =>
  events.reduce((state, event) => decideExchange(state, event, NOW).state, FIRST);
const linkOf = (state: ExchangeState) => state.links.get("b") as Link;

test("a message with another secret, or for another member, neither adds a peer nor retires this member", () => {
  const retiring = { yours: { ...OWN_IDENTITY, incarnation: 2 } };
  assert.equal(after(announcement(retiring)).memberState, "retired");
  for (const changes of [{}, retiring])
    for (const event of [announcement(changes, false), announcement({ ...changes, to: "c" })]) {
      const state = after(event);
      assert.deepEqual([state.memberState, linkOf(state).identity], ["active", null]);
    }
});

test("an address is accepted only with the answer to a recent challenge of this process", () => {
  assert.deepEqual(linkOf(after(announcement({}))).remoteEndpoint, SOURCE);
  for (const echo of [
    null,
    { session: "earlier", atMs: NOW.ms - 10 },
    { session: "current", atMs: NOW.ms - 6_000 },
  ])
    assert.equal(linkOf(after(announcement({ echo }))).remoteEndpoint, null);
});

test("a link is up only while probes of the full MTU return", () => {
  const health = (sizes: readonly boolean[], laterMs = 0) => {
    const answers = sizes.map(
      (isFullSize): ExchangeEvent => ({ kind: "probe-answered", peer: "b", sentMs: NOW.ms, isFullSize }),
    );
    const state = after(announcement({}), ...answers);
    return linkHealth(state, linkOf(state), 1_280, NOW.ms + laterMs).state;
  };
  assert.deepEqual(
    [health([]), health([false]), health([false, true]), health([false, true], 3_001)],
    ["down", "degraded", "up", "down"],
  );
});

test("a working link is degraded once the peer's messages have only had another secret for a challenge interval", () => {
  const health = (laterMs: number) => {
    const ms = NOW.ms + laterMs;
    const { state } = decideExchange(after(announcement({})), announcement({}, false), { ...NOW, ms });
    const link = { ...linkOf(state), probeAnswer: { sentMs: ms, atMs: ms }, fullSizeAnsweredAtMs: ms };
    const { state: name, problem } = linkHealth(state, link, 1_280, ms);
    return [name, problem?.code];
  };
  assert.deepEqual(health(5_000), ["up", undefined]);
  assert.deepEqual(health(7_000), ["degraded", "TUNNEL_SECRET_MISMATCH"]);
});

/** Runs a working link for two minutes. The peer answers from SOURCE, whatever is sent to one of `listensAt`. */
function afterTwoMinutes(
  host: string,
  listensAt: readonly string[],
  lookUp = (_ms: number): string[] | string => [host],
) {
  const members = [SELF, { ...PEER, endpoint: { host, port: SOURCE.port } }];
  let state = after({ kind: "members", members }, announcement({}));
  let ms = NOW.ms;
  const submit = (event: ExchangeEvent): void => {
    const decision = decideExchange(state, event, { ...NOW, ms });
    state = decision.state;
    for (const action of decision.actions)
      if (action.kind === "probe")
        submit({ kind: "probe-answered", peer: "b", sentMs: ms, isFullSize: true });
      else if (action.kind === "resolve")
        submit({ ...action, kind: "resolved", result: lookUp(ms - NOW.ms) });
      else if (
        action.kind === "send" &&
        action.message.kind === "announcement" &&
        listensAt.includes(action.to.host)
      )
        submit(announcement({ echo: action.message.nonce, dialled: true }));
  };
  submit({ kind: "resolved", peer: "b", host, result: lookUp(0) });
  for (ms += 250; ms < NOW.ms + 120_000; ms += 250) submit({ kind: "tick" });
  assert.deepEqual(linkOf(state).remoteEndpoint, SOURCE);
  const { state: name, problem } = linkHealth(state, linkOf(state), 1_280, ms);
  return problem?.code ?? name;
}

test("a working link is degraded if the peer has left its configured endpoint, but not if NAT changes its source", () => {
  assert.equal(afterTwoMinutes(SOURCE.host, [SOURCE.host]), "up");
  assert.equal(afterTwoMinutes("203.0.113.9", [SOURCE.host, "203.0.113.9"]), "up");
  assert.equal(afterTwoMinutes("203.0.113.9", [SOURCE.host]), "TUNNEL_NO_RESPONSE");
});

test("a working link is degraded if the peer's DNS record goes wrong, but not by an outage of DNS", () => {
  const afterChangeTo = (result: string[] | string) =>
    afterTwoMinutes("b.example.test", [SOURCE.host], (ms) => (ms < 10_000 ? [SOURCE.host] : result));
  assert.deepEqual([["203.0.113.9"], "ENOTFOUND", "EAI_AGAIN"].map(afterChangeTo), [
    "TUNNEL_NO_RESPONSE",
    "TUNNEL_ENDPOINT_UNRESOLVED",
    "up",
  ]);
});
