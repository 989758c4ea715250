// Loads scripts into a new data directory, without syncing.
import { open } from "node:fs/promises";
import { join } from "node:path";
import { type Problem, unverified, warning } from "../../../../core/problem.ts";
import {
  clearDirectory,
  OWNER_ONLY,
  readText,
  writeFileAtomic,
} from "../../../../platform/runtime/files/files.ts";
import { usableMemoryBytes } from "../../../../platform/linux/memory.ts";
import { startProcess } from "../../../../platform/runtime/process.ts";
import { pipedInto, unreadableDumpError } from "../../../backup/dump-file.ts";
import type { DumpLoadTask, DumpPart, LoadedDump } from "../../../backup/rehearsal-contract.ts";
import { type IsolatedMariadb, startIsolatedServer } from "../isolated-server.ts";
import { dumpClientCommand } from "../restore/load.ts";
import { formatOptionFile, INERT_COPY_SETTINGS, RESTORED_OPTION_FILE } from "../server-settings.ts";
import { addApplicationLogin, addDefiners, addLoadAccount } from "./add-accounts.ts";
import { judgeCompleteness } from "./completeness.ts";
import { emptyTablesAmong } from "./inventory.ts";
import { incompleteDumpError, loadError, STRICT_MODE_ERROR } from "./load-errors.ts";
import type { ServerProduct } from "./products.ts";
import { decodeScriptText, filterScript, newScriptFacts, type ScriptFacts } from "./script-filter.ts";

const MIB = 2 ** 20;
/** The server touches only as much of it as the data needs. */
const BUFFER_POOL_MAX_BYTES = 4_096 * MIB;
/** The default of max_allowed_packet in MariaDB. */
const PACKET_DEFAULT_BYTES = 16 * MIB;

/** It lasts, but a copy of MySQL is never used in production. MariaDB, and MySQL before 8.0.21, read it as a comment. */
const DISABLE_MYSQL_REDO_LOG = "/*!80021 ALTER INSTANCE DISABLE INNODB REDO_LOG */";

interface Load {
  readonly product: ServerProduct;
  readonly task: DumpLoadTask;
  readonly server: IsolatedMariadb;
  readonly series: string;
  readonly facts: ScriptFacts;
  readonly signal: AbortSignal;
}

/** Returns the client's log if it fails. Reads the script to its end even then, because truncation would be the better explanation. */
async function runScript(
  part: DumpPart,
  { product, task, server, facts, signal }: Load,
): Promise<string | null> {
  const logFile = join(task.logDirectory, "log");
  await using log = await open(logFile, "w", OWNER_ONLY);
  const argv = [
    ...dumpClientCommand(task.programs[product.client] ?? "", server),
    `--user=${product.loadUser}`,
    "--default-character-set=utf8mb4",
  ];
  await using client = await startProcess(argv, { stdio: ["pipe", "ignore", log.fd] });
  await using reader = await startProcess(pipedInto(part.file, ["cat"]), {
    stdio: ["ignore", "pipe", "pipe"],
  });
  const [input, output] = [reader.process.stdout?.setEncoding("latin1") ?? [], client.process.stdin];
  let readerError = "";
  reader.process.stderr?.on("data", (chunk: Buffer) => (readerError ||= chunk.toString().trim()));
  output?.on("error", () => undefined); // the client's exit code reports the failure
  const stop = () => void client.stop();
  signal.addEventListener("abort", stop);
  using _ = { [Symbol.dispose]: () => signal.removeEventListener("abort", stop) };
  for await (const text of filterScript(input, part.database, facts)) {
    signal.throwIfAborted();
    if (output?.writable) await new Promise((resolve) => output.write(text, "latin1", resolve));
  }
  output?.end();
  const [read, loaded] = [await reader.ended(), await client.exited];
  signal.throwIfAborted();
  if (read.code !== 0 || readerError !== "")
    throw unreadableDumpError(
      part.file.path,
      readerError.split("\n")[0] || "the dump could not be read to its end",
    );
  return loaded.code === 0 ? null : ((await readText(logFile)) ?? "");
}

const scriptAdditions = ({
  addedDatabases,
  longestLineBytes,
  gtidSetCount,
  replacesAccount,
}: ScriptFacts): string[] =>
  [
    ...[...addedDatabases].map((name) => `the database ${name}, which the dump does not create`),
    longestLineBytes > PACKET_DEFAULT_BYTES &&
      "max_allowed_packet = 1G on the server and the client, for a statement of more than 16 MiB",
    replacesAccount && "OR REPLACE in the CREATE USER of accounts that a new server has, such as root",
    gtidSetCount > 1 &&
      "the removal of each SET @@GLOBAL.GTID_PURGED after the first, which MySQL would refuse",
  ].filter((addition) => addition !== false);

