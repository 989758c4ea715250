// The agent for the `distributed` strategy. It supervises the site's member and front-end, and reports whether the site
// can commit. It needs no store, lease or fence, because the engine has its own replication protocol.
import { join } from "node:path";
import { siteProblemJson } from "../../core/api/site-problem.ts";
import { hostPort } from "../../core/text/host-port.ts";
import type { AgentStatus } from "../../core/api/agent.ts";
import { definiteError } from "../../core/outcome.ts";
import { addressedSites } from "../../core/plan/site-address.ts";
import type { SiteHealthReport } from "../../core/routing/health.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { Engine, EngineInstallation, MemberSpec } from "../../engines/contracts/engine.ts";
import { announceRestart } from "../../failover/agent/loop/peer-status.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { makeDirectory } from "../../platform/runtime/files/files.ts";
import type { Log } from "../../platform/runtime/log.ts";
import type { AgentDrillOptions } from "../../failover/agent/api/drills.ts";
import { newRepairAfterStart } from "./repair-after-start.ts";
import {
  factAgesMs,
  type FactAges,
  statusFacts,
  updateFactAges,
} from "../../failover/agent/api/fact-ages.ts";
import { frontendTargets, superviseFrontend } from "../../failover/agent/frontend.ts";
import { type ClientPath, openClientPath } from "../../failover/client-path/client-path.ts";
import { monitorLinks } from "../../failover/agent/link-monitor.ts";
import { type ConsensusMember, startConsensusMember } from "../../failover/agent/member/consensus-member.ts";
import { siteSecuring } from "../../failover/agent/securing.ts";
import { ETCD_PORTS } from "../../engines/etcd/ports.ts";
import { closePeerConnections } from "./peer-connections.ts";
import { waitForBacklog, fetchLacksWrites } from "./backlog-gate.ts";
import { startAgentServer } from "../../failover/agent/api/server.ts";
import { memberProcess } from "../../failover/agent/member/process.ts";
import { reclaimSpace } from "../../failover/agent/member/space-reclaim.ts";
import { distributedSiteReport } from "./site-report.ts";
import { AGENT_ROUTES } from "../../core/api/agent-routes.ts";

/** A peer that does not respond within this time is presumably down, and is not worth waiting for. */
const ANNOUNCE_TIMEOUT_MS = 500;

