// Decides which of a standby's data must outlast a rewind or a reseed (rewrite-data.ts), and leaves a notice before it is touched.
import { OutlastError } from "../../../core/outcome.ts";
import type { Engine, MemberSpec } from "../../../engines/contracts/engine.ts";
import { listKeptDirectories } from "../../../engines/shared/clone-space.ts";
import { splitUnprotected } from "../../state-machine/data-loss/failover-loss.ts";
import { isUncheckedVoter } from "../../state-machine/restarted-primary.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { EpochOpenedRecord } from "../../state-machine/workflows/history-records.ts";
import { AUTOMATIC_REQUESTER } from "../../state-machine/workflows/steps.ts";
import type { DataMember } from "../member/data-member.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";
import type { MemberRequests } from "../member/requests.ts";
import { reinitialiseCommand } from "./rejoin-decision.ts";
import { currentHost } from "../../host.ts";

export interface KeptDataOptions {
  readonly engine: Engine;
  readonly member: DataMember;
  readonly metadataFile: AgentMetadataFile;
  readonly spec: MemberSpec;
  readonly state: () => FailoverState;
  readonly requests: Pick<MemberRequests, "notYet">;
  /** Returns null if the store does not respond. */
  readonly readOpenedEpochs: () => Promise<readonly EpochOpenedRecord[] | null>;
  /** Preserves the data that a reseed would replace, and says where. */
  readonly setAside: () => Promise<string>;
  /** Otherwise only data that may be the only copy of acknowledged writes is set aside. */
  readonly alwaysSetsAside: boolean;
  /** Called before such data is rewound or set aside, because a later attempt finds no trace of it. */
  readonly noteDivergence: (cause: string) => Promise<void>;
}

export interface KeptData {
  isUnchecked(): boolean;
  /**
   * A rewind alone can lose an unchecked voter's writes: a MariaDB primary that resumes after a rollback uses their GTIDs
   * again, so they do not look divergent.
   */
  protectUncheckedWrites(): Promise<void>;
  /**
   * Returns where the stopped member's data was moved, or null if a clone may replace it. Throws RESEED_REQUIRED instead
   * of keeping a second directory after an ordinary failover.
   */
  beforeReseed(isPrefixOfPrimary: boolean): Promise<string | null>;
  /** Returns the fields of the action that protect the stopped member's data. */
  beforeRewind(): Promise<{
    readonly keepsData: boolean;
    readonly keepsUnlistedWrites: boolean;
    readonly setAside?: () => Promise<string>;
  }>;
}

type MissedFailover = Pick<EpochOpenedRecord, "acceptedLoss" | "unprotected">;

/** Such commits can be left behind although nobody had to accept a loss. */
const hadAsynchronousCommits = ({ unprotected }: MissedFailover): boolean =>
  splitUnprotected(unprotected).committers.length > 0;

export function keptData(options: KeptDataOptions): KeptData {
  const { engine, member, metadataFile, spec } = options;

  function lastEpoch(): number {
    const { attached, promoted } = metadataFile.current();
    return Math.max(attached?.epoch ?? 0, promoted?.epoch ?? 0);
  }
  const isUnchecked = (): boolean => isUncheckedVoter(options.state(), lastEpoch());

  /** The failovers since this site's last epoch that may have left acknowledged commits behind. */
  async function missedLossyFailovers(): Promise<MissedFailover[]> {
    const { view } = options.state();
    const current = view?.epoch?.value;
    if (current === undefined || current.epoch <= lastEpoch()) return [];
    const opened =
      (await options.readOpenedEpochs()) ?? options.requests.notYet("the consensus store does not answer");
    // An epoch's record gets the names only when it opens, and it may need this site to open.
    const unprotected = current.phase === "opened" ? current.unprotected : view?.opened?.value.unprotected;
    return [...opened, { ...current, unprotected }].filter(
      (each) => each.epoch > lastEpoch() && (each.acceptedLoss !== null || hadAsynchronousCommits(each)),
    );
  }

  /** What an interrupted rewind has left is unusable as a database, but may still hold the only copy of a write. */
  const hasAnyData = async (): Promise<boolean> =>
    (await member.hasData()) || (await engine.dataSeries?.(spec.memberDirectory)) != null;

  async function setUniqueCommitsAside(): Promise<string> {
    const earlier = (await listKeptDirectories(spec.memberDirectory, currentHost().listDirectory)).join(", ");
    if (earlier !== "")
      throw new OutlastError({
        code: "RESEED_REQUIRED",
        definite: true,
        what: `its data may have commits that no other site has, and is not set aside while ${earlier} is kept too: remove that, or run ${reinitialiseCommand(spec.name)} to keep both`,
        where: `site ${spec.name}`,
        next: `review ${earlier}, then remove it`,
      });
    await options.noteDivergence("this site may have had commits that a failover left behind");
    return await options.setAside();
  }

  const noteDivergence = (): Promise<void> =>
    options.noteDivergence(
      isUnchecked()
        ? "this synchronous standby may have had acknowledged writes that the primary lacked after a restart, as when its disk is rolled back"
        : "this site may have had writes that a forced recovery left behind",
    );

  /** No report of divergent writes lists such rows, so a clone must not replace them. */
  const hasOtherRows = async () => (await engine.hasOtherRows?.(spec.memberDirectory)) === true;
  async function setOtherRowsAside(): Promise<string> {
    await options.noteDivergence("this replica had other rows than its primary, which a clone replaces");
    return await options.setAside();
  }

  return {
    isUnchecked,
    async protectUncheckedWrites() {
      if (isUnchecked() && (await member.hasData()))
        await metadataFile.update(() => ({ mayHaveDivergentData: true }));
    },
    async beforeReseed(isPrefixOfPrimary) {
      const { mayHaveDivergentData } = metadataFile.current();
      const keepsData = mayHaveDivergentData
        ? await hasAnyData()
        : options.alwaysSetsAside && (await member.hasData());
      if (keepsData && mayHaveDivergentData) await noteDivergence();
      if (keepsData) return await options.setAside();
      if (await hasOtherRows()) return await setOtherRowsAside();
      const mayBeUnique =
        !isPrefixOfPrimary && (await hasAnyData()) && (await missedLossyFailovers()).length > 0;
      return mayBeUnique ? await setUniqueCommitsAside() : null;
    },
    async beforeRewind() {
      const { mayHaveDivergentData: keepsData } = metadataFile.current();
      if (keepsData) await noteDivergence();
      // A loss that the agents accept is within the RPO objective, so the log that a rewind saves is enough.
      const keepsUnlistedWrites = (await missedLossyFailovers()).some(
        (each) => hadAsynchronousCommits(each) || each.acceptedLoss?.by !== AUTOMATIC_REQUESTER,
      );
      return {
        keepsData,
        keepsUnlistedWrites,
        ...((await hasOtherRows()) && { setAside: setOtherRowsAside }),
      };
    },
  };
}
