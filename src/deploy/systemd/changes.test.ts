import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { OutlastError } from "../../core/outcome.ts";
import { type MachineState, planInstall, nextInstallRecord } from "./changes.ts";
import { describeUninstallStep } from "./describe-changes.ts";
import { installedBalancerDirectory, installedDataDirectory, INSTALL_PATHS } from "./layout.ts";
import { type InstallRecord, parseInstallRecord, formatInstallRecord } from "./install-record.ts";
import { NEEDRESTART_EXCLUSION } from "./needrestart.ts";
import { planUninstall } from "./removals.ts";
import { type DesiredInstall, desiredInstall } from "./desired-state.ts";

const wantedWith = (change: Partial<Parameters<typeof desiredInstall>[0]> = {}): DesiredInstall =>
  desiredInstall({
    workload: "ledger",
    engine: "postgresql",
    target: { kind: "site", name: "paris" },
    planText: "the plan\n",
    program: { path: "/usr/lib/outlast/bin/outlast", nodeDirectory: null },
    dataDirectory: installedDataDirectory("ledger"),
    balancerDirectory: installedBalancerDirectory("ledger"),
    cluster: null,
    account: "outlast",
    isAdopted: false,
    mountsDisk: false,
    hasBackups: false,
    ...change,
  });

const EMPTY: MachineState = { record: null, hasAccount: false, directories: {}, files: {}, services: {} };

/** Returns the machine's state after the changes have been applied. */
function after(
  desired: DesiredInstall,
  machine: MachineState,
): MachineState & { readonly record: InstallRecord } {
  return {
    record: nextInstallRecord(desired, planInstall(desired, machine), machine.record),
    hasAccount: true,
    directories: Object.fromEntries(
      desired.directories.map(({ path, mode, owner }) => [
        path,
        { mode, owner: owner ?? "root", isEmpty: false },
      ]),
    ),
    files: Object.fromEntries(desired.files.map(({ path, text }) => [path, text])),
    services: Object.fromEntries(desired.units.map(({ name }) => [name, { enabled: true, running: true }])),
  };
}

const refusal = (code: string) => (error: unknown) =>
  error instanceof OutlastError && error.failure.code === code && error.exitCode === 4;

test("an empty machine gets a full installation, and a second run changes nothing", () => {
  const desired = wantedWith();
  const changes = planInstall(desired, EMPTY);
  const count = 1 + desired.directories.length + desired.files.length + 2 * desired.units.length;
  assert.equal(changes.length, count);
  assert.deepEqual(changes[0], { action: "account", name: "outlast" });
  assert.deepEqual(planInstall(desired, after(desired, EMPTY)), []);
});

