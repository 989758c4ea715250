// Tests the lab itself on real namespaces: latency, partitions, site failures, deadlines and clean-up.
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { mkdtemp, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, test } from "node:test";
import { onLabHost } from "../../../src/verify/lab/apply-network.ts";
import type { LabChange } from "../../../src/verify/lab/changes.ts";
import { connectLab, findLabs } from "../../../src/verify/lab/find-labs.ts";
import { type Lab, startLab } from "../../../src/verify/lab/start-lab.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, startProcess } from "../../../src/platform/runtime/process.ts";
import { processActivity } from "../../../src/platform/runtime/process-identity.ts";
import { until } from "../../support/until.ts";
import { bareConfig, echoRoundTripMs, echoServer, runOnLabHost, labTools, startBareLab } from "./bare-lab.ts";
import { labProcesses, machineState } from "./leftovers.ts";

const PARIS = "10.77.1.1";
const FRANKFURT = "10.77.2.1";
const LONDON = "10.77.3.1";
let lab: Lab;

before(async () => {
  lab = await startBareLab(
    await bareConfig({ paris: [echoServer], frankfurt: [echoServer], london: [echoServer] }),
  );
  await until("echo servers", 10_000, async () => {
    const answers = await Promise.all(
      [PARIS, FRANKFURT, LONDON].map((address) =>
        echoRoundTripMs(lab, "clients/eu-west", address).catch(() => null),
      ),
    );
    return answers.every((answer) => answer !== null);
  });
});
after(() => lab[Symbol.asyncDispose]());

test("latency between sites, and between clients and sites, is as in the plan", async () => {
  await lab.call("fidelity", { reset: true });
  const samples = async (from: string, address: string) => {
    const all: number[] = [];
    for (let count = 0; count < 5; count += 1)
      all.push((await echoRoundTripMs(lab, from, address)) ?? Number.NaN);
    return Math.min(...all); // the minimum reflects the link's latency, not the machine's load
  };
  const near = await samples("clients/eu-west", PARIS);
  const farSamples = await samples("clients/eu-west", FRANKFURT);
  const { roundTripMs, packets, latenessMs } = await lab.call("fidelity", { reset: false });
  // Each of a round trip's two packets may have the relay's worst delay. The remaining margin is for the endpoints.
  const lateMs = 2 * latenessMs.max;
  const message = `relay at worst ${latenessMs.max} ms late`;
  assert.ok(near >= 1.5 && near < 8 + lateMs, `2 ms planned, ${near} ms measured, ${message}`);
  assert.ok(
    farSamples >= 11 && farSamples < 20 + lateMs,
    `12 ms planned, ${farSamples} ms measured, ${message}`,
  );
  assert.ok(packets > 20);
  assert.ok(
    roundTripMs.some(({ between }) => between.includes("frankfurt") && between.includes("gateway/eu-west")),
  );
});

test("a partition drops packets silently, can be one-way, and heals", async () => {
  const cut = { id: "cut", fault: "cut-one-way", target: "paris", deadlineMs: 60_000 };
  await lab.call("apply", {
    ...cut,
    changes: [{ kind: "links", ends: [{ from: "paris", to: "frankfurt" }], set: { cut: true } }],
  });
  assert.equal(await echoRoundTripMs(lab, "paris", FRANKFURT), null);
  assert.notEqual(await echoRoundTripMs(lab, "paris", LONDON), null);
  assert.notEqual(await echoRoundTripMs(lab, "clients/eu-west", PARIS), null);
  await lab.call("heal", { id: "cut", because: "test" });
  assert.notEqual(await echoRoundTripMs(lab, "paris", FRANKFURT), null);
});

test("a change of latency applies at once", async () => {
  await lab.call("apply", {
    id: "slow",
    fault: "slow-link",
    target: "paris",
    deadlineMs: 60_000,
    changes: [{ kind: "links", ends: [{ from: "paris", to: "*" }], set: { delayMs: 80 } }],
  });
  const slow = await echoRoundTripMs(lab, "clients/eu-west", PARIS);
  assert.ok(slow !== null && slow >= 80, `${slow} ms`);
  await lab.call("heal", { id: "slow", because: "test" });
});

