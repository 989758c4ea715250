// An agent's part in checking that clients get through: it probes its own ports, judges what other hosts report about
// them, and probes the other sites in turn (docs/adr/0060-client-path-probes.md). No result starts a failover.
import { siteProblemJson } from "../../core/api/site-problem.ts";
import type { AgentStatus } from "../../core/api/agent.ts";
import type {
  ClientService,
  ProbeReport,
  ProbeResult,
  ProbeTarget,
  ServedPort,
} from "../../core/api/client-path.ts";
import { failing, type Problem } from "../../core/problem.ts";
import { dataSites, hasUserDatabases, type Plan } from "../../core/plan/plan.ts";
import { addressedSites, siteAddress } from "../../core/plan/site-address.ts";
import { hostPort } from "../../core/text/host-port.ts";
import { CONNECTION_REFUSED } from "../../platform/protocols/tcp/port-probe.ts";
import { coalescedSleep } from "../../platform/runtime/coalesced-sleep.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { newProblemBoard, type ProblemBoard } from "../agent/readiness/problem-board.ts";
import type { Fence } from "../fence/contract.ts";
import { openProbeHistory } from "./history-file.ts";
import { newLocalProbe } from "./local-probe.ts";
import {
  blockedPortProblems,
  isProbeDue,
  nextObservation,
  type Observation,
  outsideResults,
  PROBE_VALID_MS,
  standbyPortProblems,
} from "./observations.ts";
import { type ObserverOptions, observeSite } from "./observer.ts";
import { PROBE_INTERVAL_MS } from "./service-probe.ts";
import { OutlastError } from "../../core/outcome.ts";
import { newCheckErrors } from "./check-errors.ts";
import { currentHost } from "../host.ts";

export interface ClientPathOptions {
  readonly plan: Plan;
  readonly site: string;
  readonly dataDirectory: string;
  /** The engine behind this site's fence, or null if clients connect only to the front-end. */
  readonly engine: { readonly port: number; readonly passwordFile?: string | undefined } | null;
  /** The ports on which this site means to accept clients now. */
  readonly servedPorts: () => readonly ProbeTarget[];
  /** Present if the site has a fence. */
  readonly standby?: Pick<Fence, "hasRefused"> & {
    /** The port for writers, while the site is a standby that could be promoted. */
    readonly writePort: () => ProbeTarget | undefined;
    /** The site's readiness problems. */
    readonly problems: Pick<ProblemBoard, "report">;
  };
  readonly clock: Clock;
  readonly log: Pick<Log, "info" | "warning">;
  readonly signal: AbortSignal;
}

export interface ClientPath {
  /** Records an observer's results, and returns the ports that it should probe next. */
  receive(report: ProbeReport, sourceAddress: string): Promise<readonly ProbeTarget[]>;
  /** Returns null unless the site's own probe shows that the port is blocked. */
  localProblem(service: ClientService): Problem | null;
  /**
   * The cause, if the port resets the site's own probe, as a closed fence does. If the probe is only dropped, a firewall may
   * still admit real clients, so their route must stay.
   */
  refusal(service: ClientService): string | null;
  status(): NonNullable<AgentStatus["clientPath"]>;
  run(): Promise<unknown>;
}

export const FENCED_SERVICES = ["read-write", "read-only"] as const;
/** Gateways come and go, so one that no longer reports is forgotten. Nor does a silent site keep a standby from being ready. */
const SILENCE_MS = 30_000;
const OBSERVATIONS_MAX = 256;

const observerKey = ({ kind, name }: ProbeReport["observer"]): string => `${kind} ${name}`;
const keyOf = (observer: ProbeReport["observer"], service: ClientService): string =>
  `${observerKey(observer)} ${service}`;

