// Brings up the local member: bootstraps or clones its data, writes the workload's first epoch, and checks that the
// store is the one this agent knows. bootstrap-decision.ts makes the decisions.
import type { LeaseTimings } from "../../../core/failover/epoch-records.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import { abortAfter, type Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { tryWriting } from "../readiness/write-failures.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import type { DataMember } from "./data-member.ts";
import type { MemberActions } from "./actions.ts";
import { type AgentMetadataFile, isNewlyAdopted } from "./metadata.ts";
import type { FailoverPlan } from "../loop/options.ts";
import { fetchPeerData } from "../loop/peer-status.ts";
import {
  decideBootstrap,
  firstEpochRecords,
  mayWriteFirstEpoch,
  storeDistrustReason,
} from "./bootstrap-decision.ts";
import { type StoreClient, SWAP_OUTCOMES } from "../store/client.ts";
import { STORE_FORMAT_ENTRY, STATE_PREFIX, serialiseStateWrites } from "../store/state-records.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

export interface BootstrapOptions {
  readonly site: string;
  readonly plan: FailoverPlan;
  readonly member: DataMember;
  readonly metadataFile: AgentMetadataFile;
  readonly problems: ProblemBoard;
  readonly actions: MemberActions;
  readonly storeClient: StoreClient;
  readonly author: string;
  readonly acknowledgements: number;
  readonly timings: LeaseTimings;
  readonly state: () => FailoverState;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly log: Log;
}

export interface MemberBootstrap {
  run(): Promise<void>;
  highestRevision(): number;
  /** Returns why this view must not be trusted. Otherwise records the store's identity and returns null. */
  checkStore(view: ClusterView): string | null;
}

const POLL_MS = 300;
const SWAP_MAX_MS = 3_000;
const PERSIST_EVERY_MS = 10_000;

export function startMemberBootstrap(options: BootstrapOptions): MemberBootstrap {
  const {
    site,
    plan,
    member,
    metadataFile,
    problems,
    actions,
    storeClient,
    author,
    state,
    signal,
    clock,
    log,
  } = options;
  let highestRevision = metadataFile.current().store?.revision ?? 0;
  let persistedAtMs = -Infinity;
  let lastWaitReason: string | null = null;
  const awaitsAgentRole = () => isNewlyAdopted(metadataFile.current()) && state().member.role === "down";

  /** Makes the engine's settings match the persisted state before starting it. */
  async function reconcile(): Promise<void> {
    if (!(await member.hasData())) return;
    const { following, promoted } = metadataFile.current();
    const isPromotedProcess = promoted !== null && promoted.process === member.process();
    if (following === null && !isPromotedProcess) {
      const outcome = await member.perform({ kind: "follow", source: null }, abortAfter(5_000));
      if (outcome.kind !== "done" && outcome.failure.code !== "IS_PRIMARY")
        log.warning(`${outcome.failure.code}: ${outcome.failure.what}`);
    }
    member.start();
  }

  async function decide(): Promise<void> {
    const hasData = await member.hasData();
    const { view } = state();
    const { candidates, members } = plan;
    const mayBootstrap = !hasData && view !== null && view.epoch === null && candidates[0] === site;
    const others = mayBootstrap ? members.filter(({ name }) => name !== site) : [];
    const peers = await Promise.all(
      others.map(async (peer) => ({
        site: peer.name,
        data: await fetchPeerData(peer, "member", signal, clock),
      })),
    );
    const staysEmpty = !plan.hasStandbys && metadataFile.current().emptiedFor === null;
    const decision = decideBootstrap({
      site,
      candidates,
      hasData,
      awaitsAgentRole: awaitsAgentRole(),
      staysEmpty,
      view,
      peers,
    });
    const waitReason = "because" in decision ? decision.because : null;
    if (waitReason !== null && waitReason !== lastWaitReason) log.info(`waiting: ${waitReason}`);
    lastWaitReason = waitReason;
    if (decision.kind === "found") actions.offer({ do: "found" });
    else if (decision.kind === "seed" || decision.kind === "follow")
      actions.offer({
        do: "follow",
        primary: decision.primary,
        epoch: decision.epoch,
        isPrefixOfPrimary: false,
      });
    else if (decision.kind === "start") await writeFirstEpoch(view);
  }

  async function writeFirstEpoch(view: ClusterView | null): Promise<void> {
    if (view === null || view.epoch !== null || plan.candidates[0] !== site) return;
    const reading = await member.observe(abortAfter(1_000));
    const replication = reading.kind === "known" ? reading.value.replication : undefined;
    if (replication === undefined || replication.replaying) return;
    if (!mayWriteFirstEpoch({ site, candidates: plan.candidates, view }, replication)) return;
    await metadataFile.update(({ sealedEpoch }) => ({ sealedEpoch: Math.max(1, sealedEpoch) }));
    const keys = ["lease", "epoch", "opened"];
    const swapOutcome = await storeClient.swap(
      author,
      `first-${currentHost().newId()}`,
      {
        compare: keys.map((name) => ({ key: STATE_PREFIX + name, revision: 0 })),
        write: [
          STORE_FORMAT_ENTRY,
          ...serialiseStateWrites(firstEpochRecords(site, options.acknowledgements, options.timings)),
        ],
      },
      AbortSignal.any([signal, abortAfter(linkTimeoutMs(SWAP_MAX_MS, "storeRequest", storeClient))]),
    );
    log.info(`initialising the workload in the consensus store: ${SWAP_OUTCOMES[swapOutcome.kind]}`);
  }

  function persistStoreIdentity(view: ClusterView): void {
    const knownStore = metadataFile.current().store;
    const epoch = view.epoch?.value.epoch ?? 0;
    const isDue = clock.nowMs() - persistedAtMs >= PERSIST_EVERY_MS;
    if (knownStore !== null && knownStore.epoch === epoch && !isDue) return;
    persistedAtMs = clock.nowMs();
    const { storeId: id, revision: readRevision, storeGeneration = 1 } = view;
    const writing = metadataFile.update(() => ({
      store: { id, revision: readRevision, epoch, generation: storeGeneration },
    }));
    void tryWriting(problems, "recovery.json", writing).then((written) => {
      if (!written) persistedAtMs = -Infinity;
    });
  }

  return {
    highestRevision: () => highestRevision,
    checkStore(view) {
      // A retired agent's reads are not ordered with its successor's, so only the successor uses the record.
      const lastEpoch = state().member.logHistory.at(-1)?.branch ?? 0;
      const distrustReason = signal.aborted
        ? null
        : storeDistrustReason(metadataFile.current().store, view, lastEpoch);
      if (distrustReason !== null) return distrustReason;
      highestRevision = Math.max(highestRevision, view.revision);
      if (!signal.aborted) persistStoreIdentity(view);
      return null;
    },
    async run() {
      await reconcile();
      actions.markReconciled();
      while (!signal.aborted) {
        const isDue = member.process() === null || state().view?.epoch === null || awaitsAgentRole();
        await tryWriting(problems, "the first epoch", isDue ? decide() : Promise.resolve());
        await coalescedSleep(clock, POLL_MS, signal);
      }
    },
  };
}