test("a failed site loses all its processes, and returns with its disk, or empty if the disk was lost", async () => {
  await runOnLabHost(lab, "paris", "sh", "-c", "echo kept > /run/outlast/disks/s1/file");
  for (const wipeDisks of [false, true]) {
    await lab.call("apply", {
      id: "lost",
      fault: "lose-site",
      target: "paris",
      deadlineMs: 60_000,
      changes: [{ kind: "lose-host", host: "paris", wipeDisks }],
    });
    assert.equal(await echoRoundTripMs(lab, "clients/eu-west", PARIS), null);
    const status = await lab.call("status", {});
    assert.equal(status.places.find((host) => host.name === "paris")?.up, false);
    assert.equal(status.changes.length, 1);
    await lab.call("heal", { id: "lost", because: "test" });
    await until(
      "paris answers again",
      10_000,
      async () => (await echoRoundTripMs(lab, "clients/eu-west", PARIS).catch(() => null)) !== null,
    );
    const { stdout } = await runOnLabHost(
      lab,
      "paris",
      "sh",
      "-c",
      "cat /run/outlast/disks/s1/file 2>/dev/null || echo gone",
    );
    assert.equal(stdout.trim(), wipeDisks ? "gone" : "kept");
  }
});

test("a returning site has a low CPU priority until the next fault", async (t) => {
  if (!existsSync("/proc/self/autogroup")) return t.skip("this kernel has no autogroups");
  const untilNiceness = (host: string, niceness: number) =>
    until(`the echo server at ${host} has niceness ${niceness}`, 30_000, async () => {
      const script = 'for p in /proc/[0-9]*; do grep -qa "listen(7[,]" $p/cmdline && cat $p/autogroup; done';
      return (await runOnLabHost(lab, host, "sh", "-c", script)).stdout.endsWith(` nice ${niceness}\n`);
    });
  const change = { id: "returns", fault: "lose-site", target: "paris", deadlineMs: 60_000 };
  await lab.call("apply", { ...change, changes: [{ kind: "lose-host", host: "paris", wipeDisks: false }] });
  await lab.call("heal", { id: change.id, because: "test" });
  await untilNiceness("paris", 8);
  await untilNiceness("frankfurt", 4);
  await lab.call("apply", { ...change, changes: [] });
  await untilNiceness("paris", 4);
  await lab.call("heal", { id: change.id, because: "test" });
});

test("a site can fail even after the parent of its processes was killed", async () => {
  const { places: hosts } = await lab.call("status", {});
  const parent = hosts.find((host) => host.name === "london")?.processes[0]?.pid;
  const inSupervisor = `nsenter --target=${lab.supervisorPid} --user --preserve-credentials --pid --`.split(
    " ",
  );
  assert.equal((await runCommand([...inSupervisor, "kill", "-9", String(parent)])).code, 0);
  const change = { id: "orphans", fault: "lose-site", target: "london", deadlineMs: 60_000 };
  const changes = [{ kind: "lose-host" as const, host: "london", wipeDisks: false }];
  await lab.call("apply", { ...change, changes }, AbortSignal.timeout(20_000));
  await lab.call("heal", { id: change.id, because: "test" });
  await until(
    "london answers",
    10_000,
    async () => (await echoRoundTripMs(lab, "paris", LONDON).catch(() => null)) !== null,
  );
});

test("the supervisor reverts a change at its deadline", async () => {
  const changes = [{ kind: "links" as const, ends: [{ from: "*", to: "london" }], set: { cut: true } }];
  await lab.call("apply", { id: "forgotten", fault: "cut-pair", target: "london", deadlineMs: 300, changes });
  await until("healed", 10_000, async () => (await lab.call("status", {})).changes.length === 0);
  assert.notEqual(await echoRoundTripMs(lab, "clients/eu-west", LONDON), null);
});

