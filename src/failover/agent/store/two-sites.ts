// Manages the store of a two-site plan (docs/explanation/failover.md). Only the member at the primary's site votes, so
// losing the other site stops nothing. If the voter fails, an operator declares it lost, and the store is rebuilt from
// the surviving copy. A site whose store may have been replaced trusts it only after the other site has responded or
// has been declared down.
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { Reading } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { STORE_DOWN_MS } from "../forced-recovery/refusal.ts";
import { tryWriting } from "../readiness/write-failures.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import type { WorkflowHandlers } from "../api/server.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";
import type { FailoverPlan } from "../loop/options.ts";
import { fetchPeerStatus } from "../loop/peer-status.ts";
import { readStoreCopy, storeCopyFile } from "./local-copy.ts";
import {
  epochInEntries,
  seedEntriesFrom,
  synchronousSetIn,
  decideStoreGeneration,
  type StoreGenerationDecision,
  type StoreIdentity,
} from "./generations.ts";
import type { StoreClient } from "./client.ts";
import type { StoreMember } from "./local-member.ts";
import { newerEpochRefusal, twoSiteLoss } from "./rebuild-checks.ts";
import { writeStoreReplacement } from "./replacement.ts";
import type { StoreRebuildRequest } from "../../../core/api/agent-workflows.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface TwoSiteStoreOptions {
  readonly site: string;
  readonly plan: FailoverPlan;
  readonly metadataFile: AgentMetadataFile;
  readonly storeClient: Pick<StoreClient, "read" | "excessRoundTripMs">;
  readonly storeMember: Pick<StoreMember, "status" | "voteAlone">;
  readonly storeDirectory: string;
  readonly storeReadAtMs: () => number | null;
  readonly ownStatus: () => AgentStatus;
  readonly decisions: DecisionLoop;
  /** Closes the fence and stops all cluster actions. */
  readonly suspend: (reason: string) => void;
  /** Restarts the agent, whose state belongs to the old store. */
  readonly restartRequested: () => void;
  readonly problems: ProblemBoard;
  readonly clock: Clock;
  readonly log: Log;
  readonly signal: AbortSignal;
}

export interface TwoSiteStore {
  isTrusted(): boolean;
  /** The operator decision that this site is waiting for, or null if there is none. */
  operatorAction(): string | null;
  readonly rebuildStore: NonNullable<WorkflowHandlers["rebuildStore"]>;
  run(): Promise<void>;
}

const POLL_MS = 900;
const SILENT_POLL_MS = 200;
const SILENT_MAX_MS = 300;
const STEP_MS = 100;
const READ_MAX_MS = 1_000;

function otherSite(site: string, { voters }: FailoverPlan) {
  const [other] = voters.filter(({ name }) => name !== site);
  if (other === undefined) throw new RangeError(`no other site than ${site}`);
  return other;
}

