// Checks the unit files with systemd itself, which is taken from this machine or unpacked from Debian's package without
// installing it.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import {
  installedBalancerDirectory,
  installedDataDirectory,
  type InstallTarget,
} from "../../../src/deploy/systemd/layout.ts";
import {
  type SystemdUnit,
  buildSystemdUnits,
  escapeUnitArgument,
} from "../../../src/deploy/systemd/units.ts";
import { findExecutable, runCommand } from "../../../src/platform/runtime/process.ts";
import { debianPackages } from "../../support/provisioning.ts";
import { buildTimerUnits } from "../../../src/deploy/systemd/timer-units.ts";
import { calendarEvents, nextDueMs } from "../../../src/storage/proof/calendar.ts";

const directory = mkdtempSync(join(tmpdir(), "outlast-units-"));
after(() => rmSync(directory, { recursive: true, force: true }));

interface Analyzer {
  readonly program: string;
  readonly env: Readonly<Record<string, string>>;
}

async function analyzer(): Promise<Analyzer> {
  const installedAnalyzer = await findExecutable("systemd-analyze");
  if (installedAnalyzer !== null) return { program: installedAnalyzer, env: {} };
  const unpacked = await debianPackages(["systemd"], "tools/systemd");
  const { root } = unpacked;
  const parents = [join(root, "usr/lib"), join(root, "lib"), ...unpacked.libraries];
  const libraries = [...parents.map((parent) => join(parent, "systemd")), ...unpacked.libraries];
  const unitPath = ["usr/lib", "lib"].map((parent) => `${join(root, parent, "systemd/system")}:`).join("");
  const env = { LD_LIBRARY_PATH: libraries.join(":"), SYSTEMD_UNIT_PATH: `${directory}:${unitPath}` };
  return { program: join(root, "usr/bin/systemd-analyze"), env };
}

const units = (
  target: InstallTarget,
  dataDirectory = installedDataDirectory("ledger"),
  nodeDirectory: string | null = null,
  mountsDisk = false,
  hasTunnel = false,
): readonly SystemdUnit[] =>
  buildSystemdUnits({
    workload: "ledger",
    target,
    program: { path: "/bin/true", nodeDirectory }, // `verify` requires the binary to exist
    dataDirectory,
    balancerDirectory: installedBalancerDirectory("ledger"),
    account: mountsDisk ? "root" : "outlast",
    mountsDisk,
    hasBackups: true,
    hasTunnel,
  });

async function verifyWarnings(of: readonly SystemdUnit[]): Promise<string> {
  const { program, env } = await analyzer();
  const files = of.map(({ name, text }) => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  });
  // systemd-analyze 257 creates /run/systemd, which needs root on a machine that systemd does not run.
  const script = 'mount -t tmpfs tmpfs /run && exec "$@"';
  const withOwnRun = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, "sh"];
  const argv = [...withOwnRun, program, "verify", "--man=no", ...files];
  const { stdout, stderr } = await runCommand(argv, { env });
  return `${stdout}${stderr}`
    .split("\n")
    .filter((line) => line.includes("outlast-"))
    .join("\n");
}

test("systemd-analyze reports no problem", async () => {
  assert.equal(await verifyWarnings(units({ kind: "site", name: "paris" })), "");
  assert.equal(await verifyWarnings(units({ kind: "region", name: "eu-west" })), "");
  const odd = units({ kind: "site", name: "paris" }, '/srv/a "disk" at 5 %$HOME', "/opt/node 24/bin");
  assert.equal(await verifyWarnings(odd), "");
  assert.equal(
    await verifyWarnings(
      units({ kind: "site", name: "paris" }, installedDataDirectory("ledger"), null, true),
    ),
    "",
  );
});