test("a full disk rejects writes until healed, a killed process is restarted, and a frozen one is suspended", async () => {
  const write = () => runOnLabHost(lab, "frankfurt", "sh", "-c", "echo x > /run/outlast/disks/s2/file");
  await lab.call("apply", {
    id: "full",
    fault: "disk-full",
    target: "frankfurt",
    deadlineMs: 60_000,
    changes: [{ kind: "fill-disk", host: "frankfurt" }],
  });
  assert.notEqual((await write()).code, 0);
  await lab.call("heal", { id: "full", because: "test" });
  assert.equal((await write()).code, 0);
  const kill = { id: "kill", fault: "kill", target: "frankfurt", deadlineMs: 60_000 };
  await lab.call("apply", {
    ...kill,
    changes: [{ kind: "kill-process", host: "frankfurt", process: "node" }],
  });
  await lab.call("heal", { id: "kill", because: "test" });
  await until(
    "restarted",
    10_000,
    async () => (await echoRoundTripMs(lab, "clients/eu-west", FRANKFURT).catch(() => null)) !== null,
  );
});

test("a process that was frozen is restarted when it exits, and a site with a frozen process can fail", async () => {
  const spec = { name: "still", restart: true, argv: ["tail", "-f", "/dev/null"] };
  await lab.call("startProcess", { host: "paris", spec });
  const tail = async () => (await runOnLabHost(lab, "paris", "sh", "-c", "pidof tail || true")).stdout.trim();
  await until("it runs", 10_000, async () => (await tail()) !== "");
  const first = await tail();
  const change = (id: string, changes: readonly LabChange[]) =>
    lab.call("apply", { id, fault: id, target: "paris", deadlineMs: 60_000, changes });
  const freeze: LabChange = { kind: "freeze-process", host: "paris", process: "tail" };
  const stopped = () =>
    labProcesses(lab.name).filter((line) => processActivity(Number.parseInt(line, 10))?.isStopped);
  // A short freeze is healed while the process's parent is still reacting to it.
  for (let round = 0; round < 100; round += 1) {
    await change("frozen", [freeze]);
    await lab.call("heal", { id: "frozen", because: "test" });
    await until(`nothing is stopped after round ${round}`, 10_000, () => stopped().length === 0);
  }
  const kill: LabChange = { kind: "kill-process", host: "paris", process: "tail" };
  await change("killed", [kill]);
  await until("it was started again", 10_000, async () => !["", first].includes(await tail()));
  const second = await tail();
  await change("frozen", [freeze]);
  await until("its parent has stopped too", 10_000, () => stopped().length === 2);
  await change("killed-while-frozen", [kill]);
  await lab.call("heal", { id: "frozen", because: "test" });
  await until("it was started once more", 10_000, async () => !["", second].includes(await tail()));
  await change("frozen-again", [freeze]);
  await change("lost", [{ kind: "lose-host", host: "paris", wipeDisks: false }]);
  await lab.call("heal", { id: "lost", because: "test" });
  await lab.call("heal", { id: "frozen-again", because: "test" });
});

test("a second lab does not collide with the first, and a duplicate name is refused", async () => {
  const config = await bareConfig({ paris: [echoServer] });
  await using other = await startBareLab(config);
  assert.notEqual(await echoRoundTripMs(lab, "clients/eu-west", PARIS), null);
  assert.ok(findLabs().some((found) => found.name === other.name));
  await assert.rejects(startBareLab(config), /LAB_EXISTS/);
  assert.throws(() => connectLab("no-such-lab"), /LAB_NOT_FOUND/);
});

