import assert from "node:assert/strict";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Plan } from "../../core/plan/plan.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import { runCommandOk, startProcess } from "../../platform/runtime/process.ts";
import { CLEANUP_SCRIPT, postgresqlLaunch } from "./launch.ts";
import { POSTGRESQL_BINARIES } from "./provision/provision.ts";

const installed = {
  engine: "postgresql" as const,
  version: "15.18",
  programs: Object.fromEntries(POSTGRESQL_BINARIES.map((name) => [name, `/pg/${name}`])),
  source: "test",
};
const member = {
  name: "paris",
  address: "10.77.1.1",
  memberDirectory: "/data/member",
  members: [{ name: "paris", address: "10.77.1.1" }],
  clusterState: "existing" as const,
};
const launch = (unsafeNoFsync: boolean) =>
  postgresqlLaunch(installed, { ...member, unsafeNoFsync }, { name: "ledger" } as Plan);
const settings = (argv: readonly string[]) => {
  const found = new Map<string, string>();
  for (const [at, word] of argv.entries()) {
    const [name = "", ...value] = (argv[at + 1] ?? "").split("=");
    if (word === "-c" && value.length > 0) found.set(name, value.join("="));
  }
  return found;
};

test("a member starts as a standby in its own directory, on its own address only, without a Unix socket", () => {
  const { argv, stopSignal } = launch(false);
  assert.ok(argv.includes("/data/member/data/standby.signal"));
  assert.deepEqual(argv.slice(argv.indexOf("/pg/postgres"), argv.indexOf("/pg/postgres") + 3), [
    "/pg/postgres",
    "-D",
    "/data/member/data",
  ]);
  const set = settings(argv);
  assert.equal(set.get("listen_addresses"), "10.77.1.1");
  assert.equal(set.get("unix_socket_directories"), "");
  assert.equal(set.get("config_file"), "/data/member/postgresql.conf");
  assert.equal(set.get("fsync"), "on");
  assert.equal(stopSignal, "SIGINT");
});

test("settings that change at run time are never on the command line, where a reload could not change them", () => {
  const set = settings(launch(false).argv);
  for (const name of ["primary_conninfo", "synchronous_standby_names"]) assert.equal(set.has(name), false);
});

test("fsync is off only for the positive control", () => {
  assert.equal(settings(launch(true).argv).get("fsync"), "off");
});

const data = mkdtempSync(join(tmpdir(), "outlast-launch-"));
after(() => rmSync(data, { recursive: true, force: true }));
const pidFile = join(data, "postmaster.pid");
const socketLock = join(data, ".s.PGSQL.5432.lock");
const cleanUpAndRun = (...command: string[]) =>
  runCommandOk(["sh", "-c", CLEANUP_SCRIPT, "sh", pidFile, data, "ledger/paris", socketLock, ...command]);
async function keeps(pid: number): Promise<boolean> {
  writeFileSync(pidFile, `${pid}\n${data}\n`);
  writeFileSync(socketLock, `${pid}\n${data}\n`);
  const started = await cleanUpAndRun("echo", "started");
  assert.equal(started.stdout, "started\n");
  return existsSync(pidFile);
}

test("a PID file that names an unrelated process is removed, because it would prevent the start", async () => {
  assert.equal(await keeps(process.pid), false);
  assert.equal(existsSync(socketLock), false);
});

test("a PID file that names this data's postmaster or no process is left to PostgreSQL", async () => {
  const inData = await startProcess(["sleep", "60"], { cwd: data });
  assert.equal(await keeps(inData.pid), true);
  assert.equal(existsSync(socketLock), true);
  await inData.stop();
  assert.equal(await keeps(inData.pid), true);
});

test("a PID file that a crash left empty or zeroed is removed, unless a process still uses the data", async () => {
  for (const content of ["", "\0".repeat(80)]) {
    writeFileSync(pidFile, content);
    const inData = await startProcess(["sleep", "60"], { cwd: data });
    await cleanUpAndRun("true");
    const wasKept = existsSync(pidFile);
    await inData.stop();
    await cleanUpAndRun("true");
    assert.deepEqual([wasKept, existsSync(pidFile)], [true, false]);
  }
});

test("the server starts without a PID file", async () => {
  rmSync(pidFile, { force: true });
  await cleanUpAndRun("true");
});

test("only the children of this data's dead postmaster are killed", async () => {
  const titled = (title: string, cwd: string) =>
    startProcess(["bash", "-c", `exec -a "${title}" sleep 60`], {
      cwd,
      stdio: ["ignore", "ignore", "ignore"],
    });
  const [postmaster, backend, other] = await Promise.all([
    titled("postgres", data),
    titled("postgres: ledger/paris: walwriter", data),
    titled("postgres: ledger/rome: walwriter", tmpdir()),
  ]);
  await titledSoon(backend.pid);
  assert.equal(await keeps(postmaster.pid), true);
  assert.equal(backend.process.signalCode, null);
  await postmaster.stop();
  await keeps(postmaster.pid);
  assert.equal((await backend.exited).signal, "SIGKILL");
  assert.equal(other.process.signalCode, null);
  await other.stop();
});

/** Waits until bash has exec'd the program with that process title. */
async function titledSoon(pid: number): Promise<void> {
  while (!readFileSync(`/proc/${pid}/cmdline`, "utf8").startsWith("postgres: ")) await systemClock.sleep(5);
}
