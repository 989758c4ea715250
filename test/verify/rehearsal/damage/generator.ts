// Rehearses backups with seeded damage, and compares each copy that passes with the source database.
//
// A seed chooses the engine, the format and the damage. An intact backup must pass. A damaged one may pass only with the source's
// data, and must not be blamed on the host. No earlier inventory helps: each case is the first rehearsal of its backup.
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { makeDirectory, removeTree } from "../../../../src/platform/runtime/files/files.ts";
import { runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { type Random, seededRandom } from "../../../../src/platform/runtime/random.ts";
import { NET } from "../../../support/loopback.ts";
import { createRehearsalRig, type RehearsalRig } from "../rig.ts";
import { startMongodbSource } from "./mongodb.ts";
import { startMariadbSource, startMysqlSource } from "./mysql.ts";
import { startPostgresqlSource } from "./postgresql.ts";
import { RELAY_HOST, startRelay } from "./relay.ts";
import type { BackupFormat, FileDamage, SourceDatabase } from "./source.ts";
import { startSqliteSource } from "./sqlite.ts";

const SOURCES = Object.entries<(host: string, directory: string) => Promise<SourceDatabase>>({
  postgresql: startPostgresqlSource,
  mariadb: startMariadbSource,
  mysql: startMysqlSource,
  mongodb: startMongodbSource,
  sqlite: startSqliteSource,
});
const KINDS = ["none", "kill", "kill", "cut", "cut", "cut", "change", "change", "empty", "remove"] as const;
const DRAWS_MAX = 1_000;
const ORACLE = "digest";
const PASSED_WITH_OTHER_DATA = "a copy passed with data that differs from the source's";

type Damage = FileDamage | { readonly kind: "none" } | { readonly kind: "kill"; readonly at: number };

interface IntactBackup {
  readonly directory: string;
  readonly files: readonly string[];
  /** What the server sent while it was taken. */
  readonly sentBytes: number;
}

export interface CaseResult {
  readonly seed: number;
  readonly engine: string;
  readonly format: string;
  readonly damage: Damage;
  readonly exitCode: number | null;
  readonly violation: string | null;
  /** The copy passed with other data, but the backup is a valid one of that data. */
  readonly isConcealed: boolean;
}

export interface DamageGenerator extends AsyncDisposable {
  run(seed: number): Promise<CaseResult & { readonly output: string }>;
}

/** Returns the number of bytes that the server sent. */
async function takeBackup(
  source: SourceDatabase,
  { script }: BackupFormat,
  cwd: string,
  killAtBytes: number | null,
) {
  await mkdir(cwd);
  using relay = source.address === null ? null : await startRelay(source.address, killAtBytes ?? Infinity);
  const env = { ...source.env, HOST: RELAY_HOST, PORT: String(relay?.port) };
  // A job that ignores the dump's exit code keeps whatever was written.
  if (killAtBytes === null) await runCommandOk(["bash", "-eo", "pipefail", "-c", script], { cwd, env });
  else await runCommand(["bash", "-c", script], { cwd, env });
  return relay?.sentBytes() ?? 0;
}

async function takeIntactBackup(
  source: SourceDatabase,
  format: BackupFormat,
  directory: string,
): Promise<IntactBackup> {
  const sentBytes = await takeBackup(source, format, directory, null);
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  const files = entries
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(directory, join(parentPath, name)));
  return { directory, files: files.toSorted(), sentBytes };
}

const isGzip = (_file: string, _at: number, bytes: Buffer): boolean => bytes.toString("hex", 0, 2) === "1f8b";

/** Draws until the damage applies to the format, and is one that the format can reveal. */
async function chooseDamage(random: Random, format: BackupFormat, intact: IntactBackup): Promise<Damage> {
  for (let draw = 0; draw < DRAWS_MAX; draw += 1) {
    const kind = random.pick(KINDS);
    if (kind === "none") return { kind };
    if (kind === "kill") {
      if (intact.sentBytes > 0) return { kind, at: random.below(intact.sentBytes) };
      continue;
    }
    const file = random.pick(intact.files);
    const bytes = await readFile(join(intact.directory, file));
    // Formats keep their evidence of completeness at the end, so a third of the damage is there.
    const at =
      bytes.length - 1 - random.below(random.below(3) === 0 ? Math.min(300, bytes.length) : bytes.length);
    const damage = { kind, file, at };
    if (
      bytes.length === 0 ||
      (file === "backup" && kind === "remove") ||
      format.conceals?.(damage, bytes) === true
    )
      continue;
    if (kind !== "change" || (format.isChecksummed ?? isGzip)(file, at, bytes)) return damage;
  }
  throw new RangeError(`no damage applies to the format ${format.name}`);
}

