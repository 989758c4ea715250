// How a running member is observed, asked and moved: by itself, through the others of its cluster, or as one that replicates.
import type { Awaited } from "../domain/consistency-level.ts";
import type { Plan } from "../domain/plan.ts";
import type { Failure, Outcome, Reading } from "../domain/outcome.ts";
import type { CheckedPlace, EngineChecks } from "./check-contract.ts";
import type { Backlog, Exchange } from "./exchange-contract.ts";
import type { Installation, MemberPlace, MemberSpec } from "./process-contract.ts";

export interface Observation {
  readonly role: "leader" | "follower" | "learner";
  readonly term: number;
  /** Of the binary that runs, which a package upgrade and a restart change. Absent: the engine does not report it. */
  readonly version?: string;
  /** Applied position: raft index, or bytes of the log. */
  readonly position: number;
  /** Member name; null: no leader known. */
  readonly leader: string | null;
  /**
   * Consensus: a majority is known to be in contact (a leader is known and the engine says it is healthy). Replication from
   * a primary: the primary has as many of its named standbys in contact as a commit waits for; a standby streams.
   */
  readonly quorum: boolean;
  /** Active alarms, for example NOSPACE; any of them means: can't commit, or not as safely as it looks. */
  readonly alarms: readonly string[];
  /** Of a primary: what Outlast or its ledger has here and somebody has removed. The engine itself commits all the same. */
  readonly missing?: readonly string[];
  /** Of a primary: for whom commits don't wait for another site, as they themselves have asked. All others' do. */
  readonly unwaiting?: readonly string[];
  /** Databases of which this site's disk has damaged a page: whoever read it was refused, a backup too. Absent: none is known. */
  readonly damaged?: readonly string[];
  /** Of a primary: what the next one will not have, in words: "logical replication slot audit". */
  readonly leavesBehind?: readonly string[];
  /** Of a primary: transactions that wait for somebody's decision, and hold their locks until then. */
  readonly undecided?: readonly Undecided[];
  /** Of a primary whose commits may wait for standbys. */
  readonly cancelledCommits?: CancelledCommits;
  /** Which of its files could not be brought up to date, and why. */
  readonly unwritten?: string;
  /** Databases whose texts this site orders otherwise than their indexes are. */
  readonly textOrder?: readonly TextOrder[];
  /** Present where settings are a person's, and each site has its own. */
  readonly settings?: SiteSettings;
  /** Present where the engine's database has a limit. */
  readonly database?: Database;
  /** Present where one primary replicates its log to standbys. */
  readonly replication?: ReplicationView;
  /** Present where every member commits by itself and tells the others afterwards: one for each other site. */
  readonly backlogs?: readonly Backlog[];
}

/** Somebody cancelled them while they waited for a standby: told as done, and perhaps nowhere but here. */
export interface CancelledCommits {
  /** Since then; null: can't be known, and why. */
  readonly count: number | null;
  /** RFC 3339. */
  readonly since: string;
  readonly because: string | null;
}

/** Prepared, and neither committed nor rolled back. */
export interface Undecided {
  readonly name: string;
  /** "": it is of none, or of several. */
  readonly database: string;
  /** The two statements of which one ends it; without it COMMIT PREPARED and ROLLBACK PREPARED. */
  readonly ends?: string;
  /** RFC 3339. */
  readonly since: string;
}

/** Versions of what orders texts, in its own words. */
export interface TextOrder {
  readonly database: string;
  /** "ICU", "the C library". */
  readonly provider: string;
  /** As its indexes were written. */
  readonly written: string;
  /** null: this engine was built without it, and lets nobody into that database. */
  readonly here: string | null;
}

/** What a person's settings come to at one site. */
export interface SiteSettings {
  /** In effect, and not the product's default. None that has to differ between sites, and none that may hold a secret. */
  readonly set: Readonly<Record<string, string>>;
  /** Of what a standby needs no less than its primary has. `wants`: as its files say, for its next start. */
  readonly room: Readonly<Record<string, { readonly has: number; readonly wants: number }>>;
  /** Why it would not start with its files as they are, with file and line; null: nothing is known of that. */
  readonly broken: string | null;
  /** Changed in its files, and in effect only after a restart. Without the settings in `room`. */
  readonly pendingRestart?: readonly string[];
}

/** A member's database, on its disk. */
export interface Database {
  /** Of the file. What was compacted stays in it, and is used again. */
  readonly bytes: number;
  readonly inUseBytes: number;
  /** When the file is as long nothing is written any more. */
  readonly quotaBytes: number;
}

/** One of all members, as a look at their databases found it. */
export interface MemberSpace extends Database {
  readonly site: string;
  readonly leads: boolean;
  /** It has reached its quota, and all members refuse to write. */
  readonly full: boolean;
}

