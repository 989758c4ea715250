// Supervises a member of a distributed cluster. It adopts a running process, or bootstraps, starts or replaces the
// member as `decideMemberStart` decides:
//
//   attach? ──no──► check (own data, quorum, peers) ──► decide ──wait──► check again
//                                                         ├─replace─► through the other members, then check again
//                                                         └─start ──► running ──exit──► check again
import { join } from "node:path";
import type { Reading } from "../../../core/outcome.ts";
import type { MemberObservation } from "../../../engines/contracts/engine.ts";
import { orDiskFailure } from "../../../platform/runtime/files/disk-failure.ts";
import {
  type DataState,
  decideMemberStart,
  type MemberStartDecision,
  UNREADABLE_STARTS_MIN,
} from "./consensus-decision.ts";
import { type MemberProcessOptions, MEMBER_STOP_GRACE_MS } from "./process.ts";
import { asInherited, type SupervisedProcess, restartDelayMs } from "./supervise.ts";
import { consensusPeers, type ConsensusPeersOptions, type PeerSurvey } from "./consensus-peers.ts";
import { currentHost } from "../../host.ts";

/** `spec.cluster` is ignored, because it is decided here. */
export type ConsensusMemberOptions = MemberProcessOptions & ConsensusPeersOptions;

export interface ConsensusMemberStatus {
  readonly state: "waiting" | "replacing" | "running" | "stopped";
  readonly because: string;
  readonly pid: number | null;
  readonly attached: boolean;
  readonly data: DataState;
  readonly observed: Reading<MemberObservation>;
  /** The operator action required before the member can start, or null if there is none. */
  readonly asksPerson: string | null;
}

export interface ConsensusMember extends AsyncDisposable {
  status(): ConsensusMemberStatus;
  /** Polls the member once. */
  poll(signal: AbortSignal): Promise<void>;
  /** Ends the supervision, and returns the process, which keeps running. */
  detach(): Promise<SupervisedProcess | null>;
}

const WAIT_MS = 150;
/**
 * The retry interval for incompatible versions. Another site may be upgraded meanwhile; this one needs an agent
 * restart.
 */
const INCOMPATIBLE_RETRY_MS = 1_000;