async function damageFile({ kind, file, at }: FileDamage, directory: string, random: Random): Promise<void> {
  const path = join(directory, file);
  if (kind === "remove") return await rm(path);
  const bytes = await readFile(path);
  if (kind === "change") bytes.writeUInt8(bytes.readUInt8(at) ^ (1 + random.below(255)), at);
  await writeFile(path, bytes.subarray(0, { change: bytes.length, cut: at, empty: 0 }[kind]));
}

type Rehearsed = Awaited<ReturnType<RehearsalRig["run"]>>;

function findViolation({ code, status }: Rehearsed, { kind }: Damage, digest: string): string | null {
  if (status === undefined) return `the rehearsal had no result, and exited with ${code}`;
  const oracle = status.checks.find(({ name }) => name === ORACLE);
  // The oracle's own failure must not count as a detection: a user would not have that check.
  const objections = status.problems.filter(({ severity }) => severity !== "warning").length;
  if (objections === (oracle?.passed === false ? 1 : 0))
    return oracle?.output === digest ? null : PASSED_WITH_OTHER_DATA;
  if (kind === "none") return "an intact backup did not pass";
  return code === 1 || code === 5 ? null : `a damaged backup gave the exit code ${code}`;
}

function memoised<Key, Value>(values: Map<Key, Value>, key: Key, create: () => Value): Value {
  const value = values.get(key) ?? create();
  values.set(key, value);
  return value;
}

/** Each source and each intact backup is made once, when a case first needs it. Cases may run at the same time. */
export async function createDamageGenerator(): Promise<DamageGenerator> {
  const cleanup = new AsyncDisposableStack();
  const idleRigs: RehearsalRig[] = [];
  const root = cleanup.adopt(await mkdtemp(join(tmpdir(), "outlast-damage-")), removeTree);
  const sources = new Map<string, Promise<SourceDatabase>>();
  const backups = new Map<BackupFormat, Promise<IntactBackup>>();

  async function run(seed: number) {
    const index = seed % SOURCES.length;
    const [engine, start] = SOURCES[index] ?? [];
    if (engine === undefined || start === undefined)
      throw new RangeError(`the seed ${seed} is no whole number`);
    const source = await memoised(sources, engine, async () =>
      cleanup.use(await start(`127.${NET}.7.${index + 1}`, await makeDirectory(join(root, engine)))),
    );
    const format = source.formats[Math.floor(seed / SOURCES.length) % source.formats.length] as BackupFormat;
    const intact = await memoised(backups, format, () =>
      takeIntactBackup(source, format, join(root, `intact-${backups.size}`)),
    );
    const random = seededRandom(seed);
    const damage = await chooseDamage(random, format, intact);
    const rig = idleRigs.pop() ?? cleanup.use(await createRehearsalRig());
    const directory = join(rig.root, "case");
    await removeTree(directory);
    if (damage.kind === "kill") await takeBackup(source, format, directory, damage.at);
    else await cp(intact.directory, directory, { recursive: true });
    if ("file" in damage) await damageFile(damage, directory, random);
    // Like last night's backup, it is no longer being written. A dump that was killed early leaves at least an empty file.
    await runCommandOk(["sh", "-c", "touch backup; find . -exec touch -d '1 hour ago' {} +"], {
      cwd: directory,
    });
    const rehearsed = await rig.rehearse(
      {
        databases: [{ name: "shop", from: join(directory, "backup") }],
        checks: [{ name: ORACLE, sql: `shop: ${source.digestQuery}`, show: true }],
      },
      { OUTLAST_STATE: join(rig.root, "state") },
    );
    const violation = findViolation(rehearsed, damage, source.digest);
    const isConcealed =
      violation === PASSED_WITH_OTHER_DATA &&
      damage.kind === "kill" &&
      format.concealsKill?.(await readFile(join(directory, "backup"))) === true;
    idleRigs.push(rig);
    return {
      seed,
      engine,
      format: format.name,
      damage,
      exitCode: rehearsed.code,
      violation: isConcealed ? null : violation,
      isConcealed,
      output: rehearsed.all,
    };
  }
  return { run, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}

export const describeCase = ({ seed, engine, format, damage, exitCode, violation }: CaseResult): string =>
  `seed ${seed}: ${engine} (${format}), ${Object.values(damage).join(" ")}: exit code ${exitCode}${violation === null ? "" : `; ${violation}`}`;
