// Runs `outlast rehearse` in a scratch directory, and checks after every run that nothing of the copy is left.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stringify } from "yaml";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import type { RehearsalResult } from "../../../src/verify/rehearsal/result.ts";
import { createQuickRepository } from "../../storage/backup/quick-repository.ts";
import { until } from "../../support/until.ts";

export const REPOSITORY_PASSWORD = "the repository's password";
export type RehearsalRig = Awaited<ReturnType<typeof createRehearsalRig>>;

/** The processes whose mounts or command line mention the directory. */
function processesUsing(directory: string): string[] {
  return readdirSync("/proc").filter((pid) => {
    try {
      return (
        /^\d+$/.test(pid) &&
        ["mountinfo", "cmdline"].some((file) =>
          readFileSync(`/proc/${pid}/${file}`, "utf8").includes(`${directory}/outlast-rehearsal-`),
        )
      );
    } catch {
      return false; // it has just exited
    }
  });
}

/** Most tests put unrelated backups at one path, so a run is compared with earlier ones only with `keepsBaselines`. */
export async function createRehearsalRig({ keepsBaselines = false } = {}) {
  const root = await mkdtemp(join(tmpdir(), "outlast-rehearse-"));
  const [copies, repository, passwordFile] = ["copies", "vault", "password"].map((name) =>
    join(root, name),
  ) as [string, string, string];
  await mkdir(copies);
  await writeFile(passwordFile, `${REPOSITORY_PASSWORD}\n`, { mode: 0o600 });
  await createQuickRepository(repository, passwordFile);
  const command = (args: readonly string[]) =>
    outlastCommand("rehearse", ...args, "--directory", copies, "-o", "json");
  const leftovers = () => ({ copies: readdirSync(copies), processes: processesUsing(copies) });

  async function run(args: readonly string[], env: Record<string, string> = {}) {
    const state = env["OUTLAST_STATE"] ?? process.env["OUTLAST_STATE"] ?? join(root, "state");
    if (!keepsBaselines) await removeTree(join(state, "inventories"));
    const { code, stdout, stderr } = await runCommand(command(args), {
      cwd: root,
      env: { ...env, OUTLAST_STATE: state },
      timeoutMs: 300_000,
    });
    assert.deepEqual(leftovers(), { copies: [], processes: [] }, stderr);
    const result = stdout === "" ? null : (JSON.parse(stdout) as RehearsalResult);
    const page =
      result === null
        ? ""
        : readFileSync(join(root, "rehearsals", result.metadata.id, "report.html"), "utf8");
    return {
      code,
      stderr,
      page,
      json: stdout,
      status: result?.status as RehearsalResult["status"],
      all: stdout + stderr,
    };
  }

  async function writeRehearsal(spec: object): Promise<string> {
    const document = {
      apiVersion: "outlast.dev/v1alpha1",
      kind: "Rehearsal",
      metadata: { name: "shop" },
      // Searching /usr takes seconds, so only the tests of the host's files, which set `paths`, do it.
      spec: { passwordFile, ...("paths" in spec ? {} : { replaceablePaths: ["/usr/**"] }), ...spec },
    };
    await writeFile(join(root, "rehearsal.yaml"), stringify(document));
    return join(root, "rehearsal.yaml");
  }

  return {
    root,
    copies,
    repository,
    passwordFile,
    leftovers,
    writeRehearsal,
    run,
    rehearse: async (spec: object, env: Record<string, string> = {}) =>
      await run(["-f", await writeRehearsal(spec)], env),
    backUp: (url: string, workload: string) =>
      runCommandOk(
        outlastCommand(
          "backup",
          "now",
          url,
          "--workload",
          workload,
          "--repository",
          repository,
          "--password-file",
          passwordFile,
        ),
        { timeoutMs: 180_000 },
      ),
    /** Returns once the rehearsal's standard error matches. */
    async start(spec: object, args: readonly string[], pattern: RegExp) {
      const child = await startProcess(command(["-f", await writeRehearsal(spec), ...args]), {
        cwd: root,
        stdio: ["ignore", "ignore", "pipe"],
      });
      let stderr = "";
      child.process.stderr?.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
      await until(String(pattern), 120_000, () => {
        assert.equal(child.process.exitCode, null, stderr);
        return pattern.test(stderr);
      });
      return Object.assign(child, { stderr: () => stderr });
    },
    /** The names, change times and contents of everything in a directory. */
    async digest(directory: string): Promise<string> {
      const script = `{ find "$1" -printf '%p %C@\\n'; find "$1" -type f -exec sha1sum {} +; } | sort`;
      return (await runCommandOk(["sh", "-c", script, "sh", directory])).stdout;
    },
    [Symbol.asyncDispose]: () => removeTree(root),
  };
}

/** Each check's name, with true if it passed and otherwise its reason. */
export const checkOutcomes = ({ checks }: RehearsalResult["status"]) =>
  Object.fromEntries(checks.map(({ name, passed, reason }) => [name, passed === true || reason]));
