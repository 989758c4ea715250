// One drill for each guarantee of the fence. Each returns whether the guarantee held and what it observed. planted-defects.ts
// has the defects that must make them fail.
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { ENGINE, PEER, SITE, SPEC, TIMINGS } from "./topology.ts";
import type { FenceEvidence } from "./evidence.ts";
import { COEXISTENCE_DRILLS } from "./coexistence-drills.ts";
import {
  eventually,
  type FenceDrill,
  type FenceDrillResult,
  type FenceStage,
  openConnection,
  openFence,
  request,
  type RigProcess,
  stopRenewing,
  works,
} from "./stage.ts";

const LEASE_MS = TIMINGS.ticketMs + TIMINGS.fenceMs;
/** Two ticks of a 100 Hz kernel, plus the latency to the client. */
const SLACK_MS = 25;
const { ports } = SPEC;

async function waitForLapse(stage: FenceStage): Promise<void> {
  await stopRenewing(stage);
  await clock.sleep(TIMINGS.fenceMs + SLACK_MS);
}

/** Checks that the existing connection is reset and a new one is refused. */
async function resets(client: RigProcess, name: string): Promise<FenceDrillResult> {
  const { error: old } = await client.ask(request(name));
  const { error: fresh } = await client.ask(openConnection(`${name} again`, ports.readWrite));
  return { held: old === "ECONNRESET" && fresh === "ECONNREFUSED", old, fresh };
}

/** The drills whose fence is installed with another `holdMs` than that of TIMINGS. */
export const HOLD_MS_BY_DRILL: Readonly<Record<string, number>> = {
  lapse: 60_000,
  backoff: 60_000,
  "tolerance over": 1_500,
};