export async function openClientPath(options: ClientPathOptions): Promise<ClientPath> {
  const { plan, site, engine, servedPorts, standby, clock, log, signal } = options;
  const address = siteAddress(plan, site);
  const peers =
    plan.probeFromSites === "never"
      ? []
      : addressedSites(dataSites(plan)).filter(({ name }) => name !== site);
  const isObserver = ({ kind, name }: ProbeReport["observer"]) =>
    kind === "gateway" || peers.some((peer) => peer.name === name);
  const servedTarget = (service: ClientService) => servedPorts().find((each) => each.service === service);
  const targets = (): ProbeTarget[] => [standby?.writePort() ?? [], servedPorts()].flat();
  const probe = await currentHost().loadServiceProbe(plan, { passwordFile: engine?.passwordFile });
  const localProbes = new Map(
    (engine === null ? [] : FENCED_SERVICES).map((service) => [
      service as ClientService,
      newLocalProbe({
        service,
        address,
        enginePort: engine?.port ?? 0,
        servedTarget: () => servedTarget(service),
        probe,
        clock,
        signal,
      }),
    ]),
  );

  const historyFile = await openProbeHistory(options.dataDirectory, log);
  const reachedPorts = historyFile.initial.reached.filter((each) =>
    isObserver({ kind: "site", name: each.site }),
  );
  const observations = new Map<string, Observation>();
  for (const { blocked, ...stored } of historyFile.initial.observations.filter(({ observer }) =>
    isObserver(observer),
  ))
    observations.set(keyOf(stored.observer, stored.service), {
      ...stored,
      epoch: blocked?.epoch ?? -1,
      blockedBecause: blocked?.because ?? null,
      isSuspect: false,
      reachedAtMs: null,
      reportedAtMs: clock.nowMs(),
    });
  const save = () =>
    historyFile.save({
      reached: reachedPorts,
      observations: currentObservations().map(
        ({ observer, service, port, isExpected, epoch, blockedBecause }) => ({
          observer,
          service,
          port,
          isExpected,
          blocked: blockedBecause === null ? null : { epoch, because: blockedBecause },
        }),
      ),
    });

  function currentObservations(): Observation[] {
    for (const [key, { observer, reportedAtMs }] of observations)
      if (observer.kind === "gateway" && clock.nowMs() - reportedAtMs > SILENCE_MS) observations.delete(key);
    return [...observations.values()];
  }

  /** The ledger's clients use its front-end, and a gateway forwards readers only if the plan says so. */
  const isProbedBy = ({ kind }: ProbeReport["observer"], service: ClientService): boolean =>
    service === "front-end" ||
    (hasUserDatabases(plan) &&
      (service === "read-write" || kind === "site" || plan.balancer.readers !== undefined));

  /** A failure counts only if the port was served throughout, and still answers on the site itself. */
  async function verifyServed(result: ProbeResult): Promise<ProbeResult | null> {
    const find = () =>
      targets().find(({ service, isFenced }) => service === result.service && isFenced !== true);
    const target = find();
    if (result.failure === null) return result;
    if (target?.token !== result.token) return null;
    const { kind } = await probe(address, target, signal);
    const isResponding = kind === "reply" || kind === "connected";
    return isResponding && find()?.token === result.token ? result : null;
  }

  const checkErrors = newCheckErrors(clock);

  async function hasRefused(sourceAddress: string): Promise<boolean | null> {
    try {
      const isRefused = (await standby?.hasRefused(sourceAddress)) ?? null;
      checkErrors.record("fence", null);
      return isRefused;
    } catch (error) {
      if (!(error instanceof OutlastError)) throw error;
      checkErrors.record("fence", {
        cause: `cannot check whether probes reach this standby's fence: ${error.failure.what}`,
        isTimeout: error.failure.code === "PROGRAM_TIMED_OUT",
      });
      return null;
    }
  }

  /** A firewall can refuse a connection just as the fence does, so only the fence knows whether the probe got through. */
  async function verifyFenced(result: ProbeResult, sourceAddress: string): Promise<ProbeResult | null> {
    const hasArrived = result.failure === CONNECTION_REFUSED && (await hasRefused(sourceAddress));
    if (hasArrived === null || standby?.writePort()?.token !== result.token) return null;
    return hasArrived ? { ...result, failure: null } : result;
  }

  const isOfStandbyPort = ({ service, reportedAtMs }: Observation): boolean =>
    service === standby?.writePort()?.service && clock.nowMs() - reportedAtMs <= SILENCE_MS;
  const gatewayProblems = new Map<string, { readonly problem: Problem; readonly atMs: number }>();

  function problems(): Problem[] {
    for (const [name, { atMs }] of gatewayProblems)
      if (clock.nowMs() - atMs > SILENCE_MS) gatewayProblems.delete(name);
    const servedObservations = currentObservations().filter((each) => !isOfStandbyPort(each));
    // Every site hears of a gateway's problem, and those that take writes report it.
    const takesWrites = servedPorts().some(({ service }) => service !== "read-only");
    return [
      ...blockedPortProblems(servedObservations, servedPorts(), address),
      ...checkErrors.problems(),
      ...(takesWrites ? [...gatewayProblems.values()].map(({ problem }) => problem) : []),
    ];
  }

  const board = newProblemBoard(log);
  function publishProblems(): void {
    board.report("client ports", problems());
    standby?.problems.report(
      "client port",
      standbyPortProblems(currentObservations().filter(isOfStandbyPort), address),
    );
  }

  function noteGatewayProblem({ observer: { name }, problem }: ProbeReport): void {
    gatewayProblems.delete(name);
    if (problem === undefined || gatewayProblems.size >= OBSERVATIONS_MAX) return;
    gatewayProblems.set(name, {
      problem: failing(problem.code, `on ${name}, ${problem.cause}`, `on ${name}, ${problem.remedy}`),
      atMs: clock.nowMs(),
    });
  }

  async function receive(report: ProbeReport, sourceAddress: string): Promise<readonly ProbeTarget[]> {
    const { observer, results, checkError } = report;
    if (!isObserver(observer)) return [];
    noteGatewayProblem(report);
    checkErrors.record(
      observerKey(observer),
      checkError === undefined ? null : { cause: `on ${observer.name}, ${checkError}` },
    );
    for (const reported of results.filter(({ service }) => isProbedBy(observer, service))) {
      const key = keyOf(observer, reported.service);
      const result = await (reported.isFenced === true
        ? verifyFenced(reported, sourceAddress)
        : verifyServed(reported));
      if (result === null || (!observations.has(key) && observations.size >= OBSERVATIONS_MAX)) continue;
      // If this site was admitted while the observer was the primary, the reverse is expected too.
      const hasReached =
        result.hasReached ||
        plan.probeFromSites === "always" ||
        reachedPorts.some((each) => each.site === observer.name && each.service === result.service);
      observations.set(
        key,
        nextObservation(observations.get(key), observer, { ...result, hasReached }, clock.nowMs()),
      );
    }
    // A gateway's last result is kept for as long as the gateway runs.
    for (const [key, each] of observations)
      if (observer.kind === "gateway" && observerKey(each.observer) === observerKey(observer))
        observations.set(key, { ...each, reportedAtMs: clock.nowMs() });
    publishProblems();
    await save();
    return targets().filter(
      ({ service, epoch }) =>
        isProbedBy(observer, service) &&
        (plan.probeFromSites === "always" ||
          isProbeDue(observations.get(keyOf(observer, service)), epoch, clock.nowMs())),
    );
  }

  /** Clients get through if another host has done so since the site's own probe began to fail. */
  function reachedFromOutsideAtMs(service: ClientService, sinceMs: number): number | null {
    const times = currentObservations().flatMap((each) =>
      each.service === service ? (each.reachedAtMs ?? []) : [],
    );
    const lastMs = Math.max(...times);
    return lastMs > sinceMs && clock.nowMs() - lastMs <= PROBE_VALID_MS ? lastMs : null;
  }

  function localProblem(service: ClientService): Problem | null {
    const blocked = localProbes.get(service)?.result()?.blocked ?? null;
    const port = servedTarget(service)?.port;
    if (blocked === null || port === undefined || reachedFromOutsideAtMs(service, blocked.sinceMs) !== null)
      return null;
    return failing(
      "CLIENT_PATH_BROKEN",
      `the database answers behind the fence, but a client on the site itself cannot connect to ${hostPort(address, port)} (${blocked.cause})`,
      `look in 'nft list ruleset' for a rule that blocks port ${port}, and run 'outlast check --preflight' on this site to test its fence; 'outlast switchover' moves the primary to another site`,
    );
  }

  function servedPort(target: ProbeTarget): ServedPort {
    const { service, port } = target;
    const nowMs = clock.nowMs();
    const local = localProbes.get(service)?.result()?.reached ?? null;
    return {
      service,
      port,
      // A front-end counts as served only while it answers the agent's polls, which use this address and port.
      localAgeMs: service === "front-end" ? 0 : local === null ? null : Math.round(nowMs - local.atMs),
      isHandshakeOnly: local?.isHandshakeOnly ?? false,
      ...outsideResults(currentObservations(), target, nowMs),
    };
  }

  /** Results expire, and the site's role changes, even if no report arrives. */
  async function keepPublishing(): Promise<void> {
    while (!signal.aborted) {
      publishProblems();
      await coalescedSleep(clock, PROBE_INTERVAL_MS, signal);
    }
  }

  const recordResult: ObserverOptions["recordResult"] = (peer, service, isReached) => {
    if (isReached && !reachedPorts.some((each) => each.site === peer && each.service === service)) {
      reachedPorts.push({ site: peer, service });
      saving = save();
    }
    return reachedPorts.some((each) => each.service === service);
  };
  // This forgets the sites that the plan no longer lets probe.
  let saving = save();
  await saving;
  const observerOptions = {
    observer: { kind: "site", name: site },
    probe,
    recordResult,
    clock,
    signal,
  } as const;

  return {
    receive,
    localProblem,
    refusal: (service) =>
      localProbes.get(service)?.result()?.blocked?.isReset === true
        ? (localProblem(service)?.what ?? null)
        : null,
    status() {
      const standbyPort = standby?.writePort();
      const outsideResult = standbyPort && outsideResults(currentObservations(), standbyPort, clock.nowMs());
      return {
        ports: servedPorts().map(servedPort),
        problems: problems().map(siteProblemJson),
        standbyReachedFrom: outsideResult?.reachedFrom,
      };
    },
    async run() {
      await Promise.all([
        ...[...localProbes.values()].map((local) => local.run()),
        ...peers.map((peer) => observeSite(peer, observerOptions)),
        keepPublishing(),
      ]);
      await saving;
    },
  };
}