test("with a tunnel, every other unit starts after it, and systemd-analyze reports no problem", async () => {
  const all = units({ kind: "site", name: "paris" }, undefined, null, false, true);
  assert.deepEqual(
    all.filter(({ text }) => !/^After=outlast-eastwest\.service$/m.test(text)).map(({ name }) => name),
    ["outlast-eastwest.service"],
  );
  assert.equal(await verifyWarnings(all), "");
});

test("the agent of a site with a volume mounts it in the host's mount namespace", () => {
  const [agent] = units({ kind: "site", name: "paris" }, installedDataDirectory("ledger"), null, true);
  const settings = (agent?.text ?? "").split("\n").filter((line) => !line.startsWith("#"));
  assert.ok(settings.includes("User=root") && settings.includes("KillMode=process"));
  // Each of these settings creates a mount namespace (systemd.exec(5)).
  assert.deepEqual(
    settings.filter((line) => /^(Protect|Private|ReadOnly|Inaccessible|Bind|Temporary)/.test(line)),
    [],
  );
});

test("an invalid unit is detected", async () => {
  const [agent] = units({ kind: "site", name: "paris" });
  assert.ok(agent !== undefined);
  const broken = { ...agent, text: agent.text.replace("KillMode=process", "KillMode=proces") };
  assert.match(await verifyWarnings([broken]), /proces/);
});

test("command-line arguments are escaped for systemd", () => {
  assert.equal(escapeUnitArgument("/var/lib/outlast"), "/var/lib/outlast");
  assert.equal(escapeUnitArgument("50 % of $HOME"), '"50 %% of $$HOME"');
  assert.equal(escapeUnitArgument('a"b\\c'), '"a\\"b\\\\c"');
});

test("systemd-analyze reports no problem with the timers", async () => {
  for (const [type, scenario] of [
    ["rehearsal", null],
    ["drill", "lose-site"],
  ] as const) {
    const timer = buildTimerUnits({
      type,
      scenario,
      fromBackup: scenario === null ? undefined : "/srv/rehearsal.yaml",
      name: "shop",
      file: '/srv/a "file" at 5 %$HOME.yaml',
      timing: { kind: "cron", pattern: "30 3 1,15 * sun", timeZone: "Europe/Paris" },
      user: "outlast",
      program: { path: "/bin/true", nodeDirectory: "/opt/node 24/bin" },
    });
    assert.equal(await verifyWarnings(timer), "");
    assert.equal(
      /^ExecStart=.* --from-backup \/srv\/rehearsal\.yaml$/m.test(timer[0].text),
      type === "drill",
    );
  }
});

test("a timer elapses exactly when its cron expression is due", async () => {
  const { program, env } = await analyzer();
  const RUNS = 30;
  const patterns = [
    "0 3 1 * *",
    "*/20 4-6 * * *",
    "15 22 * * 5-7",
    "0 4 13 * FRI",
    "0 0 1-31/10 jan,JUL *",
    "5 5 */2 * 1",
    "5 5 1-7 * */2",
    "5 5 1-31/2 * 1",
    "0 12 31 */3 *",
  ];
  for (const pattern of patterns)
    for (const timeZone of ["UTC", "America/New_York"]) {
      const argv = [program, "calendar", "--base-time=2027-01-01 00:00:01 UTC", `--iterations=${RUNS}`];
      const { stdout } = await runCommand([...argv, ...(calendarEvents(pattern, timeZone) ?? [])], {
        env: { ...env, TZ: "UTC" },
      });
      const elapses = [...stdout.matchAll(/: \w{3} ([\d-]{10}) ([\d:]{8}) UTC/g)].map(
        ([, day, time]) => `${day}T${time}.000Z`,
      );
      let dueMs = Date.parse("2027-01-01T00:00:01Z");
      const due = Array.from({ length: RUNS }, () =>
        new Date((dueMs = nextDueMs({ kind: "cron", pattern, timeZone }, dueMs))).toISOString(),
      );
      assert.deepEqual([...new Set(elapses)].sort().slice(0, RUNS), due, `${pattern} ${timeZone}`);
    }
});
