// Simulates the key exchange on a network that loses, delays and replays datagrams, with a model of WireGuard's sessions.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import fc from "fast-check";
import { seededRandom } from "../../../platform/runtime/random.ts";
import type { TunnelMember } from "../member.ts";
import { tunnelStatus } from "../status.ts";
import { decideExchange } from "./decide.ts";
import { linkHealth } from "./diagnose.ts";
import { firstIdentity, type SavedIdentity } from "./first-identity.ts";
import { compareIdentities, nextStamp } from "./identity.ts";
import { decodeMessage, encodeMessage } from "./messages.ts";
import { CHALLENGE_INTERVAL_MS, nextTickMs } from "./schedule.ts";
import {
  type ExchangeAction,
  type ExchangeEvent,
  type ExchangeState,
  initialExchangeState,
} from "./state.ts";

const MEMBERS: readonly TunnelMember[] = ["a", "b", "c"].map((name, index) => ({
  name,
  address: `198.19.0.${index + 1}`,
  endpoint: name === "c" ? null : { host: `10.0.0.${index + 1}`, port: 1 },
}));
const STEP_MS = 50;
const SECRETS = [Buffer.alloc(32, 1)] as const;

interface Instance {
  /** Also the port of its own source address. */
  readonly id: number;
  readonly skewMs: number;
  state: ExchangeState;
  key: string;
  /** `session` is our own key at the time of the handshake. */
  readonly peers: Map<
    string,
    { allowedIps: readonly string[]; receivedBytes: number; session: string | null }
  >;
  isAway: boolean;
  isProcessDown: boolean;
}