test("needrestart's exclusion is added and removed, and its own directories are left alone", () => {
  const foreign = { mode: 0o700, owner: "root", isEmpty: false };
  const found = {
    ...EMPTY,
    directories: { "/etc/needrestart": foreign, "/etc/needrestart/conf.d": foreign },
  };
  const paths = (steps: readonly object[]) => JSON.stringify(steps).match(/\/etc\/needrestart[^"]*/g);
  const file = "/etc/needrestart/conf.d/outlast.conf";
  assert.deepEqual(paths(planInstall(wantedWith(), found)), [file]);
  const removed = (before: MachineState) => {
    const installed = after(wantedWith(), before);
    const state = {
      ...installed,
      directories: installed.record.directories,
      withData: false,
      hasData: false,
    };
    return paths(planUninstall(installed.record, state).removals);
  };
  assert.deepEqual(removed(found), [file]);
  assert.deepEqual(removed(EMPTY), [file, "/etc/needrestart/conf.d", "/etc/needrestart"]);
});

test("no service is started if systemd is not running", () => {
  const changes = planInstall(wantedWith(), { ...EMPTY, services: null });
  assert.ok(changes.every((change) => change.action !== "enable" && change.action !== "start"));
});

test("a changed plan updates one file", () => {
  const found = after(wantedWith(), EMPTY);
  const changes = planInstall(wantedWith({ planText: "another\n" }), found);
  assert.deepEqual(
    changes.map((change) => (change.action === "file" ? [change.file.path, change.isNew] : change)),
    [[INSTALL_PATHS.plan, false]],
  );
});

test("a plan with backups adds their service, and uninstall removes it even if the plan no longer has them", () => {
  const found = after(wantedWith(), EMPTY);
  const unit = `${INSTALL_PATHS.units}/outlast-backup.service`;
  const withBackups = wantedWith({ hasBackups: true });
  assert.ok(
    planInstall(withBackups, found).some((change) => change.action === "file" && change.file.path === unit),
  );
  const { record } = after(wantedWith(), after(withBackups, found));
  assert.ok(record.services.includes("outlast-backup.service"));
  const installed = {
    ...found,
    record,
    files: Object.fromEntries(withBackups.files.map(({ path, text }) => [path, text])),
  };
  const { removals } = planUninstall(record, remains(installed, false));
  assert.ok(removals.some((removal) => removal.action === "file" && removal.path === unit));
});

test("an update that was interrupted before it wrote the file is resumed", () => {
  const found = after(wantedWith(), EMPTY);
  const next = wantedWith({ planText: "another\n" });
  const record = nextInstallRecord(next, planInstall(next, found), found.record);
  assert.equal(planInstall(next, { ...found, record }).length, 1);
});

test("a file that someone else wrote or modified is not overwritten", () => {
  const unit = `${INSTALL_PATHS.units}/outlast-agent.service`;
  const foreign = { ...EMPTY, files: { [unit]: "theirs" } };
  assert.throws(() => planInstall(wantedWith(), foreign), refusal("FILE_NOT_OURS"));
  const found = after(wantedWith(), EMPTY);
  const edited = { ...found, files: { ...found.files, [unit]: "edited" } };
  assert.throws(() => planInstall(wantedWith(), edited), refusal("FILE_CHANGED_BY_HAND"));
});

test("a directory with foreign files is refused, and an empty one gets the right owner", () => {
  const path = installedDataDirectory("ledger");
  const withDirectory = (isEmpty: boolean) => ({
    ...EMPTY,
    directories: { [path]: { mode: 0o755, owner: "root", isEmpty } },
  });
  assert.throws(() => planInstall(wantedWith(), withDirectory(false)), refusal("FOLDER_NOT_OURS"));
  const change = planInstall(wantedWith(), withDirectory(true)).find(
    (each) => each.action === "folder" && each.directory.path === path,
  );
  assert.ok(change?.action === "folder" && !change.isNew);
});

test("a machine hosts one site or gateway, and its data directory cannot move", () => {
  const found = after(wantedWith(), EMPTY);
  const other = wantedWith({ target: { kind: "site", name: "london" } });
  assert.throws(() => planInstall(other, found), refusal("PLACE_TAKEN"));
  assert.throws(
    () => planInstall(wantedWith({ dataDirectory: "/srv/pg" }), found),
    refusal("DATA_ELSEWHERE"),
  );
});

const remains = (machine: MachineState, withData: boolean) => ({
  files: machine.files,
  services: machine.services,
  directories: machine.record?.directories ?? [],
  withData,
  hasData: true,
});

test("uninstall removes what install created, but keeps the data and its user unless asked", () => {
  const found = after(wantedWith(), EMPTY);
  const first = planUninstall(found.record, remains(found, false));
  assert.ok(!first.removals.some(({ action: what }) => what === "data" || what === "account"));
  assert.equal(first.keptMessages.length, 2);
  assert.ok(first.remainingRecord !== null);
  const rest = { ...remains(found, true), files: {}, services: {} };
  const then = planUninstall(first.remainingRecord, rest);
  assert.deepEqual(
    then.removals.filter(({ action: what }) => what === "data" || what === "account" || what === "stop"),
    [
      { action: "data", path: installedDataDirectory("ledger") },
      { action: "account", name: "outlast" },
    ],
  );
  assert.equal(then.remainingRecord, null);
});

test("uninstall keeps an existing plan, an existing user and modified files", () => {
  const desired = wantedWith();
  const found = after(desired, { ...EMPTY, hasAccount: true, files: { [INSTALL_PATHS.plan]: "the plan\n" } });
  const unit = `${INSTALL_PATHS.units}/outlast-agent.service`;
  const edited = { ...found, files: { ...found.files, [unit]: "edited" } };
  const { removals, keptMessages } = planUninstall(found.record, remains(edited, true));
  const paths = removals.flatMap((removal) => (removal.action === "file" ? [removal.path] : []));
  assert.deepEqual(paths, [`${INSTALL_PATHS.units}/outlast-balancer.service`, NEEDRESTART_EXCLUSION.path]);
  assert.ok(!removals.some((removal) => removal.action === "account"));
  assert.match(keptMessages[0] ?? "", /outlast-agent.service is kept/);
});

test("the installation record survives a round trip, and a damaged one is reported", () => {
  const { record } = after(wantedWith(), EMPTY);
  assert.deepEqual(parseInstallRecord(formatInstallRecord(record)), record);
  assert.equal(parseInstallRecord(null), null);
  assert.throws(() => parseInstallRecord("{"), /RECORD_DAMAGED/);
});

test("an adopted server's site runs as that server's user, who owns what root creates for it", () => {
  const desired = wantedWith({ account: "postgres", isAdopted: true });
  const created = { [installedDataDirectory("ledger")]: { mode: 0o710, owner: "root", isEmpty: false } };
  const found = { ...EMPTY, hasAccount: true, directories: created };
  const ownerChanges = planInstall(desired, found).filter((change) => change.action === "hand over");
  assert.deepEqual(
    ownerChanges.map(({ directory }) => [directory.path, directory.owner]),
    [[installedDataDirectory("ledger"), "postgres"]],
  );
  assert.ok(desired.units.every(({ text }) => text.includes("\nUser=postgres\n")));
  assert.throws(() => planInstall(wantedWith(), found), refusal("FOLDER_NOT_OURS"));
});

test("if the service user changes, the site's files change owner once its services have stopped", () => {
  const before = after(wantedWith(), EMPTY);
  const desired = wantedWith({ account: "postgres" });
  assert.throws(() => planInstall(desired, before), refusal("SERVICES_RUN"));
  const ended = Object.fromEntries(
    desired.units.map(({ name }) => [name, { enabled: true, running: false }]),
  );
  const changes = planInstall(desired, { ...before, services: ended });
  assert.equal(changes.filter((change) => change.action === "hand over").length, 3);
  assert.equal(nextInstallRecord(desired, changes, before.record).runsAs, "postgres");
});

test("a volume's site runs as root, and its disk is unmounted before its files are removed", () => {
  const desired = wantedWith({ account: "root", mountsDisk: true });
  const found = after(desired, EMPTY);
  assert.ok(!planInstall(desired, EMPTY).some((change) => change.action === "account"));
  assert.ok(desired.directories.every(({ owner }) => owner === null));
  const removals = planUninstall(found.record, remains(found, true)).removals.map(
    (removal) => removal.action,
  );
  assert.ok(removals.indexOf("stop") < removals.indexOf("unmount"));
  assert.ok(removals.indexOf("unmount") < removals.indexOf("data"));
  assert.ok(!removals.includes("account"));
});

test("an engine's data directory cannot become a volume, or the reverse", () => {
  const volume = wantedWith({ account: "root", mountsDisk: true });
  assert.throws(() => planInstall(volume, after(wantedWith(), EMPTY)), refusal("DATA_OF_ANOTHER_KIND"));
  assert.throws(() => planInstall(wantedWith(), after(volume, EMPTY)), refusal("DATA_OF_ANOTHER_KIND"));
});

test("a balancer alone installs one unprivileged service and no data directory, and uninstall touches no fence", () => {
  for (const [kind, capabilities] of [
    ["site", "CAP_NET_BIND_SERVICE"],
    ["region", ""],
  ] as const) {
    const desired = wantedWith({ engine: null, target: { kind, name: "paris" } });
    assert.deepEqual(
      desired.units.map(({ name }) => name),
      ["outlast-balancer.service"],
    );
    const lines = desired.units[0]?.text.split("\n") ?? [];
    assert.ok(lines.includes("User=outlast") && lines.includes(`CapabilityBoundingSet=${capabilities}`));
    assert.ok(desired.directories.every(({ path }) => path !== installedDataDirectory("ledger")));
    const found = after(desired, EMPTY);
    assert.deepEqual(parseInstallRecord(formatInstallRecord(found.record)), found.record);
    const { removals, remainingRecord } = planUninstall(found.record, {
      ...found,
      directories: [],
      withData: false,
      hasData: false,
    });
    assert.deepEqual([removals.filter((step) => step.action === "fence"), remainingRecord], [[], null]);
  }
});

test("a plan that has lost or gained its workload is not installed over the running services", () => {
  const alone = wantedWith({ engine: null });
  assert.throws(() => planInstall(alone, after(wantedWith(), EMPTY)), refusal("PLACE_TAKEN"));
  assert.throws(() => planInstall(wantedWith(), after(alone, EMPTY)), refusal("PLACE_TAKEN"));
});

test("a tunnel cannot be added to an installed site, or removed from one", () => {
  const [plain, tunnelled] = [wantedWith(), wantedWith({ hasTunnel: true })];
  assert.throws(() => planInstall(tunnelled, after(plain, EMPTY)), refusal("EAST_WEST_CHANGED"));
  assert.throws(() => planInstall(plain, after(tunnelled, EMPTY)), refusal("EAST_WEST_CHANGED"));
  assert.deepEqual(planInstall(tunnelled, after(tunnelled, EMPTY)), []);
});

test("the overlay network and address of an installed site cannot change, but the rest of its plan can", () => {
  const example = readFileSync("examples/east-west.yaml", "utf8");
  const withSetting = (setting: string) =>
    wantedWith({ hasTunnel: true, planText: example.replace("tunnel: wireguard", `${setting}\n    $&`) });
  const installed = after(wantedWith({ hasTunnel: true, planText: example }), EMPTY);
  assert.throws(
    () => planInstall(withSetting("network: 10.99.0.0/16"), installed),
    refusal("EAST_WEST_CHANGED"),
  );
  const withAddressOf = (site: string) =>
    wantedWith({ hasTunnel: true, planText: example.replace(`{ name: ${site},`, "$& address: 198.19.7.7,") });
  assert.throws(() => planInstall(withAddressOf("paris"), installed), refusal("EAST_WEST_CHANGED"));
  assert.equal(planInstall(withAddressOf("london"), installed).length, 1);
  assert.equal(planInstall(withSetting("network: 198.19.0.0/16"), installed).length, 1);
});

test("a host runs only the tunnel, and needs no system user", () => {
  const { units, account, dataDirectory } = wantedWith({
    target: { kind: "host", name: "admin" },
    hasTunnel: true,
  });
  assert.deepEqual(
    [units.map(({ name }) => name), account, dataDirectory],
    [["outlast-eastwest.service"], null, null],
  );
  assert.match(units[0]?.text ?? "", /--member host\/admin /);
});

test("uninstall removes the tunnel only after the site has left its cluster", () => {
  const installed = after(wantedWith({ hasTunnel: true, cluster: { port: 2479, others: [] } }), EMPTY);
  const found = {
    ...installed,
    directories: Object.keys(installed.directories),
    withData: true,
    hasData: true,
  };
  const steps = planUninstall(installed.record, found).removals.map((step) => step.action);
  assert.ok(steps.includes("leave") && steps.indexOf("leave") < steps.indexOf("tunnel"));
});

test("a backup scheduler with proof records gets a directory for unsent ones that every user can read", () => {
  const spoolOf = (keepsProofRecords: boolean) =>
    wantedWith({ hasBackups: true, keepsProofRecords }).directories.find(
      ({ path }) => path === "/var/spool/outlast/outlast",
    );
  assert.deepEqual(spoolOf(true), { path: "/var/spool/outlast/outlast", mode: 0o755, owner: "outlast" });
  assert.equal(spoolOf(false), undefined);
});

test("uninstall keeps an unarchived spool, its owner and the record, unless the data is deleted too", () => {
  const installed = after(wantedWith({ hasBackups: true }), EMPTY);
  const keeps = (hasSpool: boolean, withData: boolean) => {
    const directories = Object.keys(installed.directories);
    const state = { ...installed, directories, withData, hasData: false, hasSpool };
    const { removals, keptMessages, remainingRecord } = planUninstall(installed.record, state);
    const spool = "/var/lib/outlast/backup/ledger";
    return [
      !removals.some((step) => "path" in step && step.path === spool),
      !removals.some(({ action }) => action === "account"),
      keptMessages.some((line) => line.includes(spool)),
      remainingRecord !== null,
    ];
  };
  assert.deepEqual(keeps(true, false), [true, true, true, true]);
  assert.deepEqual(keeps(true, true), [false, false, false, false]);
  assert.deepEqual(keeps(false, false), [false, false, false, false]);
});

function uninstallOf(change: Parameters<typeof wantedWith>[0], hasSpool = false) {
  const installed = after(wantedWith({ hasBackups: true, ...change }), EMPTY);
  const directories = Object.keys(installed.directories);
  const state = { ...installed, directories, withData: false, hasData: false, hasSpool };
  const { removals, keptMessages } = planUninstall(installed.record, state);
  return { steps: removals.map(describeUninstallStep), messages: keptMessages.join("\n") };
}

test("the command that archives a kept spool has the service's user, environment and home directory", () => {
  const command =
    "env OUTLAST_CACHE=/var/cache/outlast PGPASSFILE=/etc/outlast/pgpass outlast backup run -f PLAN --work-dir /var/lib/outlast/backup/ledger\n";
  const { steps, messages } = uninstallOf({ account: "postgres", keepsProofRecords: true }, true);
  assert.ok(!steps.some((step) => step.includes("/var/spool/outlast/postgres")));
  assert.ok(messages.includes(`  runuser -u postgres -- ${command}`), messages);
  assert.ok(!steps.some((step) => step.includes(INSTALL_PATHS.cache)));
  assert.ok(uninstallOf({ account: "root", mountsDisk: true }, true).messages.includes(`  ${command}`));
});

test("the preview of an uninstall says that an unarchived spool is kept", () => {
  const conditional = (hasBackups: boolean) =>
    uninstallOf({ hasBackups }).steps.flatMap(
      (step) => /^remove (\S+), unless .*unarchived/.exec(step)?.[1] ?? [],
    );
  assert.deepEqual(conditional(true), [INSTALL_PATHS.cache, "/var/lib/outlast/backup/ledger"]);
  assert.deepEqual(conditional(false), []);
});

test("uninstall names the replication slot that remains on a PostgreSQL server outside the plan", () => {
  const example = readFileSync(new URL("../../../examples/backup.yaml", import.meta.url), "utf8");
  const outside = example.replace("backup@shop.example.test", "backup@db.example.test");
  assert.match(
    uninstallOf({ planText: outside }).messages,
    /db\.example\.test.*SELECT pg_drop_replication_slot\('outlast_backup'\)/,
  );
  assert.equal(uninstallOf({ planText: example }).messages, "");
  assert.equal(uninstallOf({ planText: outside, hasBackups: false }).messages, "");
  assert.equal(uninstallOf({ planText: outside.replace("db.example.test", "db:port") }).messages, "");
  assert.equal(uninstallOf({ planText: "not a plan" }).messages, "");
});
