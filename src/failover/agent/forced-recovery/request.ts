// Handles `outlast failover --lost` for plans with three or more sites (docs/how-to/outage.md#the-majority-is-lost). The only change that
// it makes is one file, which tells the restarted agent to replace the store (../store/replacement.ts).
import * as z from "zod";
import type { AgentStatus } from "../../../core/api/agent.ts";
import type { ForcedRecovery } from "../../../core/api/agent-workflows.ts";
import { firstEpochOfGeneration } from "../../../core/failover/epoch-generations.ts";
import { PORTS } from "../../../core/plan/plan.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { WorkflowHandlers } from "../api/server.ts";
import { LOG_POSITIONS_KEY, parseLogPositions } from "../lease/log-publisher.ts";
import { fetchPeerStatus, type PeerAgent } from "../loop/peer-status.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { type SeedEntry, synchronousSetIn } from "../store/generations.ts";
import { readStoreCopy, storeCopyFile } from "../store/local-copy.ts";
import { newerEpochRefusal } from "../store/rebuild-checks.ts";
import { writeStoreReplacement } from "../store/replacement.ts";
import { generationOf } from "./record.ts";
import {
  describePossibleLoss,
  forcedRecoveryRefusal,
  type ForcedRecoveryInputs,
  isAlreadyForced,
  type LastContact,
  logEndOf,
  type SiteFacts,
  STORE_DOWN_MS,
} from "./refusal.ts";
import { forcedRecoveryEntries } from "./seed.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

export interface ForcedRecoveryOptions
  extends Pick<
    AgentContext,
    "site" | "plan" | "peerStores" | "decisions" | "problems" | "clock" | "log" | "signal"
  > {
  readonly workload: string;
  readonly storeDirectory: string;
  readonly ownStatus: () => AgentStatus;
  readonly storeReadAtMs: () => number | null;
  readonly suspend: (reason: string) => void;
  readonly restartRequested: () => void;
}

const PEER_TIMEOUT_MS = 1_500;
const POLL_MS = 50;

const siteFactsOf = ({ site, member, recovery }: AgentStatus): SiteFacts | "unreadable" =>
  recovery === undefined ? "unreadable" : { ...recovery, site, hasData: member.data !== "empty" };

async function probeSite(peer: PeerAgent, signal: AbortSignal): Promise<SiteFacts | "silent" | "unreadable"> {
  const [status, ...openPorts] = await Promise.all([
    fetchPeerStatus(peer, signal, PEER_TIMEOUT_MS),
    ...[PORTS.agent, PORTS.storePeer].map((port) =>
      currentHost().acceptsConnections(peer.address, port, linkTimeoutMs(PEER_TIMEOUT_MS, "message", peer)),
    ),
  ]);
  if (typeof status !== "string") return siteFactsOf(status);
  return openPorts.includes(true) ? "unreadable" : "silent";
}

function lastContactIn(entries: readonly SeedEntry[]): LastContact {
  const synchronousSet = synchronousSetIn(entries);
  const published = parseLogPositions(entries.find(({ key }) => key === LOG_POSITIONS_KEY)?.value);
  const isCurrent = published !== null && published.epoch === synchronousSet?.epoch;
  return { synchronousSet, primaryPosition: isCurrent ? (published.samples.at(-1)?.position ?? null) : null };
}

