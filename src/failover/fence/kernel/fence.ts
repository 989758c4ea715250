// Implements the kernel fence with nftables rules, policy routing, and datagrams that the rules turn into a lease.
// Changes are serialised, and each is one transaction. The installed fence needs no process: without tickets and
// confirmations, it closes.
import { isDeepStrictEqual } from "node:util";
import type { ErrorCode } from "../../../core/errors/catalogue.ts";
import { done, OutlastError, type Outcome, type Failure } from "../../../core/outcome.ts";
import type { NetworkTools } from "../../../platform/linux/network-tools.ts";
import { startFirewallCopies } from "../../../platform/linux/host-firewall/firewall-copies.ts";
import { listNftTable, type NftSession, startNftSession } from "../../../platform/linux/nftables.ts";
import { watchNftables } from "../../../platform/linux/nftables-watch.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import type { Fence } from "../contract.ts";
import { claimNamespace } from "./claim.ts";
import { type DatagramResult, openFenceDatagrams, wireNonce } from "./datagrams.ts";
import { FIREWALL_COPY_OWNER, installFenceRules } from "./install-rules.ts";
import { epochMark, readsMark } from "./marks.ts";
import {
  auditFenceRouting,
  enforceFenceSysctls,
  hasChangedSysctl,
  installFenceRouting,
  recordFenceSysctls,
} from "./install-routing.ts";
import {
  fenceChangeRules,
  fencedPorts,
  fenceRetimingRules,
  fenceTable,
  readRefreshRules,
  fenceProbeRules,
} from "./rules.ts";
import { newRefusalReader } from "./refusals.ts";
import { testFence } from "./self-test.ts";
import type { FenceSpec, FenceState } from "./spec.ts";

export interface KernelFenceOptions {
  readonly spec: FenceSpec;
  readonly tools: NetworkTools;
  readonly clock: Clock;
  readonly log?: Log;
  readonly signal?: AbortSignal;
  /** For positive controls only: rewrites every nft command, to plant a defect that the drill must detect. */
  readonly sabotage?: (commands: string) => string;
}

/**
 * The delay between our own change and listing the table again as the baseline for audits. A change by another process
 * within this time becomes part of the baseline, and no audit reports it. A missing table is still reported.
 */
const BASELINE_DELAY_MS = 1_000;

/**
 * Installs the fence, closed. Throws SERVER_IN_USE before changing anything. After PROGRAM_FAILED, SYSCTL_FAILED or
 * FENCE_ROUTING_TAKEN, the engine is unreachable.
 */