/** Whose acknowledgement a commit waits for: `count` of `members`, any of them; 0 and none: nobody's (asynchronous). */
export interface Acknowledgement {
  readonly count: number;
  readonly members: readonly string[];
}

/** All positions are bytes of the log since its beginning, or its transactions (MariaDB); they compare within a timeline only. */
export interface ReplicationView {
  /** The data's identity: members with different ones have nothing to do with each other. Text: 64 bits. */
  readonly system: string;
  readonly timeline: number;
  /** Where this timeline comes from, the oldest first: a position counts on an ancestor only up to `until`. */
  readonly ancestors: readonly { readonly timeline: number; readonly until: number }[];
  /**
   * Primaryships that this log contains, the oldest first, where each began, and on which timeline it is served: written
   * into the log by `record-epoch`. A primary whose timeline serves none refuses its clients; the newest is the term.
   */
  readonly epochs: readonly {
    readonly epoch: number;
    readonly timeline: number;
    readonly begins: number;
    readonly serves: number;
  }[];
  readonly inRecovery: boolean;
  /** A standby that has log on its disk which it has not replayed yet: what it says of its log is not the whole. */
  readonly replaying: boolean;
  /** Of a standby that replays commits only after `ms`. `endKnown`: `flushed` includes unreplayed WAL, which a restart forgets. */
  readonly delay?: { readonly ms: number; readonly endKnown: boolean };
  /** On this disk. A standby: received or replayed, the greater (the first is forgotten by a restart). */
  readonly flushed: number;
  /** Visible to readers here. */
  readonly replayed: number;
  /** The address that it streams from; null: it does not stream. */
  readonly source: string | null;
  /** Of a standby: where its source's log ended when it last said so, and how long ago that arrived. Absent: this engine doesn't tell. */
  readonly heard?: { readonly position: number; readonly ageMs: number };
  /** As a new connection finds it configured; null: set by somebody else in words that are not ours. */
  readonly acknowledgement: Acknowledgement | null;
  /** Standbys get the log in steps, not as it grows: one that lacks so many positions keeps up. Absent: it lacks none. */
  readonly steps?: number;
  /** Who streams from here. */
  readonly standbys: readonly {
    readonly name: string;
    readonly state: "startup" | "catchup" | "streaming" | "backup" | "stopping";
    /** Counts for the acknowledgement. */
    readonly synchronous: boolean;
    readonly flushed: number;
    readonly replayed: number;
    /** Between a write here and its being on that disk, as last measured by the engine; null: nothing to measure. */
    readonly lagMs?: number | null;
  }[];
}

export interface Member {
  observe(signal: AbortSignal): Promise<Reading<Observation>>;
}

/**
 * What a majority knows of a member: it has no such member; it was added and waits for its first start; the cluster was
 * founded with it and it has not started yet; it has started, so it must have data.
 */
export type Standing = "absent" | "added" | "founder" | "started";

export interface EngineMembers {
  /** Looks at a running member, ours or somebody else's. */
  attach(member: MemberPlace): Member & AsyncDisposable;
  readonly client: MakeEngineClient;
  readonly membership?: {
    /** Where members reach each other: what is left there of a site's earlier life is ended when it returns. */
    readonly peerPort: number;
    /** Asked through the other members, and only a majority can answer. */
    standing(member: MemberPlace, signal: AbortSignal): Promise<Reading<Standing>>;
    /** Removes the lost member and adds it again, empty, through the living ones; then start it with cluster "existing". Asked again it does nothing. */
    replace(lost: MemberPlace, signal: AbortSignal): Promise<Outcome>;
    /** Asked of the leader itself: another member leads from now on. Refused when it does not lead, or the other lags. */
    moveLeader(leader: MemberPlace, to: string, signal: AbortSignal): Promise<Outcome>;
    /**
     * Why this program must not be started there: its version does not go with the other members', or with the data. Asked before
     * each start. `told`: what sites that do not run yet will start. null: it may.
     */
    refuses(
      installed: Installation,
      member: MemberSpec,
      told: readonly { readonly site: string; readonly version: string }[],
      signal: AbortSignal,
    ): Promise<Failure | null>;
    /** Room in the databases of all members. Who does not answer is left out of a look: it may be held up by a defragmentation. */
    readonly space: {
      look(member: MemberPlace, signal: AbortSignal): Promise<readonly MemberSpace[]>;
      /** All but the newest revision of each key is given up. Comes to when that is done on one member. */
      compact(member: MemberPlace, signal: AbortSignal): Promise<Outcome>;
      /** That member alone, which answers nobody while it lasts. */
      defragment(member: Pick<MemberPlace, "name" | "address">, signal: AbortSignal): Promise<Outcome>;
    };
    /** One step towards a cluster in which only this member votes. Comes to whether nothing is left to do. */
    voteAlone(member: MemberPlace, signal: AbortSignal): Promise<Outcome<boolean>>;
  };
  /** Present where every member commits by itself and tells the others afterwards. */
  readonly exchange?: Exchange;
  /**
   * Present where one primary replicates its log to standbys: only the primary commits, and nothing promotes itself. A
   * member that is started is a standby, whatever it was before; only `promote` makes a primary.
   */
  readonly replication?: {
    readonly ports: ReplicationPorts;
    /** What a `passwordFile` holds. */
    readonly passwordText?: (password: string) => string;
    /** The primary sets its role's password to that of the `passwordFile`, so the password can be rotated. */
    readonly followsPassword?: true;
    /** Present where the engine can be probed over new connections. */
    readonly checks?: (place: CheckedPlace) => EngineChecks;
    /** A standby no further behind than this keeps up: positions, which count what the engine's log counts. */
    readonly keepsUp: number;
    /** Nothing can follow its primary: another site gets the data from a backup alone. */
    readonly withoutStandbys?: true;
    /** As `attach`, and acts: one set of connections for both, so that nothing has to be dialled when it matters. */
    attach(place: ReplicatedPlace): ReplicatedMember;
  };
}