export function forcedRecoveryHandler(
  options: ForcedRecoveryOptions,
): NonNullable<WorkflowHandlers["rebuildStore"]> {
  const { site, plan, decisions, storeReadAtMs, clock, log, signal } = options;
  const startedAtMs = clock.nowMs();
  let begun: ForcedRecovery | null = null;

  /** The same rules as for a seal (../../state-machine/publish-seal.ts). Otherwise the new store would never get a primary. */
  function promotionObstacle({ member, settings }: FailoverState): string | null {
    if (!settings.candidateSites.includes(site))
      return "the plan does not list it as a candidate; change the plan and restart its agent";
    if (member.isDelayed === true)
      return "it replays with a delay; remove the delay from the plan and restart its agent";
    if (member.hasDiverged === true) return "it has writes that did not come from the primary";
    const problem = options.problems.all().find(({ promotion }) => promotion === "never");
    return problem === undefined ? null : `${problem.what}; ${problem.next}`;
  }

  /** Waits until the store has either answered again or been silent for long enough. */
  function awaitStoreVerdict(): Promise<unknown> {
    const lastReadAtMs = storeReadAtMs();
    const timeoutMs = Math.max(0, (lastReadAtMs ?? startedAtMs) + STORE_DOWN_MS + POLL_MS - clock.nowMs());
    return waitUntil(() => storeReadAtMs() !== lastReadAtMs, {
      clock,
      intervalMs: POLL_MS,
      timeoutMs,
      signal,
    });
  }

  /** A damaged copy counts as none, which the description of the loss reports. Nothing could repair it without a quorum. */
  async function readCopiedEntries(): Promise<readonly SeedEntry[]> {
    const { view, distrustReason } = decisions.state();
    const file = storeCopyFile(options.storeDirectory);
    try {
      return (await readStoreCopy(file, distrustReason === null ? view : null)) ?? [];
    } catch (cause) {
      if (!(cause instanceof SyntaxError || cause instanceof z.ZodError)) throw cause;
      // The parser's message may quote the file, which holds the engine's password.
      log.warning(`${file} is damaged, and is ignored`);
      return [];
    }
  }

  return async ({ lost, by, reason, workload, lastEpoch }) => {
    if (typeof lost === "string")
      return { refused: "this plan has more than two sites: give the lost ones as a list" };
    if (workload !== undefined && workload !== options.workload)
      return { refused: `this agent runs the workload ${options.workload}, not ${workload}` };
    const peers = plan.voters.filter(({ name }) => name !== site);
    const [others] = await Promise.all([
      Promise.all(peers.map(async (peer) => [peer.name, await probeSite(peer, signal)] as const)),
      awaitStoreVerdict(),
    ]);
    const copiedEntries = await readCopiedEntries();
    const lastContact = lastContactIn(copiedEntries);
    const outdated = newerEpochRefusal(lastEpoch, options.ownStatus());
    if (outdated !== null) return outdated;
    const own = siteFactsOf(options.ownStatus());
    if (own === "unreadable") throw new RangeError("a failover agent reported no recovery status");
    const { hasStandbys } = plan;
    const inputs: ForcedRecoveryInputs = {
      own,
      others: new Map(others),
      lost: [...new Set(lost)],
      hasRival: lost.some((name) => options.peerStores.lastSeen(name)?.relation === "conflicting"),
      promotionObstacle: promotionObstacle(decisions.state()),
      restoresBackup: !hasStandbys && lastContact.synchronousSet?.primary !== site,
    };
    const withoutChange = (generation: number, what: string) => ({
      response: { site, generation, what },
      onResponseSent: () => {},
    });
    const earlier = begun ?? (isAlreadyForced(inputs) ? (own.store.forcedRecovery ?? null) : null);
    if (earlier !== null)
      return withoutChange(
        earlier.generation,
        `${earlier.by} has already forced this recovery, at ${earlier.at}`,
      );
    const refusal = forcedRecoveryRefusal(inputs);
    if (refusal !== null) return { refused: refusal };

    const generation = generationOf(own.store.forcedRecovery) + 1;
    const possibleLoss = describePossibleLoss(inputs, lastContact);
    if (workload === undefined) return withoutChange(generation, possibleLoss);
    const recovery = { generation, site, lost: [...inputs.lost], by, reason, at: clock.wall(), possibleLoss };
    const entries = forcedRecoveryEntries({
      recovery,
      copiedEntries,
      lastSynchronousSet: lastContact.synchronousSet,
      firstEpoch: firstEpochOfGeneration(generation, plan.voters.indexOf(plan.self)),
      logEpoch: inputs.restoresBackup ? null : (logEndOf(own)?.epoch ?? null),
      hasStandbys,
      timings: plan.timings,
    });
    begun = recovery;
    await writeStoreReplacement(options.storeDirectory, {
      kind: "found",
      generation,
      entries,
      recovery,
    }).catch((cause: unknown) => {
      begun = null;
      throw cause;
    });
    log.warning(`${by} declared ${recovery.lost.join(", ")} lost (${reason}): ${possibleLoss}`);
    options.suspend(`${by} forced a recovery: this site is rebuilding the consensus store`);
    const what = `rebuilding the consensus store as generation ${generation}`;
    return { response: { site, generation, what }, onResponseSent: options.restartRequested };
  };
}
