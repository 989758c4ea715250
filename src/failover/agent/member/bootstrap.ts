// Brings up the local member: bootstraps or clones its data, writes the workload's first epoch, and checks that the
// store is the one this agent knows. bootstrap-decision.ts makes the decisions.
import { newId } from "../../../platform/runtime/random.ts";
import type { LeaseTimings } from "../../../core/failover/epoch-records.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { ClusterView } from "../../state-machine/cluster-view.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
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

export interface BootstrapOptions {
  readonly site: string;
  readonly plan: FailoverPlan;
  readonly member: DataMember;
  readonly memory: AgentMetadataFile;
  readonly problems: ProblemBoard;
  readonly actions: MemberActions;
  readonly stores: StoreClient;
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
  /** The highest known store revision. */
  floor(): number;
  /** Returns why this view must not be trusted. Otherwise records the store's identity and returns null. */
  strange(view: ClusterView): string | null;
}

const POLL_MS = 300;
const SWAP_MAX_MS = 3_000;
const PERSIST_EVERY_MS = 10_000;

export function startMemberBootstrap(options: BootstrapOptions): MemberBootstrap {
  const { site, plan, member, memory, problems, actions, stores, author, state, signal, clock, log } =
    options;
  let revision = memory.now().store?.revision ?? 0;
  let rememberedAtMs = -Infinity;
  let said: string | null = null;
  const awaitsAgentRole = () => isNewlyAdopted(memory.now()) && state().member.role === "down";

  /** Makes the engine's settings match the persisted state before starting it. */
  async function reconcile(): Promise<void> {
    if (!(await member.hasData())) return;
    const { following, promoted } = memory.now();
    const own = promoted !== null && promoted.process === member.process();
    if (following === null && !own) {
      const outcome = await member.perform({ kind: "follow", source: null }, AbortSignal.timeout(5_000));
      if (outcome.kind !== "done" && outcome.failure.code !== "IS_PRIMARY")
        log.warning(`${outcome.failure.code}: ${outcome.failure.what}`);
    }
    member.start();
  }

  async function decide(): Promise<void> {
    const hasData = await member.hasData();
    const { view } = state();
    const { candidates, members } = plan;
    const founds = !hasData && view !== null && view.epoch === null && candidates[0] === site;
    const others = founds ? members.filter(({ name }) => name !== site) : [];
    const peers = await Promise.all(
      others.map(async (peer) => ({
        site: peer.name,
        data: await fetchPeerData(peer, "member", signal, clock),
      })),
    );
    const staysEmpty = plan.policy.hasColdSites === true && memory.now().emptiedFor === null;
    const decision = decideBootstrap({
      site,
      candidates,
      hasData,
      awaitsAgentRole: awaitsAgentRole(),
      staysEmpty,
      view,
      peers,
    });
    const because = "because" in decision ? decision.because : null;
    if (because !== null && because !== said) log.info(`waiting: ${because}`);
    said = because;
    if (decision.kind === "found") actions.offer({ do: "found" });
    else if (decision.kind === "seed" || decision.kind === "follow")
      actions.offer({ do: "follow", primary: decision.primary, epoch: decision.epoch, fits: false });
    else if (decision.kind === "start") await writeFirst(view);
  }

  async function writeFirst(view: ClusterView | null): Promise<void> {
    if (view === null || view.epoch !== null || plan.candidates[0] !== site) return;
    const seen = await member.observe(AbortSignal.timeout(1_000));
    const own = seen.kind === "known" ? seen.value.replication : undefined;
    if (own === undefined || own.replaying) return;
    if (!mayWriteFirstEpoch({ site, candidates: plan.candidates, view }, own)) return;
    await memory.change(({ sealedEpoch }) => ({ sealedEpoch: Math.max(1, sealedEpoch) }));
    const names = ["lease", "epoch", "opened"];
    const swapped = await stores.swap(
      author,
      `first-${newId()}`,
      {
        compare: names.map((name) => ({ key: STATE_PREFIX + name, revision: 0 })),
        write: [
          STORE_FORMAT_ENTRY,
          ...serialiseStateWrites(firstEpochRecords(site, options.acknowledgements, options.timings)),
        ],
      },
      AbortSignal.any([signal, AbortSignal.timeout(SWAP_MAX_MS)]),
    );
    log.info(`initialising the workload in the consensus store: ${SWAP_OUTCOMES[swapped.kind]}`);
  }

  function remember(view: ClusterView): void {
    const known = memory.now().store;
    const epoch = view.epoch?.value.epoch ?? 0;
    const due = clock.nowMs() - rememberedAtMs >= PERSIST_EVERY_MS;
    if (known !== null && known.epoch === epoch && !due) return;
    rememberedAtMs = clock.nowMs();
    const { storeId: id, revision: read, generation = 1 } = view;
    const writing = memory.change(() => ({ store: { id, revision: read, epoch, generation } }));
    void tryWriting(problems, "recovery.json", writing).then((written) => {
      if (!written) rememberedAtMs = -Infinity;
    });
  }

  return {
    floor: () => revision,
    strange(view) {
      const { history } = state().member;
      const why = storeDistrustReason(memory.now().store, view, history.at(-1)?.branch ?? 0);
      if (why !== null) return why;
      revision = Math.max(revision, view.revision);
      remember(view);
      return null;
    },
    async run() {
      await reconcile();
      actions.reconciled();
      while (!signal.aborted) {
        const due = member.process() === null || state().view?.epoch === null || awaitsAgentRole();
        await tryWriting(problems, "the first epoch", due ? decide() : Promise.resolve());
        await coalescedSleep(clock, POLL_MS, signal);
      }
    },
  };
}