function simulation(seed: number) {
  const random = seededRandom(seed);
  const instances: Instance[] = [];
  const recorded: (() => void)[] = [];
  const world = {
    ms: 0,
    loss: 0,
    delayMs: 1,
    keys: 0,
    inFlight: [] as { dueMs: number; deliver: () => void }[],
  };
  const now = (skewMs: number) => ({
    ms: world.ms,
    wallMs: 1.8e12 + world.ms + skewMs,
    random: random.next(),
  });
  const newKey = () =>
    createHash("sha256")
      .update(String((world.keys += 1)))
      .digest("base64");
  const passes = (from: Instance, to: Instance) => !from.isAway && !to.isAway && random.next() >= world.loss;
  const later = (deliver: () => void) =>
    world.inFlight.push({ dueMs: world.ms + world.delayMs + random.below(120), deliver });
  const newest = (name: string) => instances.findLast(({ state }) => state.self.name === name) as Instance;
  const at = ({ host, port }: { host: string; port: number }) =>
    host === "10.9.9.9"
      ? instances[port]
      : instances.findLast(({ state }) => state.self.endpoint?.host === host);

  function perform(own: Instance, action: ExchangeAction): void {
    if (action.kind === "send") {
      const to = at(action.to);
      const datagram = encodeMessage(action.message, "test", SECRETS);
      const decoded = decodeMessage(datagram, "test", SECRETS);
      assert.ok(decoded?.isAuthentic && datagram.length <= 1_200);
      if (to === undefined) return;
      const from = (port: number) => () =>
        handle(to, { kind: "message", ...decoded, source: { host: "10.9.9.9", port } });
      if (passes(own, to)) later(from(own.id));
      recorded.push(from(999));
    } else if (action.kind === "set-peer") {
      const { publicKey, allowedIps, endpoint, replaces } = action;
      if (replaces !== null) own.peers.delete(replaces);
      const entry = { allowedIps, receivedBytes: 0, session: null as string | null };
      own.peers.set(publicKey, entry);
      const to = endpoint === null ? undefined : at(endpoint);
      const remotePeer = to?.peers.get(own.key);
      if (to?.key === publicKey && remotePeer && passes(own, to))
        [entry.session, remotePeer.session] = [own.key, to.key];
    } else if (action.kind === "probe") {
      for (const to of instances) {
        const [localPeer, remotePeer] = [own.peers.get(to.key), to.peers.get(own.key)];
        if (
          to.state.self.address !== action.address ||
          localPeer?.session !== own.key ||
          remotePeer?.session !== to.key
        )
          continue;
        if (!passes(own, to)) continue;
        localPeer.receivedBytes += 1;
        remotePeer.receivedBytes += 1;
        const answer = {
          kind: "probe-answered",
          peer: to.state.self.name,
          sentMs: action.sentMs,
          isFullSize: true,
        } as const;
        if (!to.isProcessDown) later(() => handle(own, answer));
      }
    } else if (action.kind === "inspect") {
      const peers = [...own.peers].map(([publicKey, entry]) => ({ publicKey, ...entry }));
      handle(own, { kind: "inspected", publicKey: own.key, peers });
    } else if (action.kind === "replace-key")
      handle(own, { kind: "key-replaced", publicKey: (own.key = newKey()) });
    else if (action.kind === "remove-peer") own.peers.delete(action.publicKey);
    else if (action.kind === "stand-down") own.peers.clear();
  }

  function handle(own: Instance, event: ExchangeEvent): void {
    if (own.isProcessDown) return;
    const before = own.state;
    const { state, actions } = decideExchange(before, event, now(own.skewMs));
    own.state = state;
    for (const [name, link] of state.links)
      assert.ok(
        compareIdentities(link.identity, before.links.get(name)?.identity ?? null) >= 0,
        "an identity went back",
      );
    for (const action of actions) perform(own, action);
  }

  function start(name: string, saved: SavedIdentity | null = null, skewMs = 0): Instance {
    const { stamps, memberState, unacceptedStamp } = firstIdentity(saved, null, now(skewMs));
    const identity = { ...stamps, key: nextStamp(0, now(skewMs)), publicKey: newKey() };
    const self = MEMBERS.find((member) => member.name === name) as TunnelMember;
    const id = instances.length;
    const own = {
      self,
      identity,
      memberState,
      unacceptedStamp,
      session: String(id),
      rotateKeysEveryMs: 3_600_000,
    };
    const state = initialExchangeState({ ...own, members: MEMBERS, peerIdentities: new Map() }, now(skewMs));
    instances.push({
      id,
      skewMs,
      state,
      key: identity.publicKey,
      peers: new Map(),
      isAway: false,
      isProcessDown: false,
    });
    perform(newest(name), { kind: "inspect" });
    return newest(name);
  }

  function run(forMs: number): void {
    for (const endMs = world.ms + forMs; world.ms < endMs; ) {
      world.ms += STEP_MS;
      const due = world.inFlight.filter(({ dueMs }) => dueMs <= world.ms);
      world.inFlight = world.inFlight.filter(({ dueMs }) => dueMs > world.ms);
      for (const { deliver } of due) deliver();
      if (world.loss > 0 && recorded.length > 0) random.pick(recorded)();
      for (const own of instances) if (nextTickMs(own.state) <= world.ms) handle(own, { kind: "tick" });
    }
  }

  /** The newest instance of every member is active and has all its links; every older one has stood down. */
  function assertSettled(): void {
    for (const own of instances) {
      const { self, memberState, links } = own.state;
      const isNewest = own === newest(self.name);
      assert.equal(
        memberState === "active",
        isNewest,
        `instance ${own.id} of ${self.name} is ${memberState}`,
      );
      if (!isNewest) continue;
      assert.deepEqual(
        [...own.peers.keys()].sort(),
        [...links.keys()].map((name) => newest(name).key).sort(),
      );
      for (const link of links.values())
        assert.equal(linkHealth(own.state, link, 1_280, world.ms).problem, null);
    }
  }
  return { world, instances, newest, start, run, handle, assertSettled };
}