/** Of a site whose member stands behind a fence. */
export interface ReplicationPorts {
  /** Clients', and the engine's own on its own address. */
  readonly readWrite: number;
  /** Clients' that only read a standby. */
  readonly readOnly: number;
  /** Between members. */
  readonly replication: number;
}

/** Also of a member that is stopped: the engine's own programs then work on its data. */
export interface ReplicatedPlace {
  readonly installed: Installation;
  readonly member: MemberSpec;
  readonly plan: Plan;
}

export interface ReplicatedMember extends Member, AsyncDisposable {
  /** Asked again for what is so already it changes nothing. Refuses (definite) rather than waits for a precondition. */
  perform(action: ReplicationAction, signal: AbortSignal): Promise<Outcome<Proof>>;
  /** Present where it can. Of a running primary, before it hands over. */
  readonly drain?: Drain;
  /** Present where a standby can have less room than its primary. Why it has to be started anew, which gives it as much; null: it has not. */
  readonly outgrown?: (signal: AbortSignal) => Promise<string | null>;
  /**
   * Present with it. Its next start gives as much as this, whatever its own files ask for. Refused when that would keep it from starting.
   * Again it is no change.
   */
  readonly askForRoom?: (least: Room, signal: AbortSignal) => Promise<Outcome>;
}

/** By setting. */
export type Room = Readonly<Record<string, number>>;

/** Applications begin nothing here any more, and each is refused definitely; what they began comes to its end. */
export interface Drain {
  /** Done when nothing of theirs is left, or after `withinMs`: the proof says what is. Again it is no change. */
  begin(withinMs: number, signal: AbortSignal): Promise<Outcome<Proof>>;
  /** They are let in again. Where they are already, and where no primary is, it is no change. */
  end(signal: AbortSignal): Promise<Outcome<Proof>>;
}

type Place = Pick<MemberPlace, "name" | "address">;

/**
 * Codes of refusals that another action can do away with.
 *
 *   TURNED_AWAY      follow: it has turned to another primary, of which it has nothing yet; asked again while it is stopped, it forgets it
 *   HAS_MORE         follow: the source does not have all of its log; rewind
 *   HISTORIES_ALIKE  rewind: nothing tells the two histories apart; reseed
 *   WAL_REMOVED      follow, rewind: the source no longer has the WAL that this member needs; fetch it from the archive, or reseed
 */
export type Curable = "TURNED_AWAY" | "HAS_MORE" | "HISTORIES_ALIKE" | "WAL_REMOVED";

/** Told while data comes in from the source: so many bytes of so many; null: nobody knows yet. */
export type Arriving = (bytes: number, ofBytes: number | null) => void;

/**
 * Fills a folder with a backup as an engine's own files, its log with it. Comes to which one it was. While the file `notes` is there, the next one
 * goes on with what this one has left in the folder.
 */
export type Bring = (
  into: { readonly folder: string; readonly notes: string },
  signal: AbortSignal,
) => Promise<Outcome<string>>;

