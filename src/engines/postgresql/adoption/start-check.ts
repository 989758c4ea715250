// Finds out, before a server is stopped, whether it would start and replicate under the agent. The configuration that the adoption will
// write is put into a scratch directory and tried there, so no login is needed and the server may be running or stopped.
import { chmod, mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { failing, type Problem } from "../../../core/problem.ts";
import { asUnprivilegedUser } from "../../../platform/linux/unprivileged-user.ts";
import { removeTree, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory, foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import { newId } from "../../../platform/runtime/random.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { postgresqlBinary, settingArguments } from "../launch.ts";
import { writeManagedSettings } from "../config/managed-files.ts";
import { linkDataDirectory, createMemberDirectory } from "../data/data-location.ts";
import { createScratchData, testStartLogMessages, testStart } from "../config/test-start.ts";
import { userConfigPathsFile, formatUserConfigPaths } from "../config/user-config.ts";
import { type Adoption, memberDirectoryOf, nearestExistingDirectory } from "./adopt.ts";
import { autoConfConflicts } from "./describe-changes.ts";

type ServerToCheck = Omit<Adoption, "lockFd" | "primaryAddress">;

const POSTMASTER_MS = 30_000;

async function settingsProblems(
  { installed, data }: ServerToCheck,
  member: MemberSpec,
  signal: AbortSignal,
): Promise<Problem[]> {
  await writeManagedSettings(member, { primaryAddress: null, acknowledgement: { count: 0, members: [] } });
  const removed = autoConfConflicts(data.autoConf);
  const keptLines = data.autoConf.split("\n").filter((line) => !removed.includes(line));
  // A running server may hold the huge pages that its next start will reuse.
  const running = data.isRunning ? { memoryMb: null, hugePages: "on" } : null;
  const options = { autoConf: keptLines.join("\n"), changes: {}, running, allMinimums: true };
  const result = await testStart(installed, member, options, signal);
  if (result.kind === "done") return [];
  const cause = `the server would not start or replicate under Outlast: ${result.failure.what}`;
  return [
    failing("CONFIGURATION_INVALID", cause, "correct that setting; the server does not need to be restarted"),
  ];
}

/**
 * Only a postmaster parses pg_hba.conf. This one has default settings and no TCP port, and exits right afterwards because its data
 * directory has no WAL.
 */
async function accessProblems(
  { installed, data, server }: ServerToCheck,
  scratch: string,
  signal: AbortSignal,
): Promise<Problem[]> {
  await createScratchData(scratch, data.path, await foreignOwner(data.path));
  await writeFileAtomic(join(scratch, "postgresql.conf"), "");
  const settings = settingArguments({
    hba_file: server.hbaFile,
    listen_addresses: "",
    unix_socket_directories: `@outlast-${newId()}`,
    shared_buffers: "1MB",
    log_line_prefix: "",
  });
  const argv = asUnprivilegedUser(
    [postgresqlBinary(installed, "postgres"), "-D", scratch, ...settings],
    data.path,
  );
  const { stderr } = await runCommand(argv, {
    signal,
    timeoutMs: POSTMASTER_MS,
    env: { LC_ALL: "C" },
    cwd: "/",
  });
  if (stderr.includes("startup process")) return [];
  const rejected = /^FATAL: +could not load /m.test(stderr);
  if (!rejected)
    return [
      failing(
        "CHECK_FAILED",
        `${server.hbaFile} cannot be checked: ${testStartLogMessages(stderr)}`,
        "fix the reported problem",
      ),
    ];
  const errors = [...stderr.matchAll(/^LOG: +(.*)\n(?:(?:DETAIL|HINT): .*\n)*CONTEXT: +(line \d+)/gm)]
    // TLS is off in this trial only, and such a rule does not prevent a start.
    .filter(([, message]) => message?.startsWith("hostssl record cannot match") !== true)
    .map(([, message, line]) => `${line}: ${message}`);
  const cause = `PostgreSQL rejects ${server.hbaFile} and would not start again (${errors.join("; ") || testStartLogMessages(stderr)})`;
  return [failing("ACCESS_RULES_INVALID", cause, `correct ${server.hbaFile}`)];
}

/** Throws OutlastError if a program cannot be run. */
export async function findStartProblems(checked: ServerToCheck, signal: AbortSignal): Promise<Problem[]> {
  const { site, agentDirectory, members, data, server } = checked;
  // The server's user is known to have access here, which TMPDIR need not allow.
  const scratch = await mkdtemp(join(await nearestExistingDirectory(agentDirectory), ".outlast-trial-"));
  try {
    await chmod(scratch, 0o711);
    const memberDirectory = memberDirectoryOf(scratch);
    await createMemberDirectory(await foreignOwner(data.path), memberDirectory);
    await linkDataDirectory(memberDirectory, data.path);
    await writeFileAtomic(
      userConfigPathsFile(memberDirectory),
      formatUserConfigPaths({ settings: server.configFile, access: server.hbaFile }),
    );
    const address = members.find(({ name }) => name === site)?.address ?? "";
    const member: MemberSpec = {
      name: site,
      address,
      memberDirectory,
      members,
      clusterState: "existing",
      hasUserDatabases: true,
    };
    // Check the access rules first: the trial of the settings also reads that file, and would throw if it cannot.
    const access = await accessProblems(
      checked,
      join(engineOwnedDirectory(memberDirectory), "access"),
      signal,
    );
    return access.length > 0 ? access : await settingsProblems(checked, member, signal);
  } finally {
    await removeTree(scratch);
  }
}