export function startConsensusMember(options: ConsensusMemberOptions): ConsensusMember {
  const { plan, engine, installed, spec, dataDirectory, clock, log } = options;
  const stop = new AbortController();
  const peers = consensusPeers(options, stop.signal);
  const attachment = engine.attach(spec);
  const launcher = currentHost().memberProcess(options);
  const bootstrapMarkerFile = join(dataDirectory, "founding");
  const unknownReading = (reason: string): Reading<never> => ({
    kind: "unknown",
    reason,
    sinceMs: clock.nowMs(),
  });
  let status: ConsensusMemberStatus = {
    state: "waiting",
    because: "the agent has just started",
    pid: null,
    attached: false,
    data: "empty",
    observed: unknownReading("not checked yet"),
    asksPerson: null,
  };
  let running: SupervisedProcess | null = null;
  const detached = Promise.withResolvers<null>();
  let isDetached = false;
  let isReady = false;
  let failedStarts = 0;
  let startFailures: readonly string[] = [];
  let peerVersions: PeerSurvey["versions"] = [];
  let term = -1;
  let leader: string | null = null;

  const updateStatus = (change: Partial<ConsensusMemberStatus>) => {
    if (change.because !== undefined && change.because !== status.because)
      log.info(`${spec.name}: ${change.state ?? status.state}: ${change.because}`);
    status = { ...status, ...change };
  };

  async function readDataState(): Promise<DataState> {
    if (!(await engine.hasData(spec.memberDirectory))) return "empty";
    return (await currentHost().listDirectory(dataDirectory)).includes("founding") ? "founding" : "present";
  }

  async function decide(): Promise<MemberStartDecision> {
    peerVersions = [];
    const dataState = await readDataState();
    updateStatus({ data: dataState });
    // A member with data starts at once. Its membership is checked only after a failed start.
    if (dataState !== "empty") {
      const membership = failedStarts === 0 ? unknownReading("not checked") : await peers.queryMembership();
      return decideMemberStart({ dataState, membership, peers: [], startFailures });
    }
    const { versions, ...findings } = await peers.survey();
    peerVersions = versions;
    return decideMemberStart({ ...findings, dataState, bootstrapSite: options.bootstrapSite ?? null });
  }

  /** Whether the installed version is compatible with the data and the other sites. If not, the remedy is reported. */
  async function isVersionCompatible(): Promise<boolean> {
    const refusal = await engine.membership?.startRefusal(
      installed,
      peers.ownSpec(),
      peerVersions,
      stop.signal,
    );
    const operatorAction = refusal == null ? null : `${refusal.what}; ${refusal.next}`;
    if (refusal != null && operatorAction !== status.asksPerson)
      log.error(`${refusal.code} ${operatorAction}`);
    updateStatus(
      refusal == null
        ? { asksPerson: operatorAction }
        : { state: "waiting", because: refusal.what, asksPerson: operatorAction },
    );
    return refusal == null;
  }

  async function wait(because: string): Promise<void> {
    updateStatus({ state: "waiting", because });
    await clock.sleep(WAIT_MS, stop.signal);
  }

  async function replace(because: string): Promise<void> {
    updateStatus({ state: "replacing", because });
    const outcome = await engine.membership?.replace(peers.contactSpec(), stop.signal);
    if (outcome?.kind !== "done")
      return await wait(outcome?.failure.what ?? "this engine cannot replace a member");
    await currentHost().removeTree(spec.memberDirectory); // any remaining data belongs to the removed member
    startFailures = [];
    log.emit({ event: "member-replaced", member: spec.name, because });
  }

  async function runOnce(clusterState: "new" | "existing", because: string): Promise<void> {
    const members = await peers.initialMembers(clusterState, status.data);
    if (members === null) return await wait("the other members do not answer");
    if (clusterState === "new") await currentHost().writeFileAtomic(bootstrapMarkerFile, "");
    const launch = engine.launch(installed, { ...spec, members, clusterState }, plan);
    running = await launcher.start(launch);
    // The member may write data from now on, so stop reporting "empty" to peers.
    if (status.data === "empty") updateStatus({ data: clusterState === "new" ? "founding" : "present" });
    await untilExit(running, because);
  }

  async function untilExit(process: SupervisedProcess, because: string): Promise<void> {
    const { pid, attached } = process;
    running = process;
    isReady = false;
    updateStatus({ state: "running", because, pid, attached });
    log.emit({ event: "member-started", member: spec.name, pid, attached });
    if (stop.signal.aborted && !isDetached) await process.stop(MEMBER_STOP_GRACE_MS);
    const exit = await Promise.race([process.exited, detached.promise]);
    if (exit === null) return;
    const { code, signal } = exit;
    running = null;
    log.emit({ event: "member-exited", member: spec.name, code, signal });
    failedStarts = isReady ? 0 : failedStarts + 1;
    const exitDescription = signal ?? (code === null ? "exited" : `exited with code ${code}`);
    const output = isReady || stop.signal.aborted ? null : await launcher.lastOutput();
    startFailures = output === null ? [] : [...startFailures, output].slice(-UNREADABLE_STARTS_MIN);
    updateStatus({
      state: "stopped",
      because: output === null ? exitDescription : `${exitDescription}: ${output}`,
      pid: null,
      observed: unknownReading("not running"),
    });
    if (!stop.signal.aborted) await clock.sleep(restartDelayMs(failedStarts), stop.signal);
  }

  async function supervise(): Promise<void> {
    updateStatus({ data: await readDataState() });
    const attached = options.inherited ?? (await launcher.attach());
    if (attached !== null) await untilExit(attached, "still running from before the agent restarted");
    while (!stop.signal.aborted) {
      const decision = await decide();
      if (stop.signal.aborted) return;
      if (decision.kind !== "wait" && !(await isVersionCompatible()))
        await clock.sleep(INCOMPATIBLE_RETRY_MS, stop.signal);
      else if (stop.signal.aborted) return;
      else if (decision.kind === "wait") await wait(decision.because);
      else {
        const { because } = decision;
        const outcome = await orDiskFailure(
          decision.kind === "start" ? runOnce(decision.cluster, because) : replace(because),
        );
        if (outcome.kind !== "done") await wait(outcome.failure.what);
      }
    }
  }
  const supervision = supervise();

  async function poll(signal: AbortSignal): Promise<void> {
    const polledProcess = running;
    if (polledProcess === null) return;
    const observed = await attachment.observe(signal);
    const becomesReady = !isReady && observed.kind === "known" && observed.value.quorum;
    if (becomesReady && running === polledProcess) await currentHost().removeTree(bootstrapMarkerFile);
    if (running !== polledProcess) return; // the process has exited meanwhile
    // Update both at once, so that the status never shows a quorum without data.
    status = { ...status, observed, ...(becomesReady ? { data: "present" as const } : {}) };
    if (observed.kind === "unknown") return;
    const { value } = observed;
    if (value.term !== term || value.leader !== leader) {
      term = value.term;
      leader = value.leader;
      log.emit({ event: "term-changed", member: spec.name, term, leader });
    }
    if (becomesReady) {
      isReady = true;
      peers.markReady();
      failedStarts = 0;
      log.emit({ event: "member-ready", member: spec.name, role: value.role, term });
    }
  }

  return {
    status: () => status,
    poll,
    async detach() {
      isDetached = true;
      stop.abort();
      detached.resolve(null);
      await supervision;
      const process = asInherited(running);
      running = null;
      return process;
    },
    [Symbol.asyncDispose]: async () => {
      stop.abort();
      await running?.stop(MEMBER_STOP_GRACE_MS);
      await supervision;
      await attachment[Symbol.asyncDispose]();
    },
  };
}