export function startTwoSiteStore(options: TwoSiteStoreOptions): TwoSiteStore {
  const { site, plan, metadataFile, storeClient, storeMember, storeReadAtMs, decisions, clock, log, signal } =
    options;
  const { problems, suspend } = options;
  const other = otherSite(site, plan);
  const copyFile = storeCopyFile(options.storeDirectory);
  let generationState: StoreGenerationDecision = "unconfirmed";
  let isOtherSilent = true;

  // If the store member kept running through an agent restart, this site cannot have missed a rebuild.
  const isTrusted = () =>
    generationState === "trusted" || (generationState === "unconfirmed" && storeMember.status().attached);

  async function otherStore(): Promise<Reading<StoreIdentity> & { readonly isServing: boolean }> {
    const sinceMs = clock.nowMs();
    const status = await fetchPeerStatus(other, signal, isOtherSilent ? SILENT_MAX_MS : READ_MAX_MS);
    const recovery = typeof status === "string" ? undefined : status.recovery;
    if (recovery === undefined)
      return { kind: "unknown", reason: typeof status === "string" ? status : "", sinceMs, isServing: false };
    const { id = null, generation = 1, inContact } = recovery.store;
    const isServing = recovery.distrust === null && (inContact === true || recovery.fenceOpenFor !== null);
    return { kind: "known", value: { id, generation }, atMs: clock.nowMs(), isServing };
  }

  async function checkGeneration(): Promise<void> {
    const otherReading = await otherStore();
    if (signal.aborted) return;
    const { store, otherSiteLost } = metadataFile.current();
    const ownStore = { id: store?.id ?? null, generation: store?.generation ?? 1 };
    const decision = decideStoreGeneration(ownStore, otherReading, otherSiteLost);
    isOtherSilent = otherReading.kind === "unknown";
    // Once the other site has confirmed this store, a later silence is a failure of that site or the link, and trust
    // remains.
    if (decision !== "unconfirmed" || generationState !== "trusted") generationState = decision;
    if (otherReading.kind === "known" && otherSiteLost && otherReading.value.id === ownStore.id)
      await metadataFile.update(() => ({ otherSiteLost: false }));
    if (generationState === "older" && otherReading.kind === "known")
      await joinOther(otherReading.value.generation);
    if (generationState === "conflicting")
      suspend(
        `split brain: ${site} and ${other.name} each have a consensus store that an operator bootstrapped; choose the site to keep with 'outlast failover --to SITE --lost OTHER --reason TEXT'`,
      );
  }

  async function joinOther(generation: number): Promise<void> {
    suspend(`an operator declared ${site} lost and failed over to ${other.name}: this site is rejoining`);
    await writeStoreReplacement(options.storeDirectory, { kind: "join", generation });
    options.restartRequested();
  }

  async function keepSoleVote(): Promise<void> {
    const isServing = () => {
      const { view } = decisions.state();
      const epochRecord = view?.epoch?.value;
      return (
        epochRecord?.phase === "opened" &&
        epochRecord.primary === site &&
        view?.control?.value.workflow == null
      );
    };
    let isSoleVoter = false;
    while (!signal.aborted) {
      await coalescedSleep(clock, POLL_MS, signal);
      if (!isServing()) isSoleVoter = false;
      while (isServing() && !isSoleVoter && !signal.aborted) {
        const step = await storeMember.voteAlone(signal);
        isSoleVoter = step.kind === "done" && step.value;
        if (isSoleVoter) log.info("this site now has the only voting member of the consensus store");
        await clock.sleep(step.kind === "done" ? STEP_MS : POLL_MS, signal);
      }
    }
  }

  async function rebuildStore(request: StoreRebuildRequest): ReturnType<TwoSiteStore["rebuildStore"]> {
    const { lost, by, reason, lastEpoch, allowDataLoss } = request;
    // A list only asks for an estimate of the loss (storeRebuildRequestSchema).
    const isPreview = Array.isArray(lost);
    const lostSite = String(lost);
    if (lostSite !== other.name) return { refused: `the other site is ${other.name}, not ${lostSite}` };
    const otherReading = await otherStore();
    if (otherReading.isServing)
      return {
        refused: `${lostSite} is not lost: its agent and the consensus store both answer. Run the command without --lost`,
      };
    const { generation: currentGeneration = 1 } = metadataFile.current().store ?? {};
    const withoutChange = (result: { readonly what: string; readonly needsLossAccepted?: boolean }) => ({
      response: { site, generation: currentGeneration, unchanged: true, ...result },
      onResponseSent: () => {},
    });
    const isAvailable =
      isTrusted() &&
      (await withTimeout(linkTimeoutMs(READ_MAX_MS, "storeRequest", storeClient), signal, storeClient.read))
        .kind === "done";
    const { leaseSighting, view } = decisions.state();
    const copiedEntries = isAvailable ? null : await readStoreCopy(copyFile, view);
    const status = options.ownStatus();
    const outdated = newerEpochRefusal(lastEpoch, status);
    if (outdated !== null) return outdated;
    if (isAvailable) {
      if (!isPreview) return withoutChange({ what: "the consensus store is available on this site" });
      const estimate = status.member.data === "empty" ? null : status.recovery?.loss;
      return withoutChange(
        estimate == null
          ? twoSiteLoss(status, view?.opened?.value ?? null, lostSite)
          : { what: estimate.words, needsLossAccepted: !estimate.within },
      );
    }
    if (copiedEntries === null)
      return { refused: "this site has no replica of the consensus store: it has never read the store" };
    const otherGeneration = otherReading.kind === "known" ? otherReading.value.generation : 1;
    const rebuild = {
      generation: Math.max(currentGeneration, otherGeneration) + 1,
      by,
      reason,
      at: clock.wall(),
      lost: lostSite,
    };
    const logEpoch = status.recovery?.logEpoch ?? 0;
    const entries = seedEntriesFrom(
      { copiedEntries, logEpoch, commitsWithoutStandby: plan.whenReplicaLost === "continue" },
      rebuild,
    );
    const synchronousSet = synchronousSetIn(entries);
    const loss = twoSiteLoss(status, synchronousSet, lostSite);
    if (isPreview) return withoutChange(loss);
    if (loss.needsLossAccepted && allowDataLoss === false)
      return {
        code: "WORKFLOW_REFUSED",
        refused: `the data loss is ${loss.what}; nothing was changed; to accept the data loss, run the command again with --allow-data-loss`,
      };
    await writeStoreReplacement(options.storeDirectory, {
      kind: "found",
      generation: rebuild.generation,
      entries,
    });
    const lastSeen =
      leaseSighting === null
        ? "never seen by this agent"
        : `last seen ${Math.round((clock.nowMs() - leaseSighting.firstSeenAtMs) / 1_000)} s ago`;
    const what = `bootstrapping the consensus store from this site's replica, at epoch ${epochInEntries(entries)}; ${lostSite} was ${lastSeen}`;
    log.warning(`${by} declared ${lostSite} lost (${reason}): ${what}`);
    return {
      response: { site, generation: rebuild.generation, what, lastEpoch: synchronousSet?.epoch ?? 0 },
      onResponseSent: options.restartRequested,
    };
  }

  return {
    isTrusted,
    operatorAction() {
      if (generationState === "older" || generationState === "conflicting") return null; // `distrust` gives the reason
      const command = `'outlast failover --to ${site} --lost ${other.name} --reason TEXT'`;
      if (!isTrusted())
        return `${other.name} does not answer, and may have been promoted without ${site}. If you are certain that it is down, run ${command}`;
      const atMs = storeReadAtMs();
      return isOtherSilent && (atMs === null || clock.nowMs() - atMs > STORE_DOWN_MS)
        ? `the voting member of the consensus store is on ${other.name}, which does not answer. If you are certain that it is down, run ${command}`
        : null;
    },
    rebuildStore,
    async run() {
      const pollOtherSite = async () => {
        while (!signal.aborted) {
          await tryWriting(problems, "the identity of the consensus store", checkGeneration());
          // If an operator was wrong, both sites serve until the first response, so poll quickly while the other site
          // is silent.
          if (isOtherSilent) await clock.sleep(SILENT_POLL_MS, signal);
          else await coalescedSleep(clock, POLL_MS, signal);
        }
      };
      await Promise.all([pollOtherSite(), keepSoleVote()]);
    },
  };
}
