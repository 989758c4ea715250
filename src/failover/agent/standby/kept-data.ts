// Decides which of a standby's data must outlast a rewind or a reseed (attach.ts), and leaves a notice before it is touched.
import type { Engine, MemberSpec } from "../../../engines/contracts/engine.ts";
import { isUncheckedVoter } from "../../state-machine/restarted-primary.ts";
import type { FailoverState } from "../../state-machine/site-state.ts";
import type { DataMember } from "../member/data-member.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";

export interface KeptDataOptions {
  readonly engine: Engine;
  readonly member: DataMember;
  readonly metadataFile: AgentMetadataFile;
  readonly spec: MemberSpec;
  readonly state: () => FailoverState;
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
  /** Returns where the stopped member's data was moved, or null if a clone may replace it. */
  beforeReseed(): Promise<string | null>;
  /** Returns the fields of the action that protect the stopped member's data. */
  beforeRewind(): Promise<{ readonly keepsData: boolean; readonly setAside?: () => Promise<string> }>;
}

export function keptData(options: KeptDataOptions): KeptData {
  const { engine, member, metadataFile, spec } = options;

  function isUnchecked(): boolean {
    const { attached, promoted } = metadataFile.current();
    return isUncheckedVoter(options.state(), Math.max(attached?.epoch ?? 0, promoted?.epoch ?? 0));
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
    async beforeReseed() {
      const { mayHaveDivergentData } = metadataFile.current();
      // What an interrupted rewind has left is unusable as a database, but may still hold the only copy of a write.
      const keepsData = mayHaveDivergentData
        ? (await member.hasData()) || (await engine.dataSeries?.(spec.memberDirectory)) != null
        : options.alwaysSetsAside && (await member.hasData());
      if (keepsData && mayHaveDivergentData) await noteDivergence();
      if (keepsData) return await options.setAside();
      return (await hasOtherRows()) ? await setOtherRowsAside() : null;
    },
    async beforeRewind() {
      const { mayHaveDivergentData: keepsData } = metadataFile.current();
      if (keepsData) await noteDivergence();
      return { keepsData, ...((await hasOtherRows()) && { setAside: setOtherRowsAside }) };
    },
  };
}