export async function startKernelFence(options: KernelFenceOptions): Promise<Fence> {
  const { tools, clock, log, sabotage = (commands) => commands } = options;
  let { spec } = options;
  const table = fenceTable(spec);
  let state: FenceState = { epoch: null, readerGeneration: null };
  await using stack = new AsyncDisposableStack();
  stack.use(await claimNamespace(tools, spec, options.signal));
  const siteAddresses = spec.addresses.map(({ site }) => site);
  const translatedPorts = { owner: FIREWALL_COPY_OWNER, addresses: siteAddresses, ports: fencedPorts(spec) };
  const firewall = stack.use(startFirewallCopies(tools, translatedPorts, clock));
  async function install(signal?: AbortSignal): Promise<void> {
    await firewall.guard(() => installFenceRules(tools, spec, state, { sabotage, signal }));
    await recordFenceSysctls(spec, log); // conntrack's sysctls exist only once the rules have loaded its module
    await enforceFenceSysctls();
    await installFenceRouting(tools, spec, clock, signal);
  }
  await install(options.signal);
  /** A firewall reload may replace the table with a saved one, which only an audit can tell from ours. */
  let wasTableDeleted = false;
  stack.use(
    watchNftables({
      tools,
      clock,
      ...(log && { log }),
      onChange(change) {
        firewall.notice(change);
        if (change?.table === table && change.isTableLevel && change.isDeletion) wasTableDeleted = true;
      },
    }),
  );

  const datagrams = stack.use(openFenceDatagrams());
  const session: NftSession = stack.use(await startNftSession(tools));
  /** Lists the table for audits, without set elements and counter values, which keep changing. */
  const listTable = () => listNftTable(tools, table, undefined, { family: "inet", elements: false });
  let baseline: string | null = await listTable();
  /** The baseline is refreshed after a delay, because starting a process is slow and changes are time-critical. */
  const stopController = new AbortController();
  let baselineRefresh: Promise<unknown> = Promise.resolve();
  let changeCount = 0;
  const refreshBaseline = () => {
    changeCount += 1;
    const ownChange = changeCount;
    baseline = null;
    baselineRefresh = clock.sleep(BASELINE_DELAY_MS, stopController.signal).then(async () => {
      if (ownChange !== changeCount || stopController.signal.aborted) return;
      // oxlint-disable-next-line outlast/no-discarded-error -- The next audit lists the table again, and reports a failure.
      const text = await listTable().catch(() => null);
      if (ownChange === changeCount) baseline = text;
    });
  };
  stack.defer(async () => {
    stopController.abort();
    await baselineRefresh;
  });

  const queue = serialQueue();
  const oneAtATime = <T>(action: () => Promise<Outcome<T>>) => queue(() => attempt(action, table));
  const transact = (commands: readonly string[], signal?: AbortSignal) =>
    session.transact(
      commands.map((command) => sabotage(command)).filter((command) => command !== ""),
      signal,
    );
  const change = (changes: Partial<FenceState>, signal?: AbortSignal) =>
    oneAtATime(async () => {
      const next = { ...state, ...changes };
      await transact(fenceChangeRules(spec, state, next), signal);
      state = next;
      refreshBaseline();
      return done(undefined);
    });

  const currentMark = () => (state.epoch === null ? 0 : epochMark(state.epoch));
  /** When each ticket that may still be alive was sent. */
  const ticketsAtMs = new Map<number, number>();
  const isTicketAlive = (nonce: number) =>
    clock.nowMs() - (ticketsAtMs.get(nonce) ?? Number.NEGATIVE_INFINITY) < spec.timings.ticketMs;
  /** If a firewall's drop hides the fence's verdict, `isValid` predicts it. The kernel still decides whether clients pass. */
  const sendRenewal = async (port: number, nonce: number, mark: number, isValid: () => boolean) => {
    const result = await datagrams.send(port, wireNonce(nonce), mark);
    return result === "refused" && (await datagrams.isLoopbackBlocked()) && isValid() ? "passed" : result;
  };
  const missingOutcome = (): Outcome =>
    failedOutcome({
      code: "FENCE_MISSING",
      what: "the fence's nftables rules were removed",
      where: `nftables table inet ${table}`,
      next: "keep the firewall from running 'flush ruleset' when it reloads",
    });

  const audit: Fence["audit"] = (signal) =>
    oneAtATime(async () => {
      wasTableDeleted = false;
      const listing = await listNftTable(tools, table, signal, { family: "inet", elements: false });
      if (listing === null) return missingOutcome();
      const differences = await auditFenceRouting(tools, spec, signal);
      if (differences.length > 0)
        return failedOutcome({
          code: "FENCE_MISSING",
          what: `the fence's policy routing is missing or changed, so packets may bypass the fence: ${differences.join("; ")}`,
          where: "ip rule, ip route show table local",
          next: "find out what changed the routing ('ip monitor rule'), and keep it from doing so",
        });
      const sysctls = await auditSysctls();
      if (sysctls.kind !== "done") return sysctls;
      baseline ??= listing; // if listing failed after a change
      if (listing === baseline) {
        await transact(fenceProbeRules(spec), signal);
        return done(undefined);
      }
      return failedOutcome({
        code: "FENCE_CHANGED",
        what: "another process changed the fence's nftables rules",
        where: `nftables table inet ${table}`,
        next: "keep firewall tools from changing this table, and from restoring a saved copy of it",
      });
    });

  const hasRefused = newRefusalReader(tools, table, clock);
  const ownedStack = stack.move();
  return {
    kind: "kernel",
    unfencedTraffic: unfencedTraffic(spec),
    beginEpoch: async (epoch, signal) => {
      epochMark(epoch);
      return epoch === state.epoch ? done(undefined) : change({ epoch }, signal);
    },
    ticket: async (nonce) => {
      for (const earlier of ticketsAtMs.keys()) if (!isTicketAlive(earlier)) ticketsAtMs.delete(earlier);
      ticketsAtMs.set(nonce, clock.nowMs());
      const result = await sendRenewal(spec.ports.ticket, nonce, currentMark(), () => state.epoch !== null);
      return datagramOutcome(
        result,
        "FENCE_TICKET_REFUSED",
        "the fence rejected a lease renewal: no epoch has begun, or the sender is not the agent's user",
        table,
      );
    },
    confirm: async (nonce, epoch) => {
      const isValid = () => epoch === state.epoch && isTicketAlive(nonce);
      const result = await sendRenewal(spec.ports.confirm, nonce, epochMark(epoch), isValid);
      return datagramOutcome(
        result,
        "FENCE_CONFIRM_REFUSED",
        `the fence rejected a lease confirmation: it arrived too late, or epoch ${epoch} is not the current epoch`,
        table,
      );
    },
    close: (signal) => change({ epoch: null }, signal),
    setPeers: (peers) =>
      oneAtATime(async () => {
        const next = { ...spec, addresses: spec.addresses.map((each) => ({ ...each, peers })) };
        if (isDeepStrictEqual(next, spec)) return done(undefined);
        await installFenceRules(tools, next, state, { sabotage, signal: undefined, clearing: "flush" });
        spec = next;
        refreshBaseline();
        return done(undefined);
      }),
    setTimings: (timings) =>
      oneAtATime(async () => {
        const next = { ...spec, timings };
        if (isDeepStrictEqual(next, spec)) return done(undefined);
        await transact(fenceRetimingRules(spec, next, state));
        spec = next;
        refreshBaseline();
        return done(undefined);
      }),
    allowReads: (generation, ttlMs, signal) => {
      readsMark(generation);
      return oneAtATime(async () => {
        const next = { ...state, readerGeneration: generation };
        const changeCommands =
          state.readerGeneration === generation ? [] : fenceChangeRules(spec, state, next);
        await transact([...changeCommands, ...readRefreshRules(spec, generation, ttlMs)], signal);
        state = next;
        if (changeCommands.length > 0) refreshBaseline();
        return done(undefined);
      });
    },
    endReads: async (signal) => {
      await queue(async () => undefined); // an admission may be on its way
      return state.readerGeneration === null ? done(undefined) : change({ readerGeneration: null }, signal);
    },
    hasRefused: async (address) => (state.epoch === null ? await hasRefused(address) : null),
    check: async () => {
      if (wasTableDeleted) return await audit();
      const result = await datagrams.send(spec.ports.confirm, 0, currentMark());
      if (result === "passed") return missingOutcome();
      return result === "refused" ? done(undefined) : notSent(result.error, table);
    },
    audit,
    repair: (signal) =>
      oneAtATime(async () => {
        await install(signal);
        changeCount += 1; // discards a pending listing
        baseline = await listTable();
        return done(undefined);
      }),
    selfTest: (signal) => testFence({ tools, clock, siteAddresses, signal }),
    firewallBypassProblem: firewall.problem,
    [Symbol.asyncDispose]: async () => {
      await queue(async () => undefined); // wait for queued changes
      // No renewal will follow, so clients are not held. If this fails, the kernel's timers close the fence and end the hold.
      if (state.epoch !== null || state.readerGeneration !== null)
        await change({ epoch: null, readerGeneration: null });
      await ownedStack.disposeAsync();
    },
  };
}

