// Checks safety against what the fakes really did. It reads no state of an agent, and uses none of the production rules.
import type { AgentHistoryEntry } from "../../../src/core/api/agent-workflows.ts";
import { formatFailoverHistory } from "../../../src/failover/client/history.ts";
import type { WorkflowRecord } from "../../../src/failover/state-machine/workflows/advance.ts";
import type { WorkloadStatus } from "../../../src/failover/status/workload-status.ts";
import type { StoreSwap } from "../../../src/failover/store/contract.ts";
import { type FaultSpan, untrueCause } from "./causes.ts";
import { MEMBER_DIRECTORY, type Site, STORE_DIRECTORY } from "./cluster.ts";
import { databaseAt, databaseFilesAt, type LogRecord } from "./fakes/database-server.ts";
import type { World } from "./fakes/machine.ts";
import { storeFilesAt } from "./fakes/store-server.ts";
import type { FaultName } from "./faults.ts";
import { RPO_MS, type Scenario } from "./scenario.ts";

export type Violate = (rule: string, detail: string) => void;

interface AcknowledgedWrite {
  readonly record: LogRecord | undefined;
  readonly position: number;
  readonly atMs: number;
}

/** The first time that a site's fence opened for an epoch. */
export interface Opening {
  readonly site: Site;
  readonly epoch: number;
  readonly atMs: number;
  readonly lostCount: number;
  /** The time between the first lost write and the last one. */
  readonly lostMs: number;
}

export interface Oracle {
  readonly openings: readonly Opening[];
  /** When the last write was acknowledged. */
  acknowledgedAtMs(): number;
  acknowledgedCount(): number;
  onConfirmed(site: Site, epoch: number): void;
  onSwapped(swap: StoreSwap): void;
  /** Call the result when the fault ends. */
  onFault(name: FaultName, site: Site): () => void;
  /** Tries one write at every site, as clients with stale routes would. */
  write(): void;
  /** An operator accepts any loss. Call the result when the command has ended. */
  acceptLoss(): () => void;
  checkStatus(status: WorkloadStatus, sinceMs: number): void;
  checkHistory(items: readonly AgentHistoryEntry[]): void;
  /** Whether the store has recorded that a workflow or an operation of this requester was carried out. */
  wasCarriedOut(requester: string): boolean;
  /** Whether a workflow has ended that knew that the remaining sites might lack writes. */
  hasEstimatedLoss(): boolean;
  /** Whether no disk has any log of the last epoch that the store has opened. */
  isEpochLost(): boolean;
  checkFinalData(): void;
}

/** How old the observations behind a status may be, in addition to the time that the command took. */
const STATUS_AGE_MS = 1_000;

