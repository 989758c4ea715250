// Implements `outlast unfence` for a site that was fenced, or that distrusts a replaced or rolled-back store. In the
// second case, epochs that only the logs contain are first written to the store (src/failover/state-machine/epoch-from-logs.ts), and the
// agent then restarts from the store's state.
import { type MemberLogEnd, rebuildEpochFromLogs } from "../../state-machine/epoch-from-logs.ts";
import type { DecisionLoop } from "../loop/decision-loop.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";
import type { FailoverPlan } from "../loop/options.ts";
import { fetchPeerStatus } from "../loop/peer-status.ts";
import type { StoreClient } from "../store/client.ts";
import { stateSwap } from "../store/state-records.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { abortAfter } from "../../../platform/runtime/clock.ts";
import { currentHost } from "../../host.ts";

export interface UnfenceOptions {
  readonly site: string;
  readonly plan: FailoverPlan;
  readonly metadataFile: AgentMetadataFile;
  readonly decisions: DecisionLoop;
  readonly storeClient: Pick<StoreClient, "swap" | "excessRoundTripMs">;
  readonly author: string;
  /** Restarts the agent, whose state belongs to another store. */
  readonly restartRequested: () => void;
  readonly signal: AbortSignal;
}

export type UnfenceResult = { readonly what: string } | { readonly refused: string } | "unknown";

const SWAP_MAX_MS = 3_000;

/** `beforeRestart` is awaited before the agent restarts. */
export type Unfence = (
  reason: string | null,
  beforeRestart?: (what: string) => Promise<unknown>,
) => Promise<UnfenceResult>;

export function createUnfence(options: UnfenceOptions): Unfence {
  const { site, plan, metadataFile, decisions, storeClient, author, signal } = options;

  async function collectLogEnds(): Promise<MemberLogEnd[]> {
    const { member } = decisions.state();
    const lastBranch = member.logHistory.at(-1);
    const ownLog = {
      site,
      epoch: lastBranch?.branch ?? 0,
      position: lastBranch?.upTo ?? 0,
      sealedEpoch: member.sealedEpoch,
    };
    const peers = plan.members.filter(({ name }) => name !== site && plan.candidates.includes(name));
    const peerLogs = await Promise.all(
      peers.map(async (peer): Promise<MemberLogEnd[]> => {
        const status = await fetchPeerStatus(peer, signal);
        const peerRecovery = typeof status === "string" ? undefined : status.recovery;
        // Skip a log whose end is not known now.
        if (
          peerRecovery?.logEpoch == null ||
          peerRecovery.position === null ||
          peerRecovery.applyDelayMs !== undefined
        )
          return [];
        const { logEpoch: epoch, position, sealedEpoch } = peerRecovery;
        return [{ site: peer.name, epoch, position, sealedEpoch }];
      }),
    );
    const isOwnLogUsable =
      lastBranch !== undefined && member.isDelayed !== true && plan.candidates.includes(site);
    return [...(isOwnLogUsable ? [ownLog] : []), ...peerLogs.flat()];
  }

  async function trustStore(
    reason: string | null,
    beforeRestart: (what: string) => Promise<unknown>,
  ): Promise<UnfenceResult> {
    const { view, distrustReason } = decisions.state();
    if (reason === null)
      return {
        refused: `${site} does not trust the consensus store: ${distrustReason}. To accept the store anyway, run the command again with --reason`,
      };
    if (plan.isSingleVoter)
      return {
        refused:
          "in a plan with two sites, choose the site to keep with 'outlast failover --to SITE --lost OTHER --reason TEXT'",
      };
    if (view === null) return "unknown";
    const storeEpoch = view.epoch?.value.epoch ?? 0;
    const settings = { ...plan, candidateSites: plan.candidates };
    const writes = rebuildEpochFromLogs(await collectLogEnds(), storeEpoch, settings, site);
    if (writes !== null && "refused" in writes) return writes;
    if (writes !== null) {
      const compare = (["epoch", "lease", "opened"] as const).map((key) => ({
        key,
        revision: view[key]?.revision ?? 0,
      }));
      const timeoutSignal = AbortSignal.any([
        signal,
        abortAfter(linkTimeoutMs(SWAP_MAX_MS, "storeRequest", storeClient)),
      ]);
      const swapOutcome = await storeClient.swap(
        author,
        currentHost().newId(),
        stateSwap({ compare, write: writes }),
        timeoutSignal,
      );
      if (swapOutcome.kind !== "swapped") return "unknown";
    }
    await metadataFile.update(() => ({ store: null }));
    const epochNote =
      writes === null
        ? ""
        : `; it was advanced to epoch ${writes.epoch?.epoch}, which the databases have reached`;
    const what = `the consensus store is trusted again${epochNote}`;
    await beforeRestart(what);
    options.restartRequested();
    return { what };
  }

  return async (reason, beforeRestart = async () => {}) => {
    if (metadataFile.current().fencedBecause === null && decisions.state().distrustReason !== null)
      return await trustStore(reason, beforeRestart);
    await metadataFile.update(() => ({ fencedBecause: null }));
    decisions.trust();
    const what = "the site is unfenced, and accepts writes if it becomes the primary";
    await beforeRestart(what);
    return { what };
  };
}