test("after any mix of loss, replay, rotation, absence, empty volumes and clones, only the newest instances are linked", () => {
  const step = fc.tuple(
    fc.constantFrom("rotate", "away", "empty", "clone"),
    fc.constantFrom("a", "b", "c"),
    fc.nat(1_500),
  );
  fc.assert(
    fc.property(fc.nat(), fc.array(step, { maxLength: 8 }), (seed, steps) => {
      const { world, instances, newest, start, run, handle, assertSettled } = simulation(seed);
      world.loss = 0.3;
      for (const { name } of MEMBERS) start(name);
      for (const [kind, name, waitMs] of steps) {
        run(STEP_MS + waitMs);
        const own = newest(name);
        if (kind === "rotate") handle(own, { kind: "rotate" });
        else if (kind === "away") own.isAway = !own.isAway;
        else
          start(
            name,
            kind === "empty" ? null : { identity: own.state.identity, joined: true, retired: false },
          );
      }
      world.loss = 0;
      for (const own of instances) own.isAway = false;
      run(25_000);
      assertSettled();
    }),
    { numRuns: 40 },
  );
});

test("a link with a round trip of 500 ms stays up, and is challenged only at the regular interval", () => {
  const { world, start, run, assertSettled } = simulation(1);
  world.delayMs = 250;
  const [a] = [start("a"), start("b"), start("c")];
  run(10_000);
  const challengeTimes = new Set<number | undefined>();
  for (const endMs = world.ms + 6 * CHALLENGE_INTERVAL_MS; world.ms < endMs; run(STEP_MS)) {
    assertSettled();
    challengeTimes.add(a.state.links.get("b")?.challengedAtMs);
  }
  assert.equal(challengeTimes.size, 7);
});

test("an empty volume replaces an incarnation whose clock was ahead", () => {
  const { start, run, assertSettled } = simulation(1);
  for (const { name } of MEMBERS) start(name, null, name === "a" ? 86_400_000 : 0);
  run(3_000);
  start("a");
  run(8_000);
  assertSettled();
});

test("a peer blocks a rotation while its device works without its process, but not while it is away", () => {
  const { start, run, handle } = simulation(1);
  const [a, b] = [start("a"), start("b"), start("c")];
  run(3_000);
  const { key } = a;
  b.isProcessDown = true;
  handle(a, { kind: "rotate" });
  run(25_000);
  assert.deepEqual([a.key, a.state.rotationBlockedBy], [key, ["b"]]);
  b.isAway = true;
  handle(a, { kind: "rotate" });
  run(25_000);
  assert.notEqual(a.key, key);
});

test("an overdue key stays a problem while its rotation is retried", () => {
  const { world, start, run } = simulation(1);
  const [a, b] = [start("a"), start("b"), start("c")];
  run(3_000);
  b.isProcessDown = true;
  a.state = { ...a.state, rotateKeysEveryMs: 3_000, keyDueMs: world.ms };
  const own = { network: "test", implementation: "kernel", mtu: 1_280, problem: null } as const;
  const problem = () =>
    tunnelStatus(own, a.state, null, { ms: world.ms, wallMs: 1.8e12 + world.ms, random: 0 }).problem?.code;
  run(20_000);
  for (let step = 0; step < 18; step += 1) {
    run(5_000);
    assert.equal(problem(), "TUNNEL_ROTATION_BLOCKED", `at ${world.ms} ms`);
  }
});

test("no changed or truncated datagram is authentic, and neither is one of another tunnel", () => {
  const datagram = encodeMessage(
    { kind: "refusal", from: "a", to: "b", intended: "a", reason: "sender" },
    "test",
    SECRETS,
  );
  assert.equal(decodeMessage(datagram, "test", [Buffer.alloc(32), ...SECRETS])?.isAuthentic, true);
  assert.equal(decodeMessage(datagram, "other", SECRETS)?.isAuthentic, false);
  fc.assert(
    fc.property(fc.nat(datagram.length - 1), fc.integer({ min: 1, max: 255 }), (at, bits) => {
      const changed = Buffer.from(datagram);
      changed.writeUInt8(changed.readUInt8(at) ^ bits, at);
      return [changed, datagram.subarray(0, at)].every(
        (each) => !decodeMessage(each, "test", SECRETS)?.isAuthentic,
      );
    }),
  );
});