export function newOracle(
  world: World,
  scenario: Scenario,
  sitesOf: () => readonly Site[],
  violate: Violate,
): Oracle {
  const { time } = world;
  const allowedLossMs = scenario.plan.strategy.acknowledgements === 0 ? RPO_MS : -1;
  const openings: Opening[] = [];
  const faults: FaultSpan[] = [];
  const storeIds: string[] = [];
  const carriedOut = new Set<string>();
  let hasEstimatedLoss = false;
  let openedEpoch = 0;
  let acknowledged: AcknowledgedWrite[] = [];
  let acceptances: { hasEnded: boolean }[] = [];
  let [acknowledgedAtMs, acknowledgedCount, acknowledgedEpoch, lastGeneration] = [
    Number.NEGATIVE_INFINITY,
    0,
    0,
    0,
  ];

  /** Counts the stores that operators have rebuilt. Only the sites of the newest one are bound by the guarantees. */
  function generationOf({ machine }: Site): number {
    const id = storeFilesAt(machine, STORE_DIRECTORY)?.clusterId;
    if (id !== undefined && !storeIds.includes(id)) storeIds.push(id);
    return id === undefined ? storeIds.length - 1 : storeIds.indexOf(id);
  }

  function missingAt({ machine }: Site): AcknowledgedWrite[] {
    const log = databaseFilesAt(machine, MEMBER_DIRECTORY)?.log ?? [];
    return acknowledged.filter(({ record, position }) => log[position - 1] !== record);
  }

  function onConfirmed(site: Site, epoch: number): void {
    const generation = generationOf(site);
    const rival = sitesOf().find(
      (each) => each !== site && each.fence.openEpoch() !== null && generationOf(each) === generation,
    );
    if (rival !== undefined)
      violate("split brain", `the fences of ${site.name} and ${rival.name} are both open`);
    if (generation < lastGeneration) return;
    const last = openings.at(-1);
    if (last?.site === site && last.epoch === epoch && generation === lastGeneration) return;
    if (last !== undefined && epoch <= last.epoch && generation === lastGeneration)
      violate(
        "split brain",
        `${site.name} serves epoch ${epoch} after ${last.site.name} served epoch ${last.epoch}`,
      );
    const lost = missingAt(site);
    const lostMs = (lost.at(-1)?.atMs ?? 0) - (lost[0]?.atMs ?? 0);
    const isAccepted = acceptances.length > 0 || generation > lastGeneration;
    lastGeneration = generation;
    openings.push({ site, epoch, atMs: time.nowMs(), lostCount: lost.length, lostMs });
    world.trace("oracle", `${site.name} serves epoch ${epoch}, without ${lost.length} acknowledged writes`);
    if (lost.length > 0 && lostMs > allowedLossMs && !isAccepted)
      violate(
        "data loss",
        `${site.name} lacks ${lost.length} acknowledged writes of ${Math.round(lostMs)} ms, and nobody accepted that`,
      );
    acknowledged = acknowledged.filter((each) => !lost.includes(each));
  }

  function writeAt(site: Site): void {
    const [server, epoch] = [databaseAt(site.machine), site.fence.openEpoch()];
    if (epoch === null || server === undefined) return;
    server.process.deliver(() => {
      if (!server.isPrimary() || !server.hasEpoch() || server.isDrained) return;
      server.commit({ changes: [] }, true, (position) => {
        if (site.fence.openEpoch() !== epoch || generationOf(site) < lastGeneration) return;
        if (epoch !== acknowledgedEpoch) acceptances = acceptances.filter(({ hasEnded }) => !hasEnded);
        [acknowledgedAtMs, acknowledgedCount, acknowledgedEpoch] = [
          time.nowMs(),
          acknowledgedCount + 1,
          epoch,
        ];
        acknowledged.push({ record: server.files.log[position - 1], position, atMs: acknowledgedAtMs });
      });
    });
  }

  function checkStatus(status: WorkloadStatus, sinceMs: number): void {
    const wasOpen = (name: string | null) =>
      sitesOf().some((site) => site.name === name && site.fence.lastOpenAtMs() >= sinceMs - STATUS_AGE_MS);
    for (const { site, ableToCommit } of status.sites)
      if (ableToCommit === true && !wasOpen(site))
        violate("untrue status", `${site} is reported as able to commit, but is fenced`);
    if ((status.phase === "serving" || status.asPromised === true) && !wasOpen(status.primary))
      violate("untrue status", `${status.primary} is reported as serving, but is fenced`);
  }

  function checkHistory(items: readonly AgentHistoryEntry[]): void {
    // The entries of an abandoned store's epochs are gone, and two sites use their numbers again.
    for (const entry of items) {
      const { epoch, to, outcome, reallyLost, kind, predictedLoss } = entry;
      const candidates = openings.filter((each) => each.epoch === epoch);
      const opening = candidates.findLast(({ site }) => site.name === to);
      if (outcome !== "done" || to === null || candidates.length === 0) continue;
      world.trace("history", formatFailoverHistory([entry]).join("\n"));
      const untruth = opening && untrueCause(entry, opening, openings, faults);
      if (untruth != null) violate("untrue history", `the ${kind} of epoch ${epoch} ${untruth}`);
      else if (opening === undefined)
        violate("untrue history", `the ${kind} of epoch ${epoch} names ${to}, which did not serve it`);
      else if (reallyLost !== null && reallyLost.transactions === 0 && opening.lostCount > 0)
        violate(
          "untrue history",
          `the ${kind} of epoch ${epoch} lost ${opening.lostCount} writes, not ${reallyLost.words}`,
        );
      else if (predictedLoss?.ms != null && opening.lostMs > predictedLoss.ms)
        violate(
          "untrue history",
          `the ${kind} of epoch ${epoch} lost ${Math.round(opening.lostMs)} ms, not ${predictedLoss.words}`,
        );
    }
  }

  return {
    openings,
    acknowledgedAtMs: () => acknowledgedAtMs,
    acknowledgedCount: () => acknowledgedCount,
    onConfirmed,
    onSwapped({ write }) {
      for (const { key, value } of write) {
        if (value !== null && key === "state/opened")
          openedEpoch = (JSON.parse(value) as { epoch: number }).epoch;
        if (value !== null && key.startsWith("operations/ended/")) {
          const { by, ended } = JSON.parse(value) as { by: string; ended: string };
          if (ended === "done") carriedOut.add(by);
        }
        if (value === null || !key.startsWith("flows/")) continue;
        const { requestedBy, ended, proofs } = JSON.parse(value) as WorkflowRecord;
        hasEstimatedLoss ||= proofs.some(({ loss }) => loss?.complete === false);
        if (ended === "done") carriedOut.add(requestedBy);
      }
    },
    onFault(name, site) {
      const span = { name, site: site.name, fromMs: time.nowMs(), untilMs: Number.POSITIVE_INFINITY };
      faults.push(span);
      return () => {
        span.untilMs = Math.min(span.untilMs, time.nowMs());
      };
    },
    write: () => sitesOf().forEach(writeAt),
    acceptLoss() {
      const acceptance = { hasEnded: false };
      acceptances.push(acceptance);
      return () => {
        acceptance.hasEnded = true;
      };
    },
    checkStatus,
    checkHistory,
    wasCarriedOut: (requester) => carriedOut.has(requester),
    hasEstimatedLoss: () => hasEstimatedLoss,
    isEpochLost: () =>
      sitesOf().every(({ machine }) => {
        const lastRecord = databaseFilesAt(machine, MEMBER_DIRECTORY)?.log.at(-1);
        return (lastRecord?.epochs.at(-1)?.epoch ?? 0) < openedEpoch;
      }),
    checkFinalData() {
      const settledMs = time.nowMs() - RPO_MS;
      for (const site of sitesOf()) {
        const missingCount = site.isWitness
          ? 0
          : missingAt(site).filter(({ atMs }) => atMs < settledMs).length;
        if (missingCount > 0)
          violate(
            "data loss",
            `the workload is reported as healthy, but ${site.name} lacks ${missingCount} acknowledged writes`,
          );
      }
    },
  };
}