export interface DistributedAgentOptions {
  readonly plan: Plan;
  readonly site: string;
  readonly dataDirectory: string;
  readonly engine: Engine;
  readonly installed: EngineInstallation;
  /** The command line of the front-end. */
  readonly frontendArgv: readonly string[];
  readonly tokenFileOverride: string | null;
  readonly unsafeNoFsync: boolean;
  readonly unsafeClockSkewMs?: number;
  readonly unsafeNoHints?: boolean;
  readonly drills?: AgentDrillOptions | undefined;
  /** What the site's notifier has told, or null if none is running. */
  readonly told?: (() => object | null) | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

const POLL_INTERVAL_MS = 200;

/** Throws OutlastError (PORT_IN_USE, ADDRESS_MISSING, UNKNOWN_SITE). */
export async function startDistributedAgent(options: DistributedAgentOptions): Promise<AsyncDisposable> {
  const { plan, site, dataDirectory, engine, installed, clock, log } = options;
  const spec = memberSpec(options);
  await makeDirectory(dataDirectory);
  await using stack = new AsyncDisposableStack();
  const stop = new AbortController();
  let status: () => AgentStatus = () => {
    throw new RangeError("status was requested before the agent started");
  };
  let report: () => SiteHealthReport = () => ({
    site,
    ableToCommit: false,
    because: "starting",
    epoch: null,
  });
  let receiveProbeReport: ClientPath["receive"] = async () => [];
  // Bind the port first, so that two agents never supervise the same member.
  const peers = spec.members.filter(({ name }) => name !== site);
  const onPeerRestart = async (name: string, address: string) => {
    const peer = peers.find((one) => one.name === name && one.address === address);
    if (peer === undefined) return null;
    return engine.membership === undefined
      ? 0
      : await closePeerConnections(peer, engine.membership.peerPort, log);
  };
  let memberStatus: ConsensusMember["status"] = () => {
    throw new RangeError("the agent is still starting");
  };
  const securing = siteSecuring({
    dataDirectory,
    tokenFileOverride: options.tokenFileOverride,
    clock,
    log,
    self: spec,
    voters: spec.members,
    etcd: { member: { status: () => memberStatus() }, directory: dataDirectory, ports: ETCD_PORTS },
  });
  stack.use(
    await startAgentServer(spec.address, {
      site,
      plan: options.plan,
      status: () => status(),
      report: () => report(),
      peerRestarted: onPeerRestart,
      recordProbes: (...report) => receiveProbeReport(...report),
      drills: options.drills,
      told: options.told,
      ...(engine.kind === "etcd" && { securing }),
    }),
  );
  const wasStopped = (await memberProcess(options).attach()) === null;
  if (wasStopped) await announceRestart(site, peers, stop.signal, ANNOUNCE_TIMEOUT_MS);
  // This also applies to a site without data: peers queue their writes during its clone and send them afterwards.
  const hasToCatchUp = wasStopped && engine.activeActive?.deliversBacklogLater === true;
  const member = startConsensusMember({ plan, engine, installed, spec, dataDirectory, clock, log });
  memberStatus = member.status;
  const waitUntilCaughtUp = (signal: AbortSignal) =>
    waitForBacklog(
      {
        acceptsWrites() {
          const { observed } = member.status();
          return observed.kind === "known" && observed.value.quorum;
        },
        queryPeers: () => Promise.all(peers.map((peer) => fetchLacksWrites(peer, site, signal))),
        clock,
        log,
      },
      signal,
    );
  const repair = engine.activeActive?.repair;
  const repairJob =
    repair &&
    newRepairAfterStart({
      pid: () => member.status().pid,
      waitUntilCaughtUp,
      repair: (signal) => repair(spec, signal),
      clock,
      log,
    });
  const frontend = superviseFrontend({
    argv: options.frontendArgv,
    identityFile: join(dataDirectory, "frontend.process"),
    readyUrl: `http://${hostPort(spec.address, plan.balancer.port)}${AGENT_ROUTES.ready.path}`,
    ...(hasToCatchUp ? { untilStartAllowed: waitUntilCaughtUp } : {}),
    clock,
    log,
  });
  // Stop both in parallel, because the agent must exit within a second.
  stack.defer(async () => {
    await Promise.all([member[Symbol.asyncDispose](), frontend[Symbol.asyncDispose]()]);
  });
  const clientPath = await openClientPath({
    ...options,
    engine: null,
    servedPorts: () =>
      frontendTargets({ pid: frontend.pid(), report: frontend.report() }, plan.balancer.port, 0),
    signal: stop.signal,
  });
  receiveProbeReport = clientPath.receive;
  report = () =>
    distributedSiteReport(
      { site, member: member.status().observed, frontend: frontend.report() },
      clock.nowMs(),
    );
  let ages: FactAges = {};
  status = () => ({
    site,
    heldForMs: factAgesMs(ages, clock.nowMs()),
    engine: { kind: installed.engine, version: installed.version, source: installed.source },
    member: memberStatusOf(member.status()),
    frontend: { pid: frontend.pid(), report: frontend.report() },
    clientPath: clientPath.status(),
    problems: repairJob?.problems().map(siteProblemJson),
  });
  const probing = clientPath.run();
  const polling = (async () => {
    while (!stop.signal.aborted) {
      await Promise.all([member.poll(stop.signal), frontend.poll(stop.signal)]);
      ages = updateFactAges(ages, statusFacts(status(), report()), clock.nowMs());
      await clock.sleep(POLL_INTERVAL_MS, stop.signal);
    }
  })();
  const linkMonitoring = monitorLinks({ plan, site, peers, clock, log }, stop.signal);
  const spaceReclaiming = reclaimSpace({
    location: spec,
    space: engine.space,
    observed: () => member.status().observed,
    clock,
    log,
    signal: stop.signal,
  });
  const replicationUpkeep = (async () => {
    await engine.activeActive?.joinAndStayJoined(spec, plan, log, stop.signal);
    await repairJob?.run(stop.signal);
  })();
  stack.defer(async () => {
    stop.abort();
    await Promise.all([polling, probing, linkMonitoring, spaceReclaiming, replicationUpkeep]);
  });
  return stack.move();
}

const memberStatusOf = (status: ReturnType<ConsensusMember["status"]>): AgentStatus["member"] => ({
  ...status,
  observed:
    status.observed.kind === "unknown"
      ? status.observed
      : {
          ...status.observed,
          value: { ...status.observed.value, alarms: [...status.observed.value.alarms] },
        },
});

function memberSpec(options: DistributedAgentOptions): MemberSpec {
  const { plan, site, dataDirectory, unsafeNoFsync, unsafeClockSkewMs, unsafeNoHints } = options;
  const members = addressedSites(plan.sites);
  const self = members.find(({ name }) => name === site);
  if (self === undefined)
    throw definiteError(
      "UNKNOWN_SITE",
      2,
      `no site ${site} in plan ${plan.name}`,
      "--site",
      `use one of: ${members.map(({ name }) => name).join(", ")}`,
    );
  return {
    ...self,
    memberDirectory: join(dataDirectory, "member"),
    members,
    clusterState: "existing",
    ...(unsafeNoFsync ? { unsafeNoFsync } : {}),
    ...(unsafeClockSkewMs === undefined ? {} : { unsafeClockSkewMs }),
    ...(unsafeNoHints === true ? { unsafeNoHints } : {}),
  };
}