/** Restores a sysctl that was reset, for example by `sysctl --system`. If that is impossible, the fence is not safe. */
async function auditSysctls(): Promise<Outcome> {
  try {
    return done(await enforceFenceSysctls());
  } catch (error) {
    // An error of this process, such as too many open files, shows nothing about the kernel.
    if (!(error instanceof OutlastError) || !(await hasChangedSysctl())) throw error;
    return failedOutcome({
      code: "FENCE_CHANGED",
      what: `a kernel setting that the fence needs was changed: ${error.failure.what}`,
      where: error.failure.where,
      next: "find out what changed the setting, and restore it; in Kubernetes, delete the pod",
    });
  }
}

function datagramOutcome(result: DatagramResult, code: ErrorCode, what: string, table: string): Outcome {
  if (result === "passed") return done(undefined);
  if (result !== "refused") return notSent(result.error, table);
  const next = "none: the agent retries with the next lease renewal";
  return failedOutcome({ code, what, where: `nftables table inet ${table}`, next });
}

const notSent = (cause: Error, table: string): Outcome => ({
  kind: "unknown",
  failure: {
    code: "FENCE_DATAGRAM_NOT_SENT",
    definite: false,
    what: cause.message,
    where: `nftables table inet ${table}`,
    next: "check that the loopback interface of this network namespace is up",
    cause,
  },
});

async function attempt<T>(action: () => Promise<Outcome<T>>, table: string): Promise<Outcome<T>> {
  try {
    return await action();
  } catch (error) {
    if (error instanceof OutlastError)
      return { kind: error.failure.definite ? "failed" : "unknown", failure: error.failure };
    throw error instanceof Error ? error : new Error(`fence ${table}: ${String(error)}`);
  }
}

/** Describes the traffic that the fence does not stop, for status and evidence. */
function unfencedTraffic({ users, addresses, ports }: FenceSpec): string[] {
  const descriptions = [
    "Unix sockets are not fenced: any local user with access to the database's socket can connect.",
    "Local processes that run as the agent's or the database's user connect directly and are not fenced.",
    `Replication connections (port ${ports.replication}) from the other sites are never fenced; the database's own access rules restrict them.`,
    "While a host is suspended or a virtual machine is paused, its timers stop, and the fence keeps its state until it resumes.",
    "The root user can change the fence's rules; the agent's periodic audit detects this but cannot prevent it.",
  ];
  if (users.agent === users.engine)
    descriptions.push(
      "The agent and the database run as the same user, so any process of that user could keep the fence open.",
    );
  if (!addresses.some(({ family }) => family === "ip6"))
    descriptions.push("IPv6 is not fenced: the database must not listen on an IPv6 address.");
  if (!addresses.some(({ family }) => family === "ip"))
    descriptions.push("IPv4 is not fenced: the database must not listen on an IPv4 address.");
  return descriptions;
}

const failedOutcome = (failure: Omit<Failure, "definite">): Outcome => ({
  kind: "failed",
  failure: { ...failure, definite: true },
});