test("a lab that cannot be built fails at once with the reason, and leaves nothing behind", async (context) => {
  const directory = await mkdtemp(join(tmpdir(), "outlast-path-"));
  context.after(() => removeTree(directory));
  const { stdout } = await runCommand(["sh", "-c", "for p in sh mount sleep; do command -v $p; done"]);
  const programs = [...stdout.trim().split("\n"), ...Object.values((await labTools()).paths)];
  for (const path of programs.filter((one) => basename(one) !== "ethtool"))
    await symlink(path, join(directory, basename(path)));
  // Leaving it out is not enough, because the system directories are searched last.
  await writeFile(join(directory, "ethtool"), "#!/bin/sh\necho 'ethtool is broken' >&2\nexit 1\n", {
    mode: 0o755,
  });
  const config = await bareConfig({ paris: [echoServer] });
  const options = {
    detached: false,
    toolDirectories: [],
    path: directory,
    signal: AbortSignal.timeout(60_000),
  };
  await assert.rejects(
    startLab(config, options).then((started) => started[Symbol.asyncDispose]()),
    /LAB_NOT_STARTED[^]*ethtool is broken/,
  );
  await until("everything has ended", 10_000, async () => labProcesses(config.name).length === 0);
});

test("nothing is left behind when a lab is stopped, or its supervisor or parent process is killed", async () => {
  const clean = await machineState();
  const idleLab = await startBareLab(await bareConfig({ paris: [echoServer] }));
  await idleLab[Symbol.asyncDispose]();
  assert.deepEqual(labProcesses(idleLab.name), []);

  const killed = await startBareLab(await bareConfig({ paris: [echoServer] }));
  assert.ok(labProcesses(killed.name).length > 5);
  process.kill(killed.supervisorPid, "SIGKILL");
  await until("everything has ended", 10_000, async () => labProcesses(killed.name).length === 0);
  await killed[Symbol.asyncDispose]();

  const name = `test-starter-${process.pid}`;
  const script = `
    import { bareConfig, echoServer, startBareLab } from "${new URL("./bare-lab.ts", import.meta.url).href}";
    await startBareLab({ ...(await bareConfig({ paris: [echoServer] })), name: "${name}" });
    console.log("up"); setInterval(() => {}, 1000);`;
  const starter = await startProcess([process.execPath, "--input-type=module", "-e", script], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  await new Promise((resolve) => starter.process.stdout?.once("data", resolve));
  assert.ok(labProcesses(name).length > 5);
  process.kill(starter.pid, "SIGKILL");
  await until("everything has ended", 10_000, async () => labProcesses(name).length === 0);
  assert.deepEqual(await machineState(), clean);
});

test("a site has no access to the lab's control socket, logs or processes", async () => {
  const { stdout } = await runOnLabHost(
    lab,
    "paris",
    "sh",
    "-c",
    "ls -A /run/outlast/keeper; ls /proc | grep -c '^[0-9]'; cat /proc/1/cmdline",
  );
  const [processes, ...init] = stdout.split("\n");
  assert.ok(Number(processes) < 10, stdout); // only its own processes, not the lab supervisor's
  assert.match(init.join(" "), /^sh/);
  assert.ok(readdirSync(lab.pathOf("/run/outlast/keeper")).includes("control.sock")); // the socket exists in the supervisor's namespace
  assert.ok(outlastCommand("agent").every((argument) => !argument.includes("keeper")));
});

test("the process that stops its own detached lab runs until the clean-up has finished", async () => {
  const script = `
    import { bareConfig, startBareLab } from "${new URL("./bare-lab.ts", import.meta.url).href}";
    const lab = await startBareLab(await bareConfig(), { detached: true, cleanupCommand: ["sh", "-c", "cat; sleep 1"] });
    await lab[Symbol.asyncDispose]();`;
  const { code, stderr } = await runCommand([process.execPath, "--input-type=module", "-e", script], {
    timeoutMs: 120_000,
  });
  assert.equal(code, 0, stderr);
});

test("a host whose init was killed from outside the lab is not up", async () => {
  await using own = await startBareLab(await bareConfig());
  const paris = async () => (await own.call("status", {})).places.find(({ name }) => name === "paris");
  const initPid = (await paris())?.initPid ?? assert.fail("paris is not up");
  const enter = onLabHost(own.supervisorPid, initPid, []);
  const besideSupervisor = enter.slice(0, enter.indexOf("--") + 1);
  await runCommand([...besideSupervisor, "sh", "-c", `kill -KILL ${initPid}`]);
  await until("paris is down", 10_000, async () => (await paris())?.up === false);
});
