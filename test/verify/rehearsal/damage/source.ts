// What the generator of damaged backups needs of each engine.
import type { NetConnectOpts } from "node:net";
import { dirname } from "node:path";
import { rehearsalDriverFor } from "../../../../src/engines/table.ts";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/files/cache-directory.ts";
import { progress } from "../../../support/provisioning.ts";

/** `at` is an offset in the file, whose path is relative to the directory of the case. */
export interface FileDamage {
  readonly kind: "cut" | "empty" | "remove" | "change";
  readonly file: string;
  readonly at: number;
}

export interface BackupFormat {
  readonly name: string;
  /** A shell script that writes the file or directory `backup`. It finds the server at $HOST and $PORT. */
  readonly script: string;
  /** Whether a checksum covers this byte. The default is true for files that are compressed with gzip. */
  readonly isChecksummed?: (file: string, at: number, bytes: Buffer) => boolean;
  /** Whether the damage leaves a valid backup of other data, so that no program could notice it. */
  readonly conceals?: (damage: FileDamage, bytes: Buffer) => boolean;
  /** Whether the program lost its connection, and still wrote what it would have written for a smaller database. */
  readonly concealsKill?: (backup: Buffer) => boolean;
}

/** A database that nothing writes to. */
export interface SourceDatabase extends AsyncDisposable {
  /** Null for an engine without a server. */
  readonly address: NetConnectOpts | null;
  /** For the formats' scripts. */
  readonly env: Readonly<Record<string, string>>;
  readonly formats: readonly BackupFormat[];
  /** A check whose result depends on every row and index of the database shop. */
  readonly digestQuery: string;
  /** The source's own result for that query. */
  readonly digest: string;
}

/** The number of rows in each table. Each table has an id, a text and an index on the text. */
export const TABLES = { accounts: 40, events: 3_000, orders: 600 } as const;

/** Returns the server, and a PATH that has the engine's other programs. */
export async function provisionEngine(
  engine: string,
): Promise<{ readonly server: string; readonly PATH: string }> {
  const driver = await rehearsalDriverFor(engine);
  const options = { cacheDirectory: defaultCacheDirectory(), progress };
  const installed = await driver?.provision(
    { version: null, orLater: true },
    AbortSignal.timeout(900_000),
    options,
  );
  const programs = Object.values(installed?.programs ?? {});
  return { server: programs[0] ?? engine, PATH: [...programs.map(dirname), process.env["PATH"]].join(":") };
}