/** "stopped" and "running" say what state the member has to be in. */
export type ReplicationAction =
  /** Stopped, no data: the first data of a new cluster. */
  | { readonly kind: "found" }
  /** Stopped, no data: that of a backup, which replays its log as a standby of nobody. */
  | { readonly kind: "restore"; readonly bring: Bring }
  /**
   * Running standby → primary. Its acknowledgement is set before, so that no commit is ever unprotected. `planned`: clients can spare the
   * moment in which the engine ends once and is started again, which is how a primary comes to have less room than the last one had.
   * `epoch`: that it begins, for a disk that refuses the writers of older ones.
   */
  | {
      readonly kind: "promote";
      readonly acknowledgement: Acknowledgement;
      readonly planned?: boolean;
      readonly epoch?: number;
    }
  /**
   * Running standby, or stopped: streams from the source from now on; null: from nobody (a sealed standby). `next`: what a
   * promotion would most likely ask its commits to wait for; an engine that sets it now need not set it then.
   */
  | { readonly kind: "follow"; readonly source: Place | null; readonly next?: Acknowledgement }
  /** Running primary: whose acknowledgement commits wait for. */
  | { readonly kind: "acknowledge"; readonly acknowledgement: Acknowledgement }
  /** Running primary: its log says that this epoch begins where its timeline began, and answers carry it. Waits for no standby. */
  | { readonly kind: "record-epoch"; readonly epoch: number }
  /** Running primary: all up to here is on every standby, so it needs no extraction when this primary is lost. */
  | { readonly kind: "mark" }
  /**
   * Running primary: what Outlast and its ledger have in its databases is made again where somebody has removed it, and moved where an
   * earlier release had it elsewhere; not while this agent is `alone` in knowing the new place.
   */
  | { readonly kind: "keep"; readonly alone: boolean }
  /** Running primary: a small commit of its own, proof of life; `here` waits for no standby. */
  | { readonly kind: "commit"; readonly acknowledged: "here" | "as configured" }
  /** Running primary: what it has in memory is written out, so that its end is quick. */
  | { readonly kind: "checkpoint" }
  /** Running: ends in order, its log written out. */
  | { readonly kind: "stop" }
  /** Stopped: its data is replaced by a whole copy of the source's. */
  | { readonly kind: "reseed"; readonly source: Place; readonly arrives?: Arriving }
  /** Stopped: goes back to where its history left the source's. What only it has is first written to `divergentFile`. */
  | {
      readonly kind: "rewind";
      readonly source: Place;
      readonly divergentFile: string;
      readonly arrives?: Arriving;
    };

/** What "keep" comes to when it has changed nothing. */
export const NOTHING_MISSING = "nothing is missing";

/** What shows that an action has taken effect. */
export interface Proof {
  readonly what: string;
  readonly timeline: number;
  readonly position: number;
  /** keep: something was made again, or moved. */
  readonly changed?: boolean;
  /** rewind: transactions that were extracted; null: maybe not all of them, `what` says why. */
  readonly divergent?: number | null;
  /** reseed, rewind: bytes of the source's data that were copied, without its log; null: it did not say. */
  readonly copiedBytes?: number | null;
}

export interface Answer<T> {
  readonly value: T;
  /** The engine's term, or the epoch of the primaryship, under which it answered. */
  readonly term: number;
  /** Applied position of the answering member: raft index or revision. */
  readonly position: number;
}

/** What a member is where only a primary commits. */
export interface MemberRole {
  readonly primary: boolean;
  /** The address that a standby streams from; null: it does not stream. */
  readonly source: string | null;
  readonly term: number;
}

/** `linearizable`: through the quorum; `replica`: what this one member has, possibly old. */
export type ReadMode = "linearizable" | "replica";

/** Keys and values are strings. A write that got no answer is `unknown`; `failed` is always definite. Waits end with the signal. */
export interface EngineClient extends AsyncDisposable {
  /** Present where only a primary commits; asked of the member itself, which may not know yet that it was replaced. */
  readonly role?: (signal: AbortSignal) => Promise<Outcome<MemberRole>>;
  read(key: string, mode: ReadMode, signal: AbortSignal): Promise<Outcome<Answer<string | null>>>;
  write(key: string, value: string, signal: AbortSignal): Promise<Outcome<Answer<null>>>;
  /** All compared (null: absent) and all written in one transaction, or nothing; value: whether it was written. */
  compareAndSet(
    changes: readonly { readonly key: string; readonly from: string | null; readonly to: string }[],
    signal: AbortSignal,
  ): Promise<Outcome<Answer<boolean>>>;
  /** Keys with the prefix, in order of creation, after `after` (a position of the last page's `next`). */
  list(
    prefix: string,
    options: { readonly mode: ReadMode; readonly limit: number; readonly after: string | null },
    signal: AbortSignal,
  ): Promise<
    Outcome<
      Answer<{
        readonly entries: readonly { readonly key: string; readonly value: string }[];
        readonly next: string | null;
      }>
    >
  >;
}

/**
 * A client bound to one member: calls go to it and to no other, and no call is ever sent twice. It belongs to the members and
 * not to the test client, because it says what only a member knows: its term, its position, whether it is the primary.
 * `readsAt`: where a member behind a fence is read by its own site. `awaited`: for how many copies a call waits, where a plan may say so.
 */
export type MakeEngineClient = (
  member: Place,
  options?: { readonly readsAt?: string; readonly awaited?: Pick<Awaited, "level" | "consistency"> },
) => EngineClient;
