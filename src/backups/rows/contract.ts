// What an engine does its own way when rows of a restored database go back into the running one: two servers with the same tables. Rows pass
// from one to the other as texts that only the engine understands, a few thousand at a time, whatever a table's size.
import type { Surroundings } from "../contract.ts";
import type { TargetUrl } from "../../engines/target-url.ts";

export interface Column {
  readonly name: string;
  /** As the server writes it, with its length. */
  readonly type: string;
  /** By the server, out of others. */
  readonly isComputed: boolean;
  /** It gets its value with the row, and no other one later. */
  readonly isFixed: boolean;
}

/** Rows of the table have these values in these columns only where the other table has such a row. */
export interface Reference {
  readonly name: string;
  readonly columns: readonly string[];
  readonly to: string;
  readonly toColumns: readonly string[];
  /** Checked when a transaction ends, where it is told to wait. */
  readonly canWait: boolean;
}

export interface Table {
  /** "schema.table"; each once in a database. */
  readonly name: string;
  readonly columns: readonly Column[];
  /** Tells its rows apart; null: nothing does. */
  readonly key: readonly string[] | null;
  /** Other columns whose values no two rows share. */
  readonly uniques: readonly (readonly string[])[];
  readonly references: readonly Reference[];
  /** Of the user's own, that run when rows are written. */
  readonly triggers: readonly string[];
  /** Of those that are needed to put rows back, what our role lacks: "INSERT". */
  readonly lacks: readonly string[];
  /** Tables that inherit from it are tables of their own. */
  readonly isAlone: boolean;
  /** Why no rows can be put into it safely, and what would help; absent: they can. */
  readonly unfit?: { readonly what: string; readonly next: string };
}

/** A table that both have, and what of it goes from one to the other. */
export interface Matched extends Pick<Table, "name" | "uniques" | "isAlone"> {
  readonly key: readonly string[];
  /** In both, and not computed: what is compared and written. */
  readonly columns: readonly string[];
  /** Those of `columns` that an UPDATE may set. */
  readonly settable: readonly string[];
  /** All of the running one, in its order: the shape of a row's text. */
  readonly shape: readonly string[];
  /** By column. Absent in undo records of earlier releases. */
  readonly types?: Readonly<Record<string, string>> | undefined;
}

export interface Digest {
  /** The row's text with nothing in it but its key and its unique values. */
  readonly key: string;
  readonly digest: string;
}

export interface Restored extends Digest {
  /** Where the restored server finds it again. */
  readonly at: string;
  /** Of its text. */
  readonly bytes: number;
}

export interface Seen {
  /** Among those that were asked for. */
  readonly place: number;
  readonly digest: string;
  /** The transaction that wrote it last; null: the engine does not tell. */
  readonly by: string | null;
}

export interface Looked {
  readonly present: readonly Seen[];
  /** Not there, and another row has one of their unique values. */
  readonly taken: readonly number[];
}

/** A counter that gives out keys, and how far it is. */
export interface Counter {
  readonly name: string;
  readonly at: string;
}

export type Values = readonly (string | null)[];

export interface RestoredRows {
  tables(): Promise<readonly Table[]>;
  /** One row's, in the order of `columns`, for people. */
  values(table: Matched, at: string): Promise<Values>;
  /** In batches. `where`: a condition of the person's own, in the engine's words. */
  scan(table: Matched, where: string | null): AsyncIterable<readonly Restored[]>;
  /** Whole. */
  read(table: Matched, at: readonly string[]): Promise<readonly string[]>;
  counters(tables: readonly Matched[]): Promise<readonly Counter[]>;
  /** The statements that make such a table, with its keys and triggers and without a row. */
  definition(name: string): Promise<readonly string[]>;
}

export interface Overwritten extends Digest {
  /** The whole row before. */
  readonly was: string;
}

export interface Writing {
  /** Tables that are no longer there, to be made first. */
  readonly made: readonly { readonly name: string; readonly definition: readonly string[] }[];
  readonly tables: readonly Pick<Table, "name" | "triggers">[];
  /** What is checked only when everything is written: rows come before those that they refer to. */
  readonly late: readonly LateReference[];
  /** Are the user's own triggers to run? */
  readonly triggers: boolean;
  /** Those that are behind are set forward. */
  readonly counters: readonly Counter[];
}

export interface LateReference extends Reference {
  readonly from: string;
}

/** In one transaction, from `begin` to `commit`; without that nothing of it stays. */
export interface RunningRows extends AsyncDisposable {
  tables(): Promise<readonly Table[]>;
  /** One row's, in the order of `columns`, for people. */
  values(table: Matched, key: string): Promise<Values>;
  /** For people, without a password. */
  readonly place: string;
  /** That its address leads to. */
  readonly database: string;
  look(table: Matched, keys: readonly string[]): Promise<Looked>;
  /** Comes to what a person should know of it. */
  begin(writing: Writing): Promise<readonly string[]>;
  /** Comes to those that were; a row that is there meanwhile stays. */
  put(table: Matched, rows: readonly string[]): Promise<readonly Digest[]>;
  /** Of rows that these transactions wrote last; null: whoever did. */
  overwrite(
    table: Matched,
    rows: readonly string[],
    by: readonly string[] | null,
  ): Promise<readonly Overwritten[]>;
  /** Those that are still as their digest says, and that no other row needs. Comes to how many. */
  remove(table: Matched, rows: readonly Digest[], neededBy: readonly NeededBy[]): Promise<number>;
  /** What was there before, over those that are still as their digest says. */
  giveBack(table: Matched, rows: readonly Overwritten[]): Promise<number>;
  commit(): Promise<void>;
}

export interface NeededBy {
  readonly table: string;
  readonly columns: readonly string[];
  readonly toColumns: readonly string[];
}

export interface RowsTask extends Pick<Surroundings, "cacheFolder" | "env" | "home" | "signal" | "progress"> {
  readonly url: TargetUrl;
}

export interface RowsDriver {
  running(task: RowsTask): Promise<RunningRows>;
  /** The server over a folder that a restore has made, for as long as `body` runs, stopped in order afterwards. `database`: as the running one is called. */
  withRestored<T>(
    folder: string,
    database: string,
    task: RowsTask,
    body: (rows: RestoredRows) => Promise<T>,
  ): Promise<T>;
}