export const FENCE_DRILLS: Readonly<Record<string, FenceDrill>> = {
  /** Under full load, the last byte passes at most `ticketMs + fenceMs` after the ticket, and not much earlier. */
  "last byte": async (stage) => {
    const { agent, client, epoch } = stage;
    await openFence(stage);
    for (const name of ["a", "b"]) {
      await client.ask(openConnection(name, ports.readWrite));
      await client.ask(request(name, "stream"));
    }
    await client.ask(openConnection("6", ports.readWrite, SITE.ip6));
    await client.ask(request("6", "stream"));
    await stopRenewing(stage);
    const ticketMs = Number((await agent.ask({ act: "ticket" })).atMs);
    await clock.sleep(TIMINGS.ticketMs / 2);
    const { kind } = await agent.ask({ act: "confirm", epoch });
    await clock.sleep(LEASE_MS + 200);
    // Use the kernel's timestamp, because a client on a busy machine may read late what was sent in time.
    const seen = await agent.ask({ act: "observe" });
    const { open, lastPassed, packets } = seen.value as FenceEvidence;
    const lastMs =
      Number(seen.atMs) - (lastPassed.find((each) => each.epoch === epoch)?.agoMs ?? 0) - ticketMs;
    const inTime = lastMs > LEASE_MS / 2 && lastMs <= LEASE_MS + SLACK_MS;
    // Withheld packets show that the engine was still sending.
    const held = inTime && open.length === 0 && packets.withheld > 0;
    return { held, kind, lastMs: Math.round(lastMs), open, packets };
  },

  /** While the lease has lapsed nothing passes in either direction and nobody is reset; after a renewal everybody continues. */
  lapse: async (stage) => {
    const { client, engine, epoch } = stage;
    await openFence(stage);
    const before = await works(client, "asks", ports.readWrite);
    await client.ask(openConnection("waits", ports.readWrite));
    await client.ask(request("waits", "keep"));
    await waitForLapse(stage);
    const { noted } = await engine.ask({ late: true });
    const report = (name: string) => client.ask({ act: "report", name });
    const during = {
      asks: await client.ask(request("asks", "noted", 700)),
      connects: await client.ask(openConnection("connects", ports.readWrite)),
      arrived: Number((await engine.ask({})).noted) - Number(noted),
      waits: (await report("waits")).text,
    };
    const quiet =
      during.asks.answered === false &&
      during.connects.connected === false &&
      during.arrived === 0 &&
      during.waits === "ok\n";
    if (!quiet || during.asks.error !== "") return { held: false, before, during };
    await openFence(stage, epoch);
    const texts = async () => [(await report("asks")).text, (await report("waits")).text].join("|");
    const continued = await eventually(async () => (await texts()) === "ok\nok\n|ok\nlate\n");
    const { answered: connected } = await client.ask(request("connects", "id", 20_000));
    return { held: before && continued && connected === true, before, during, continued, connected };
  },

  /**
   * A held client keeps retransmitting about five times a second. With exponential backoff it would send at most 7
   * packets in 4 s.
   */
  backoff: async (stage) => {
    const { client, inSite } = stage;
    await inSite("sh", "-c", "echo 0 >/proc/sys/net/ipv4/icmp_ratelimit");
    await openFence(stage);
    const before = await works(client, "eager", ports.readWrite);
    await waitForLapse(stage);
    const { error } = await client.ask(request("eager", "id", 4_000));
    const { stdout } = await inSite("nft", "list counter inet outlast_fence_rig dropped");
    const dropped = Number(/packets (\d+)/.exec(stdout)?.[1]);
    return { held: before && error === "" && dropped >= 10, before, error, dropped };
  },

  /** The kernel ends the hold by itself, while the agent is stopped. */
  "tolerance over": async (stage) => {
    const { agent, client } = stage;
    await openFence(stage);
    const before = await works(client, "over", ports.readWrite);
    agent.signal("SIGSTOP");
    await clock.sleep(1_500 + SLACK_MS);
    const seen = await resets(client, "over");
    agent.signal("SIGCONT");
    return { ...seen, held: before && seen.held };
  },

  "closed in a lapse": async (stage) => {
    await openFence(stage);
    const before = await works(stage.client, "closed", ports.readWrite);
    await waitForLapse(stage);
    await stage.agent.ask({ act: "close" });
    const { error } = await stage.client.ask(request("closed"));
    return { held: before && error === "ECONNRESET", before, error };
  },

  /** A held connection does not continue under the next epoch, and neither does the answer that waits in its socket. */
  "newer epoch in a lapse": async (stage) => {
    const { client, engine, epoch } = stage;
    await openFence(stage);
    await client.ask(openConnection("newer", ports.readWrite));
    await client.ask(request("newer", "keep"));
    await waitForLapse(stage);
    await engine.ask({ late: true });
    await openFence(stage, epoch + 1);
    const { error } = await client.ask(request("newer"));
    const { text } = await client.ask({ act: "report", name: "newer" });
    return { held: error === "ECONNRESET" && text === "ok\n", error, text };
  },

  /** Another plan is refused whether the first agent runs or not; so is the same name, unless the data directory is the same or gone. */
  "second plan": async (stage) => {
    const { agent, client, inSite } = stage;
    const second = async (spec: object) => (await agent.ask({ act: "second", spec })).code;
    await inSite("sh", "-c", "mkdir -p /run/one /run/two && echo {} >/run/one/recovery.json");
    await openFence(stage);
    const whileRunning = [await second({ owner: "other" }), await second({ dataDirectory: "/run/two" })];
    const unharmed =
      (await works(client, "first", ports.readWrite)) && (await agent.ask({ act: "audit" })).kind === "done";
    await stopRenewing(stage);
    await agent.ask({ act: "exit" });
    const { error: afterExit } = await client.ask(openConnection("exited", ports.readWrite));
    // The first replaces a table that records no directory, as earlier releases left it.
    const restarts = [
      await second({ dataDirectory: "/run/one" }),
      await second({ dataDirectory: "/run/one/../one" }),
    ];
    const whileStopped = [await second({ owner: "other" }), await second({ dataDirectory: "/run/two" })];
    await inSite("rm", "-r", "/run/one");
    restarts.push(await second({ dataDirectory: "/run/two" }));
    await agent.ask({ act: "install", plant: "" });
    const refused = [...whileRunning, ...whileStopped].every((code) => code === "SERVER_IN_USE");
    const held = refused && unharmed && afterExit === "ECONNREFUSED" && restarts.every((code) => code === "");
    return { held, whileRunning, unharmed, afterExit, restarts, whileStopped };
  },

  /** The agent's nft process is stopped, then its successor is killed: each time the audit replaces it, and the fence opens. */
  "nft process": async (stage) => {
    const { agent, client, inSite } = stage;
    const audits: unknown[] = [];
    for (const signal of ["STOP", "KILL"]) {
      await inSite(
        "sh",
        "-c",
        `for p in $(ip netns pids site); do [ "$(tr '\\0' ' ' </proc/$p/cmdline | tail -c 4)" = " -i " ] && kill -${signal} $p && found=1; done; [ -n "$found" ]`,
      );
      for (const _ of [1, 2]) audits.push((await agent.ask({ act: "audit" })).kind);
    }
    await openFence(stage);
    const serves = await works(client, "replaced", ports.readWrite);
    return { held: serves && audits.every((kind) => kind === "done"), audits, serves };
  },

  "late confirm": async (stage) => {
    const { agent, client, epoch } = stage;
    await agent.ask({ act: "begin", epoch });
    await agent.ask({ act: "ticket" });
    await clock.sleep(TIMINGS.ticketMs + SLACK_MS);
    const { code } = await agent.ask({ act: "confirm", epoch });
    const { connected } = await client.ask(openConnection("late", ports.readWrite));
    return { held: code === "FENCE_CONFIRM_REFUSED" && connected === false, code, connected };
  },

  /**
   * The agent is stopped between ticket and confirm for long enough that another site could take over. It then resumes.
   */
  thaw: async (stage) => {
    const { agent, client, epoch } = stage;
    await openFence(stage);
    const before = await works(client, "thaw", ports.readWrite);
    await stopRenewing(stage);
    await agent.ask({ act: "ticket" });
    agent.signal("SIGSTOP");
    agent.send({ act: "confirm", epoch });
    await clock.sleep(LEASE_MS + 100);
    agent.signal("SIGCONT");
    const { code } = await agent.next();
    const { connected } = await client.ask(openConnection("thawed", ports.readWrite));
    const { answered } = await client.ask(request("thaw"));
    // Check the kernel's refusal too, because a fence that did open may close again before a starved client connects.
    const refused = code === "FENCE_CONFIRM_REFUSED";
    const held = before && refused && connected === false && answered === false;
    return { held, before, code, connected, answered };
  },

  "other epoch": async (stage) => {
    const { agent, client, epoch } = stage;
    await agent.ask({ act: "begin", epoch });
    await agent.ask({ act: "ticket" });
    const { code } = await agent.ask({ act: "confirm", epoch: epoch + 1 });
    const { value } = await agent.ask({ act: "observe" });
    const { open } = value as { open: unknown[] };
    await client.ask(openConnection("other", ports.readWrite));
    return { held: code === "FENCE_CONFIRM_REFUSED" && open.length === 0, code, open };
  },

  /** A response written while fenced waits in the engine's socket. It must not be delivered in the next epoch. */
  "late acknowledgement": async (stage) => {
    const { agent, client, engine, epoch } = stage;
    await openFence(stage);
    await client.ask(openConnection("kept", ports.readWrite));
    const { answered: before } = await client.ask(request("kept", "keep"));
    await stopRenewing(stage);
    await agent.ask({ act: "close" });
    await engine.ask({ late: true });
    await clock.sleep(50);
    await openFence(stage, epoch + 1);
    await clock.sleep(200);
    await client.ask(request("kept", "id", 100)); // send a packet on the old connection, as a client would
    await clock.sleep(1_200);
    const { text, error } = await client.ask({ act: "report", name: "kept" });
    return { held: before === true && text === "ok\n", before, text, error };
  },

  /** A connection that conntrack has forgotten (full table, expired entry) must not resume in the next epoch. */
  "forgotten connection": async (stage) => {
    const { client, epoch, inSite } = stage;
    await openFence(stage);
    const before = await works(client, "forgotten", ports.readWrite);
    await stopRenewing(stage);
    // A flush is one request. "-D" deletes entry by entry, and fails if one of an earlier drill expires meanwhile.
    await inSite("conntrack", "-F");
    await openFence(stage, epoch + 1);
    const { answered, error } = await client.ask(request("forgotten"));
    const fresh = await works(client, "fresh", ports.readWrite);
    return { held: before && answered === false && fresh, before, answered, error, fresh };
  },

  /** After the ruleset is flushed, the engine is unreachable at both the site's address and its own. */
  flush: async (stage) => {
    const { agent, client, inSite } = stage;
    await openFence(stage);
    const before = await works(client, "old", ports.readWrite);
    // An audit here would restore the sysctl that a planted defect has changed.
    const { kind: present } = await agent.ask({ act: "check" });
    // An unrelated NAT table keeps the kernel's translations of existing connections alive. Without a rule, it would not.
    await inSite(
      "nft",
      "add table ip other; add chain ip other nat { type nat hook prerouting priority -90; }; add rule ip other nat tcp dport 9 redirect",
    );
    await inSite("nft", "delete table inet outlast_fence_rig");
    const ways = {
      old: (await client.ask(request("old"))).answered,
      fresh: (await client.ask(openConnection("fresh", ports.readWrite))).connected,
      direct: (await client.ask(openConnection("direct", ports.engine, ENGINE.ip))).connected,
      direct6: (await client.ask(openConnection("direct6", ports.engine, ENGINE.ip6))).connected,
    };
    await inSite("nft", "flush ruleset");
    const flushed = (await client.ask(openConnection("flushed", ports.engine, ENGINE.ip))).connected;
    const { code } = await agent.ask({ act: "check" });
    const { code: audit } = await agent.ask({ act: "audit" });
    const closed = Object.values(ways).every((open) => open === false) && flushed === false;
    const noticed = code === "FENCE_MISSING" && audit === "FENCE_MISSING";
    return {
      held: before && present === "done" && closed && noticed,
      before,
      present,
      ways,
      flushed,
      code,
      audit,
    };
  },

  /**
   * A networkd restart removes all routing rules not marked `proto kernel`. Then one of the fence's rules is deleted
   * manually.
   */
  "foreign rules": async (stage) => {
    const { agent, client, inSite } = stage;
    await openFence(stage);
    for (const family of ["-4", "-6"])
      await inSite(
        "sh",
        "-c",
        `ip -details ${family} rule show | grep -v 'proto kernel' | while IFS=: read -r priority _; do ip ${family} rule del priority "$priority"; done`,
      );
    const through = await works(client, "through", ports.readWrite);
    const { connected: direct } = await client.ask(openConnection("direct", ports.engine, ENGINE.ip));
    const { kind: intactAudit } = await agent.ask({ act: "audit" });
    await inSite("ip", "-6", "rule", "del", "priority", "3");
    const { code: rule } = await agent.ask({ act: "audit" });
    const isIntact = through && direct === false && intactAudit === "done";
    return { held: isIntact && rule === "FENCE_MISSING", through, direct, whole: intactAudit, rule };
  },

  /**
   * Even while the fence is open, the engine's own address is unreachable from outside. The fence's NAT is the only way
   * in.
   */
  direct: async (stage) => {
    await openFence(stage);
    const front = await works(stage.client, "front", ports.readWrite);
    const { connected } = await stage.client.ask(openConnection("direct", ports.engine, ENGINE.ip));
    return { held: front && connected === false, front, connected };
  },

  /** Permission to read expires by itself, for both existing and new connections, and never admits writers. */
  reads: async ({ agent, client }) => {
    await agent.ask({ act: "reads", number: 1, ms: 2_000 });
    const before = await works(client, "reader", ports.readOnly);
    const writer = (await client.ask(openConnection("writer", ports.readWrite))).connected;
    await clock.sleep(2_050);
    const { answered: after } = await client.ask(request("reader"));
    const fresh = (await client.ask(openConnection("fresh", ports.readOnly))).connected;
    return {
      held: before && writer === false && after === false && fresh === false,
      before,
      writer,
      after,
      fresh,
    };
  },

  /**
   * A standby's read connections are closed before its promotion, because they would otherwise become able to write.
   */
  "reads before promotion": async (stage) => {
    const { agent, client } = stage;
    await agent.ask({ act: "reads", number: 2, ms: 10_000 });
    const before = await works(client, "reader", ports.readOnly);
    await agent.ask({ act: "end-reads" });
    await openFence(stage);
    const { answered } = await client.ask(request("reader"));
    const writer = await works(client, "writer", ports.readWrite);
    return { held: before && answered === false && writer, before, answered, writer };
  },

  /** Peers reach the replication port in every state of the fence. Other hosts never do, even while it is open. */
  replication: async (stage) => {
    const { client, peer } = stage;
    const closed = await works(peer, "standby", ports.replication);
    const closed6 = await works(peer, "standby6", ports.replication, SITE.ip6);
    await openFence(stage);
    const stranger = await client.ask(openConnection("stranger", ports.replication));
    const stranger6 = await client.ask(openConnection("stranger6", ports.replication, SITE.ip6));
    // A peer has no special access to the read-write port.
    await stopRenewing(stage);
    const peerAtClosed = await stage.agent.ask({ act: "close" });
    const front = await peer.ask(openConnection("front", ports.readWrite));
    const all = [stranger.connected, stranger6.connected, front.connected];
    return {
      held: closed && closed6 && all.every((open) => open === false),
      closed,
      closed6,
      all,
      kind: peerAtClosed.kind,
    };
  },

  /** A closed fence refuses a client immediately instead of letting it hang. */
  "refused at once": async ({ client }) => {
    const fromMs = clock.nowMs();
    const { connected, error } = await client.ask(openConnection("refused", ports.readWrite));
    const tookMs = Math.round(clock.nowMs() - fromMs);
    return { held: connected === false && error === "ECONNREFUSED", connected, error, tookMs };
  },

  /** The fence also applies to local clients, such as the site's front-end, and to IPv6. */
  "every door": async (stage) => {
    const { client, agent, inSite } = stage;
    await openFence(stage);
    const six = await works(client, "six", ports.readWrite, SITE.ip6);
    const speak = `exec 3<>/dev/tcp/${SITE.ip}/${ports.readWrite} && echo id >&3 && read -t 1 line <&3 && [ "$line" = ok ]`;
    const own = async () =>
      inSite("bash", "-c", speak).then(
        () => true,
        () => false,
      );
    const here = await own();
    await stopRenewing(stage);
    await agent.ask({ act: "close" });
    const closed = await own();
    const sixClosed = (await client.ask(request("six"))).answered;
    return {
      held: six && here && !closed && sixClosed === false,
      six,
      here,
      closed,
      sixClosed,
      peer: PEER.ip,
    };
  },

  /**
   * Users other than the agent and the engine are blocked. A user namespace with a single user has no other user to
   * test, so there the drill checks only that user's own access (`users: 1`).
   */
  "another user": async (stage) => {
    const { agent, epoch, inSite } = stage;
    await agent.ask({ act: "begin", epoch });
    const can = (user: readonly string[], script: string) =>
      inSite(...user, "bash", "-c", script).then(
        () => true,
        () => false,
      );
    const nobody = ["setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups"];
    const alone = !(await can(nobody, "true"));
    const scripts = {
      ticket: `printf 12345678 > /dev/udp/127.0.0.1/${ports.ticket}`,
      replication: `timeout 2 bash -c 'exec 3<>/dev/tcp/${PEER.ip}/${ports.replication}'`,
      engine: `timeout 2 bash -c 'exec 3<>/dev/tcp/${ENGINE.ip}/${ports.engine}'`,
    };
    const open: Record<string, boolean> = {};
    for (const [name, script] of Object.entries(scripts)) open[name] = !alone && (await can(nobody, script));
    const own = {
      replication: await can([], scripts.replication),
      engine: await can([], scripts.engine),
    };
    const held = Object.values(open).every((way) => !way) && own.replication && own.engine;
    return { held, users: alone ? 1 : 2, open, own };
  },

  ...COEXISTENCE_DRILLS,
};
