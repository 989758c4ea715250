// Implements a gateway's virtual IP with nftables, in this process's network namespace.
//
//    desired ─► marks (pure) ─► rules (pure) ─► one nft transaction ─► connections to failed sites are reset
//    nft monitor ─► part of our table was removed ─► compare, and restore the whole table
//
// Updates are applied one at a time, and only the newest pending one is kept. The table is removed on shutdown.
import { readSysctls, recordEarlierSysctls } from "../../../platform/linux/earlier-sysctls.ts";
import {
  removeFirewallCopies,
  startFirewallCopies,
} from "../../../platform/linux/host-firewall/firewall-copies.ts";
import { watchNftables } from "../../../platform/linux/nftables-watch.ts";
import { enableIpForwarding, forwardingSysctls } from "../../../platform/linux/ip-forwarding.ts";
import { familyOf } from "../../../platform/protocols/ip-address.ts";
import type { RoutingPlan } from "../../../core/plan/plan.ts";
import { listConntrackEntries, deleteConntrackEntries } from "../../../platform/linux/conntrack.ts";
import type { NetworkTools } from "../../../platform/linux/network-tools.ts";
import {
  nftFamily,
  applyNftScript,
  listNftTable,
  nftOwnedName,
  startNftSession,
} from "../../../platform/linux/nftables.ts";
import { type Clock, systemClock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { makeDirectory } from "../../../platform/runtime/files/files.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { DataPlane, DesiredPaths } from "../data-plane.ts";
import { startForwardingCheck } from "./forwarding-check.ts";
import {
  allowForeignSource,
  INJECTION_SYSCTLS,
  startPacketInjector,
  type PacketInjector,
} from "./packet-injector.ts";
import {
  INJECTION_DEVICE,
  vipPorts,
  vipTableChanges,
  removeVipTableScript,
  VIP_MARK_MASK,
  vipTableScript,
} from "./ruleset.ts";
import {
  lastMarkGeneration,
  newPortMarks,
  nextPortMarks,
  buildVipTable,
  withPlanSites,
} from "./port-marks.ts";
import type { Failure } from "../../../core/outcome.ts";

/** The monitor also reports our own changes, so the check waits until the connections have been reset. */
const CHECK_AFTER_MS = 200;
const RETRY_MS = 500;

export interface VirtualIp extends DataPlane {
  /** The last generation that was used. */
  generation(): number;
  /** Changes the sites from the next route on. The address and the ports must stay the same. */
  setPlan(plan: RoutingPlan): void;
}

export interface VirtualIpOptions {
  readonly plan: RoutingPlan;
  readonly region: string;
  /** The last generation that a previous run used. */
  readonly generation: number;
  /**
   * In a pod: its overlay address. The virtual IP is then the pod's own address, and the clients are behind a
   * Service's NAT.
   */
  readonly sourceAddress?: string;
  /** Records the sysctls to restore at uninstall. */
  readonly stateDirectory?: string | null;
  readonly tools: NetworkTools;
  readonly log: Log;
  readonly clock?: Clock;
}

export async function startVirtualIp(options: VirtualIpOptions): Promise<VirtualIp> {
  const { region, sourceAddress, tools, log, clock = systemClock } = options;
  let { plan } = options;
  let nextPlan = plan;
  const source = sourceAddress === undefined ? {} : { sourceAddress };
  const { virtualAddress } = plan.balancer;
  const table = nftOwnedName(region);
  const family = nftFamily(virtualAddress);
  const stopped = new AbortController();
  await using stack = new AsyncDisposableStack();
  if (options.stateDirectory != null) {
    const names = [...(await forwardingSysctls(tools, familyOf(virtualAddress))), ...INJECTION_SYSCTLS];
    await recordEarlierSysctls(await makeDirectory(options.stateDirectory), await readSysctls(names), log);
  }
  await enableIpForwarding(tools, familyOf(virtualAddress));
  const injector = stack.use(
    await startPacketInjector(tools, familyOf(virtualAddress), clock, {
      throughNat: sourceAddress !== undefined,
    }),
  );
  async function applySysctls(): Promise<void> {
    await enableIpForwarding(tools, familyOf(virtualAddress));
    if (family === "ip") await allowForeignSource(sourceAddress !== undefined);
  }
  const session = stack.use(await startNftSession(tools));
  const owner = `gateway_${region}`;
  stack.defer(async () => {
    await applyNftScript(tools, removeVipTableScript({ table, virtualAddress }));
    await removeFirewallCopies(tools, owner);
  });

  const existingEntries = await listConntrackEntries(tools, { serverAddress: virtualAddress });
  let portMarks = newPortMarks(
    plan,
    options.generation,
    existingEntries.map(({ mark }) => (mark & VIP_MARK_MASK) >>> 0),
  );
  let appliedTable = { ...buildVipTable(portMarks, table, plan, [], null), ...source };
  let serial: number | null = null;
  let applyError: string | null = null;
  /** nft's listing of the table as we last wrote it, or null if it has yet to be read. */
  let lastListing: string | null = null;
  const dnatSpec = {
    addresses: [virtualAddress],
    ports: vipPorts(appliedTable),
    exceptDevice: INJECTION_DEVICE,
  };
  const firewall = stack.use(startFirewallCopies(tools, { owner, ...dnatSpec }, clock));
  await firewall.guard(() => applyNftScript(tools, vipTableScript(appliedTable)));

  const applyPaths = async (desired: DesiredPaths) => {
    const startedAtMs = clock.nowMs();
    if (nextPlan !== plan) [plan, portMarks] = [nextPlan, withPlanSites(portMarks, nextPlan)];
    const next = nextPortMarks(portMarks, desired, table, plan);
    const desiredTable = { ...next.table, ...source };
    lastListing = null;
    try {
      await session.transact(vipTableChanges(appliedTable, desiredTable), stopped.signal);
    } catch (cause) {
      if (stopped.signal.aborted) return;
      // Another process may have removed part of the table, so rewrite all of it.
      log.warning(`virtual IP: ${errorMessage(cause)}`);
      await applyNftScript(tools, vipTableScript(desiredTable), stopped.signal);
    }
    portMarks = next.marks;
    appliedTable = desiredTable;
    if (serial !== desired.serial || next.killed.length > 0)
      log.emit({
        event: "route-applied",
        plane: "kernel",
        serial: desired.serial,
        tookMs: clock.nowMs() - startedAtMs,
      });
    serial = desired.serial;
    for (const { site, mark, ...readersFlag } of next.killed)
      void resetConnections({
        tools,
        injector,
        clock,
        mark,
        serverAddress: virtualAddress,
        signal: stopped.signal,
        onPoked: (count) =>
          log.emit({
            event: "connections-reset",
            site,
            ...readersFlag,
            count,
            tookMs: clock.nowMs() - startedAtMs,
          }),
      }).catch((cause: unknown) => {
        if (!stopped.signal.aborted)
          log.error(`cannot reset the connections to ${site}: ${errorMessage(cause)}`);
      });
  };

  const check = async () => {
    const listing = await listNftTable(tools, table, stopped.signal, { family });
    if (listing !== null && (lastListing === null || listing === lastListing)) {
      lastListing = listing;
      return;
    }
    await firewall.guard(() => applyNftScript(tools, vipTableScript(appliedTable), stopped.signal));
    lastListing = await listNftTable(tools, table, stopped.signal, { family });
    log.emit({
      event: "plane-repaired",
      plane: "kernel",
      because:
        listing === null ? `table ${table} was removed` : `table ${table} was modified by another process`,
    });
  };

  const queue = newQueue(
    (cause) => {
      applyError = cause === null ? null : cause.message;
      if (cause !== null && !stopped.signal.aborted) log.error(`virtual IP: ${cause.message}`);
    },
    applyPaths,
    check,
    () => clock.sleep(RETRY_MS, stopped.signal),
    stopped.signal,
  );
  queue.check();
  let checkTimer: NodeJS.Timeout | undefined;
  stack.defer(() => clearTimeout(checkTimer));
  stack.use(
    watchNftables({
      tools,
      clock,
      log,
      onChange(change) {
        firewall.notice(change);
        if (change === null) queue.check();
        else if (change.table === table && change.isDeletion)
          checkTimer ??= setTimeout(() => {
            checkTimer = undefined;
            queue.check();
          }, CHECK_AFTER_MS);
      },
    }),
  );
  stack.defer(async () => {
    stopped.abort();
    await queue.idle();
  });
  const forwarding = startForwardingCheck({
    plan,
    region,
    table,
    tools,
    injector,
    clock,
    log,
    signal: stopped.signal,
    hasRoute: () => appliedTable.shares.length > 0,
    // `sysctl --system` may have applied a hardened machine's own values again.
    onFailure: () => applySysctls().catch((cause: Error) => log.warning(`virtual IP: ${cause.message}`)),
  });
  stack.defer(async () => {
    stopped.abort();
    await forwarding.ended;
  });
  const owned = stack.move();
  return {
    apply: queue.put,
    setPlan: (changed) => void (nextPlan = changed),
    generation: () => lastMarkGeneration(portMarks),
    state: () => ({
      plane: "kernel",
      state: applyError ?? `table ${table}, ${appliedTable.dead.length} retired connection marks`,
      serial,
      problem:
        applyError === null
          ? (forwarding.problem() ?? firewall.problem())
          : rulesNotApplied(table, applyError),
    }),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** The previous rules may still forward packets, to a site that has lost the route. */
const rulesNotApplied = (table: string, cause: string): Failure => ({
  code: "FORWARDING_BLOCKED",
  definite: true,
  what: `the rules of the virtual IP cannot be updated: ${cause}`,
  where: `table ${table}`,
  next: "check that nft works on this gateway; the update is retried automatically",
});

interface Queue {
  put(desired: DesiredPaths): Promise<void>;
  check(): void;
  idle(): Promise<void>;
}

/**
 * Runs one task at a time, with at most one update and one check pending. A failed update is retried until a newer one
 * arrives, and a failed check until it succeeds, because no further event may announce the damage.
 */
function newQueue(
  onSettled: (failure: Error | null) => void,
  applyPaths: (desired: DesiredPaths) => Promise<void>,
  check: () => Promise<void>,
  pause: () => Promise<void>,
  signal: AbortSignal,
): Queue {
  let pendingUpdate: DesiredPaths | null = null;
  let isCheckPending = false;
  let running: Promise<void> | null = null;
  const work = async () => {
    while ((pendingUpdate !== null || isCheckPending) && !signal.aborted) {
      const next = pendingUpdate;
      pendingUpdate = null;
      if (next === null) isCheckPending = false;
      try {
        await (next === null ? check() : applyPaths(next));
        onSettled(null);
      } catch (cause) {
        onSettled(cause as Error);
        await pause();
        pendingUpdate ??= next;
        isCheckPending ||= next === null;
      }
    }
  };
  const ensureRunning = () => {
    running ??= work().finally(() => {
      running = null;
    });
    return running;
  };
  return {
    put: (desired) => {
      pendingUpdate = desired;
      return ensureRunning();
    },
    check: () => {
      isCheckPending = true;
      void ensureRunning();
    },
    idle: async () => {
      await running;
    },
  };
}

// Resets every connection that has a dead mark. The rules already reject its packets; a poke makes each client send
// one.
//
// The conntrack entries of connections in SYN_SENT are deleted before the poke, which makes the client resend its SYN
// within about 10 ms, as a new connection to a healthy site. Later passes poke only the surviving connections, and
// delete the entries of those that were reset, so that a client that reuses its port does not hit the dead mark (until
// then its SYN is dropped, and retransmitted after a second). Entries left after the last pass are deleted too; their
// packets are then rejected as part of an unknown connection.

/** Pause after each pass. */
const PASSES_MS = [100, 400, 1_000];
const CLOSED_STATES = new Set(["CLOSE", "TIME_WAIT"]);

interface ConnectionReset {
  readonly tools: NetworkTools;
  readonly injector: PacketInjector;
  readonly clock: Clock;
  readonly mark: number;
  readonly serverAddress: string;
  readonly signal: AbortSignal;
  /** Called after the first pass with the number of connections poked. */
  readonly onPoked: (count: number) => void;
}

async function resetConnections(reset: ConnectionReset): Promise<void> {
  const { tools, injector, clock, mark, serverAddress, signal } = reset;
  const filter = { serverAddress, mark: { value: mark, mask: VIP_MARK_MASK } };
  for (const [pass, pauseMs] of PASSES_MS.entries()) {
    const sequence = pass * 0x40000000;
    const connections = await listConntrackEntries(tools, filter, signal);
    const established = connections.filter(({ state }) => state !== "SYN_SENT" && !CLOSED_STATES.has(state));
    const opening = connections.filter(({ state }) => state === "SYN_SENT");
    const wasReset = connections.some(({ state }) => state === "CLOSE");
    // This call sends the first batch synchronously. It comes first because spawning a process takes longer than the
    // batch.
    const poking = injector.poke(established, sequence, signal);
    if (opening.length > 0) {
      const deleted = await deleteConntrackEntries(tools, { ...filter, state: "SYN_SENT" }, signal);
      await injector.poke(deleted, sequence, signal);
    }
    if (wasReset) await deleteConntrackEntries(tools, { ...filter, state: "CLOSE" }, signal);
    await poking;
    const count = established.length + opening.length;
    if (pass === 0) reset.onPoked(count);
    else if (count === 0) break;
    await clock.sleep(pauseMs, signal);
    if (signal.aborted) return;
  }
  await deleteConntrackEntries(tools, filter, signal);
}
