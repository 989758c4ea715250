// Manages the data of a cold site, which has none until a backup is restored. Existing data is moved aside, never
// deleted: backups are the only other copy, so it may hold writes that exist nowhere else.
import { type Failure, OutlastError } from "../../../core/outcome.ts";
import type { RestoreInto } from "../../../engines/contracts/engine.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { unreviewedRestoreProblems } from "../standby/unreviewed-writes.ts";
import { type MemberRequests, CLONE_TIMEOUT_MS, DEMOTE_GRACE_MS } from "./requests.ts";
import { type DiscardDataOptions, clearDataDirectory } from "./discard-data.ts";
import { keptDirectoryOf } from "../../../engines/shared/clone-space.ts";

export interface ColdSiteOptions extends Omit<DiscardDataOptions, "withdrawals"> {
  /** Absent if the plan has no backups. */
  readonly restoreBackup?: RestoreInto | undefined;
  readonly requests: MemberRequests;
  readonly dataDirectory: string;
  readonly log: Log;
}

export type ColdRestoreResult = { readonly what: string } | { readonly failure: Failure };

export interface ColdSite {
  /** Restores the newest backup for the workflow with this ID. */
  restore(workflowId: string): Promise<string>;
  /** Returns null unless this agent process has finished a restore for that workflow. */
  restoreResultOf(workflowId: string): ColdRestoreResult | null;
  setAside(): Promise<string>;
  /** Replaces "follow" for engines that have no standbys. */
  goCold(): Promise<string>;
}

export function startColdSite(options: ColdSiteOptions): ColdSite {
  const { engine, spec, member, metadataFile, state, restoreBackup, requests, clock, log, signal } = options;
  let lastRestore: { readonly workflowId: string; readonly result: ColdRestoreResult } | null = null;
  /**
   * The lease revision at the time of the restore. Until the lease is renewed nothing is written, so no newer backup
   * exists.
   */
  let leaseRevisionAtRestore: number | null = null;
  const isRestoreCurrent = () => leaseRevisionAtRestore === state().view?.lease?.revision;

  async function setAside(): Promise<string> {
    const asideDirectory = keptDirectoryOf(spec.memberDirectory, clock.wall());
    await member.stop(DEMOTE_GRACE_MS);
    await metadataFile.update(() => ({ mayHaveDiscardedWrites: true }));
    await clearDataDirectory(engine, spec.memberDirectory, asideDirectory);
    await metadataFile.update(() => ({
      following: null,
      attached: null,
      promoted: null,
      hasLostFiles: undefined,
    }));
    const what = `the old data directory was moved to ${asideDirectory}: it may contain writes that no other site has`;
    log.warning(what);
    return what;
  }

  /** Whether the data is a replica of the primary or the newest backup. A site that missed a failover has neither. */
  async function hasUsableData(): Promise<boolean> {
    const { epochs } = await requests.awaitReplay(CLONE_TIMEOUT_MS);
    return isRestoreCurrent() || (epochs.at(-1)?.epoch ?? 0) >= (state().view?.opened?.value.epoch ?? 0);
  }

  async function restore(): Promise<string> {
    if (restoreBackup === undefined) return requests.notYet("the plan configures no backups");
    if (await member.hasData()) {
      if (await hasUsableData()) {
        // An earlier attempt at this step may have restored the data.
        const [notice] = await unreviewedRestoreProblems(options.dataDirectory);
        return `the site already has usable data, so no backup was restored${notice === undefined ? "" : `; warning: ${notice.what}`}`;
      }
      await setAside();
    }
    leaseRevisionAtRestore = state().view?.lease?.revision ?? null;
    const { what } = await requests.perform(
      { kind: "restore", restoreInto: restoreBackup },
      CLONE_TIMEOUT_MS,
    );
    member.start();
    await requests.awaitReplay(CLONE_TIMEOUT_MS);
    return what;
  }

  return {
    setAside,
    restoreResultOf: (workflowId) => (lastRestore?.workflowId === workflowId ? lastRestore.result : null),
    async restore(workflowId) {
      try {
        const what = await restore();
        lastRestore = { workflowId, result: { what } };
        return what;
      } catch (cause) {
        if (cause instanceof OutlastError && !signal.aborted)
          lastRestore = { workflowId, result: { failure: cause.failure } };
        throw cause;
      }
    },
    async goCold() {
      if (!(await member.hasData())) return "this cold standby site holds no data";
      const { view } = state();
      const epochRecord = view?.epoch?.value;
      const isAnotherServing = epochRecord?.phase === "opened" && epochRecord.primary !== spec.name;
      if (!isAnotherServing || view?.runningWorkflow?.value.request.restores === true || isRestoreCurrent())
        return requests.notYet("the data directory is kept while a failover may need it");
      return await setAside();
    },
  };
}