/** Returns its doubts about the script. */
async function loadScript(part: DumpPart, load: Load): Promise<Problem[]> {
  const {
    product: { title },
    server,
    facts,
    series,
  } = load;
  const removeAccount = await addLoadAccount(server.query, load.product);
  const clientLog = await runScript(part, load);
  const completeness = judgeCompleteness(facts.evidenceLines.splice(0));
  const incomplete = incompleteDumpError(completeness, part.file.path);
  if (incomplete !== null) throw incomplete;
  if (clientLog !== null) throw loadError(clientLog, part, { title, series });
  await removeAccount?.();
  const removal = facts.definers.remove();
  if (removal !== "") await server.query(decodeScriptText(removal));
  return [
    completeness.kind === "no evidence" &&
      unverified(
        "DUMP_END_UNKNOWN",
        "the dump loads, but it was written without closing lines, as with --compact, so nothing shows that it is complete",
        "dump without --compact; --skip-comments leaves the closing lines in place",
      ),
    (part.header.version ?? series) !== series &&
      warning(
        "DUMP_VERSION_DIFFERS",
        `the dump comes from ${title} ${part.header.version}, and was loaded into ${title} ${series}`,
        `recover into ${title} ${series} too, or rehearse with production's version`,
      ),
  ].filter((problem) => problem !== false);
}

async function loadServer(
  product: ServerProduct,
  task: DumpLoadTask,
  strictMode: "ON" | "OFF",
  signal: AbortSignal,
): Promise<LoadedDump> {
  const { dataDirectory: directory, programs, isDurable = false } = task;
  await product.initialise(task, signal);
  await using server = await startIsolatedServer(
    { product: product.title, binary: programs[product.server] ?? "", directory, signal },
    {
      ...product.dumpSettings,
      ...product.bulkSettings,
      "innodb-strict-mode": strictMode,
      "innodb-buffer-pool-size": `${Math.floor(Math.min(usableMemoryBytes() / 8, BUFFER_POOL_MAX_BYTES) / MIB)}M`,
    },
  );
  const [{ version } = {}] = await server.query("SELECT VERSION() AS version");
  const series = String(version).split(".").slice(0, 2).join(".");
  const accounts = await server.query("SELECT CONCAT('`', User, '`@`', Host, '`') AS name FROM mysql.user");
  const facts = newScriptFacts(accounts.map(({ name }) => String(name)));
  const problems: Problem[] = [];
  await server.query(DISABLE_MYSQL_REDO_LOG);
  for (const part of [task, ...(task.following ?? [])])
    problems.push(...(await loadScript(part, { product, task, server, series, facts, signal })));
  const undumped = [...facts.definedTables].filter((table) => !facts.dumpedTables.has(table));
  const omittedTables = await emptyTablesAmong(server.query, new Set(undumped));
  const additions = [
    ...scriptAdditions(facts),
    ...(await addDefiners(server.query, product, facts.hasAccounts)),
    ...(facts.hasAccounts || product.acceptsAnyLogin ? [] : await addApplicationLogin(server.query, task)),
  ];
  await server.stop();
  if (isDurable)
    await writeFileAtomic(
      join(directory, RESTORED_OPTION_FILE),
      formatOptionFile({ ...product.dumpSettings, ...INERT_COPY_SETTINGS }),
    );
  return {
    additions,
    omittedTables,
    problems: [...new Map(problems.map((each) => [each.what, each])).values()],
  };
}

/** Loads with the server's default, as a real recovery would, and starts again if innodb_strict_mode may have refused a table. */
export async function loadDump(
  product: ServerProduct,
  task: DumpLoadTask,
  signal: AbortSignal,
): Promise<LoadedDump> {
  try {
    return await loadServer(product, task, "ON", signal);
  } catch (cause) {
    const clientLog = (await readText(join(task.logDirectory, "log"))) ?? "";
    if (signal.aborted || !STRICT_MODE_ERROR.test(clientLog)) throw cause;
  }
  await clearDirectory(task.dataDirectory);
  const loaded = await loadServer(product, task, "OFF", signal);
  const addition =
    "innodb_strict_mode = OFF during the load, for a table whose row size or options the default refuses";
  return { ...loaded, additions: [addition, ...loaded.additions] };
}
