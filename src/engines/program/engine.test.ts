import assert from "node:assert/strict";
import { mkdir, mkdtemp, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { removeTree } from "../../platform/runtime/files/files.ts";
import { probeApplication } from "../../platform/protocols/application-probe.ts";
import { runCommand, runCommandOk } from "../../platform/runtime/process.ts";
import { withProbeAsUser } from "./program-user.ts";
import { programLaunch, provisionProgram } from "./engine.ts";

const program = {
  command: ["store", "--dir={data}", "--at", "{address}:{port}", "{own}"],
  port: 6379,
  probe: { kind: "tcp" },
  probeTimeoutMs: 1_000,
  stop: "SIGINT",
} as const;

test("a program starts in its directory on the volume, behind the fence, with its arguments unchanged", () => {
  const at = { memberDirectory: "/disk/engine", address: "10.0.0.1", listenAddress: "169.254.77.1" };
  const { argv, stopSignal } = programLaunch(program, at);
  assert.deepEqual(argv.slice(4), [
    "/disk/engine",
    "store",
    "--dir=/disk/engine",
    "--at",
    "169.254.77.1:6379",
    "{own}",
  ]);
  assert.equal(stopSignal, "SIGINT");
});

test("a program is found on PATH or at the plan's path, and a missing one is reported before any start", async () => {
  for (const name of ["sh", process.execPath]) {
    const found = await provisionProgram({ command: [name, "-c", "exit"] });
    assert.equal(found.kind, "done", name);
  }
  for (const [name, where] of [
    ["no-such-program", "PATH"],
    ["/no/such/program", "/no/such/program"],
  ] as const) {
    const missing = await provisionProgram({ command: [name] });
    assert.ok(missing.kind === "failed");
    assert.equal(missing.failure.code, "PROGRAM_NOT_FOUND");
    assert.equal(missing.failure.where, where);
  }
});

test("a user that does not exist is reported before any start", async () => {
  const missing = await provisionProgram({ command: ["sh"], user: "no-such-user" });
  assert.equal(missing.kind === "failed" && missing.failure.code, "PROGRAM_USER_MISSING");
});

const canSwitchUser = ["unshare", "--mount", "setpriv", "--reuid=65534", "true"];
const skip = (await runCommand(canSwitchUser)).code !== 0 && "needs root";

test("a program and its probe run as the plan's user, who reaches only its own directory", {
  skip,
}, async () => {
  const agent = await mkdtemp("/var/tmp/outlast-program-");
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => removeTree(agent));
  const memberDirectory = join(agent, "member/disk/engine");
  await mkdir(memberDirectory, { recursive: true });
  await writeFile(join(agent, "token"), "secret", { mode: 0o644 });
  await writeFile(join(memberDirectory, "log"), "written by root\n", { mode: 0o600 });
  const script = 'id -un >>"$1/log" && cat log && ls "$1/../../.."';
  const spec = { ...program, user: "nobody", command: ["sh", "-c", script, "sh", "{data}"] };
  const { stdout } = await runCommandOk(programLaunch(spec, { memberDirectory, address: "10.0.0.1" }).argv);
  assert.equal(stdout, "written by root\nnobody\nmember\n");
  assert.equal((await stat(agent)).mode & 0o777, 0o700);
  const probed = withProbeAsUser({
    ...spec,
    probe: { kind: "command", command: ["sh", "-c", "id -un; false"] },
  });
  assert.match((await probeApplication(probed, "10.0.0.1", AbortSignal.timeout(5_000))) ?? "", /: nobody$/);
});
