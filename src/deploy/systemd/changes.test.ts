import assert from "node:assert/strict";
import { test } from "node:test";
import { OutlastError } from "../../core/outcome.ts";
import { type MachineState, planInstall, nextInstallRecord } from "./changes.ts";
import { installedBalancerDirectory, installedDataDirectory, INSTALL_PATHS } from "./layout.ts";
import { type InstallRecord, parseInstallRecord, formatInstallRecord } from "./install-record.ts";
import { NEEDRESTART_EXCLUSION } from "./needrestart.ts";
import { planUninstall } from "./removals.ts";
import { type DesiredInstall, desiredInstall } from "./desired-state.ts";

const wantedWith = (change: Partial<Parameters<typeof desiredInstall>[0]> = {}): DesiredInstall =>
  desiredInstall({
    workload: "ledger",
    engine: "postgresql",
    place: { kind: "site", name: "paris" },
    planText: "the plan\n",
    program: { path: "/usr/lib/outlast/bin/outlast", nodeFolder: null },
    dataFolder: installedDataDirectory("ledger"),
    balancerFolder: installedBalancerDirectory("ledger"),
    cluster: null,
    account: "outlast",
    isAdopted: false,
    mountsDisk: false,
    hasBackups: false,
    ...change,
  });

const EMPTY: MachineState = { record: null, hasAccount: false, folders: {}, files: {}, services: {} };

/** Returns the machine's state after the changes have been applied. */
function after(
  wanted: DesiredInstall,
  found: MachineState,
): MachineState & { readonly record: InstallRecord } {
  return {
    record: nextInstallRecord(wanted, planInstall(wanted, found), found.record),
    hasAccount: true,
    folders: Object.fromEntries(
      wanted.folders.map(({ path, mode, owner }) => [path, { mode, owner: owner ?? "root", isEmpty: false }]),
    ),
    files: Object.fromEntries(wanted.files.map(({ path, text }) => [path, text])),
    services: Object.fromEntries(wanted.units.map(({ name }) => [name, { enabled: true, running: true }])),
  };
}

const refusal = (code: string) => (error: unknown) =>
  error instanceof OutlastError && error.failure.code === code && error.exitCode === 4;

test("an empty machine gets a full installation, and a second run changes nothing", () => {
  const wanted = wantedWith();
  const changes = planInstall(wanted, EMPTY);
  const count = 1 + wanted.folders.length + wanted.files.length + 2 * wanted.units.length;
  assert.equal(changes.length, count);
  assert.deepEqual(changes[0], { do: "account", name: "outlast" });
  assert.deepEqual(planInstall(wanted, after(wanted, EMPTY)), []);
});

test("needrestart's exclusion is added and removed, and its own directories are left alone", () => {
  const theirs = { mode: 0o700, owner: "root", isEmpty: false };
  const found = { ...EMPTY, folders: { "/etc/needrestart": theirs, "/etc/needrestart/conf.d": theirs } };
  const paths = (steps: readonly object[]) => JSON.stringify(steps).match(/\/etc\/needrestart[^"]*/g);
  const file = "/etc/needrestart/conf.d/outlast.conf";
  assert.deepEqual(paths(planInstall(wantedWith(), found)), [file]);
  const removed = (before: MachineState) => {
    const installed = after(wantedWith(), before);
    const state = { ...installed, folders: installed.record.folders, withData: false, hasData: false };
    return paths(planUninstall(installed.record, state).removals);
  };
  assert.deepEqual(removed(found), [file]);
  assert.deepEqual(removed(EMPTY), [file, "/etc/needrestart/conf.d", "/etc/needrestart"]);
});

test("no service is started if systemd is not running", () => {
  const changes = planInstall(wantedWith(), { ...EMPTY, services: null });
  assert.ok(changes.every((change) => change.do !== "enable" && change.do !== "start"));
});

test("a changed plan updates one file", () => {
  const found = after(wantedWith(), EMPTY);
  const changes = planInstall(wantedWith({ planText: "another\n" }), found);
  assert.deepEqual(
    changes.map((change) => (change.do === "file" ? [change.file.path, change.isNew] : change)),
    [[INSTALL_PATHS.plan, false]],
  );
});

test("a plan with backups adds their service, and uninstall removes it even if the plan no longer has them", () => {
  const found = after(wantedWith(), EMPTY);
  const unit = `${INSTALL_PATHS.units}/outlast-backup.service`;
  const withBackups = wantedWith({ hasBackups: true });
  assert.ok(
    planInstall(withBackups, found).some((change) => change.do === "file" && change.file.path === unit),
  );
  const { record } = after(wantedWith(), after(withBackups, found));
  assert.ok(record.services.includes("outlast-backup.service"));
  const there = {
    ...found,
    record,
    files: Object.fromEntries(withBackups.files.map(({ path, text }) => [path, text])),
  };
  const { removals } = planUninstall(record, remains(there, false));
  assert.ok(removals.some((removal) => removal.do === "file" && removal.path === unit));
});

test("an update that was interrupted before it wrote the file is resumed", () => {
  const found = after(wantedWith(), EMPTY);
  const next = wantedWith({ planText: "another\n" });
  const record = nextInstallRecord(next, planInstall(next, found), found.record);
  assert.equal(planInstall(next, { ...found, record }).length, 1);
});

test("a file that someone else wrote or modified is not overwritten", () => {
  const unit = `${INSTALL_PATHS.units}/outlast-agent.service`;
  const theirs = { ...EMPTY, files: { [unit]: "theirs" } };
  assert.throws(() => planInstall(wantedWith(), theirs), refusal("FILE_NOT_OURS"));
  const found = after(wantedWith(), EMPTY);
  const edited = { ...found, files: { ...found.files, [unit]: "edited" } };
  assert.throws(() => planInstall(wantedWith(), edited), refusal("FILE_CHANGED_BY_HAND"));
});

test("a directory with foreign files is refused, and an empty one gets the right owner", () => {
  const path = installedDataDirectory("ledger");
  const folder = (isEmpty: boolean) => ({
    ...EMPTY,
    folders: { [path]: { mode: 0o755, owner: "root", isEmpty } },
  });
  assert.throws(() => planInstall(wantedWith(), folder(false)), refusal("FOLDER_NOT_OURS"));
  const change = planInstall(wantedWith(), folder(true)).find(
    (each) => each.do === "folder" && each.folder.path === path,
  );
  assert.ok(change?.do === "folder" && !change.isNew);
});

test("a machine hosts one site or gateway, and its data directory cannot move", () => {
  const found = after(wantedWith(), EMPTY);
  const other = wantedWith({ place: { kind: "site", name: "london" } });
  assert.throws(() => planInstall(other, found), refusal("PLACE_TAKEN"));
  assert.throws(() => planInstall(wantedWith({ dataFolder: "/srv/pg" }), found), refusal("DATA_ELSEWHERE"));
});

const remains = (found: MachineState, withData: boolean) => ({
  files: found.files,
  services: found.services,
  folders: found.record?.folders ?? [],
  withData,
  hasData: true,
});

test("uninstall removes what install created, but keeps the data and its user unless asked", () => {
  const found = after(wantedWith(), EMPTY);
  const first = planUninstall(found.record, remains(found, false));
  assert.ok(!first.removals.some(({ do: what }) => what === "data" || what === "account"));
  assert.equal(first.stays.length, 2);
  assert.ok(first.rest !== null);
  const rest = { ...remains(found, true), files: {}, services: {} };
  const then = planUninstall(first.rest, rest);
  assert.deepEqual(
    then.removals.filter(({ do: what }) => what === "data" || what === "account" || what === "stop"),
    [
      { do: "data", path: installedDataDirectory("ledger") },
      { do: "account", name: "outlast" },
    ],
  );
  assert.equal(then.rest, null);
});

test("uninstall keeps an existing plan, an existing user and modified files", () => {
  const wanted = wantedWith();
  const found = after(wanted, { ...EMPTY, hasAccount: true, files: { [INSTALL_PATHS.plan]: "the plan\n" } });
  const unit = `${INSTALL_PATHS.units}/outlast-agent.service`;
  const edited = { ...found, files: { ...found.files, [unit]: "edited" } };
  const { removals, stays } = planUninstall(found.record, remains(edited, true));
  const paths = removals.flatMap((removal) => (removal.do === "file" ? [removal.path] : []));
  assert.deepEqual(paths, [`${INSTALL_PATHS.units}/outlast-balancer.service`, NEEDRESTART_EXCLUSION.path]);
  assert.ok(!removals.some((removal) => removal.do === "account"));
  assert.match(stays[0] ?? "", /outlast-agent.service is kept/);
});

test("the installation record survives a round trip, and a damaged one is reported", () => {
  const { record } = after(wantedWith(), EMPTY);
  assert.deepEqual(parseInstallRecord(formatInstallRecord(record)), record);
  assert.equal(parseInstallRecord(null), null);
  assert.throws(() => parseInstallRecord("{"), /RECORD_DAMAGED/);
});

test("an adopted server's site runs as that server's user, who owns what root creates for it", () => {
  const wanted = wantedWith({ account: "postgres", isAdopted: true });
  const made = { [installedDataDirectory("ledger")]: { mode: 0o710, owner: "root", isEmpty: false } };
  const found = { ...EMPTY, hasAccount: true, folders: made };
  const given = planInstall(wanted, found).filter((change) => change.do === "hand over");
  assert.deepEqual(
    given.map(({ folder }) => [folder.path, folder.owner]),
    [[installedDataDirectory("ledger"), "postgres"]],
  );
  assert.ok(wanted.units.every(({ text }) => text.includes("\nUser=postgres\n")));
  assert.throws(() => planInstall(wantedWith(), found), refusal("FOLDER_NOT_OURS"));
});

test("if the service user changes, the site's files change owner once its services have stopped", () => {
  const before = after(wantedWith(), EMPTY);
  const wanted = wantedWith({ account: "postgres" });
  assert.throws(() => planInstall(wanted, before), refusal("SERVICES_RUN"));
  const ended = Object.fromEntries(wanted.units.map(({ name }) => [name, { enabled: true, running: false }]));
  const changes = planInstall(wanted, { ...before, services: ended });
  assert.equal(changes.filter((change) => change.do === "hand over").length, 3);
  assert.equal(nextInstallRecord(wanted, changes, before.record).runsAs, "postgres");
});

test("a volume's site runs as root, and its disk is unmounted before its files are removed", () => {
  const wanted = wantedWith({ account: "root", mountsDisk: true });
  const found = after(wanted, EMPTY);
  assert.ok(!planInstall(wanted, EMPTY).some((change) => change.do === "account"));
  assert.ok(wanted.folders.every(({ owner }) => owner === null));
  const removals = planUninstall(found.record, remains(found, true)).removals.map((removal) => removal.do);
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
    const wanted = wantedWith({ engine: null, place: { kind, name: "paris" } });
    assert.deepEqual(
      wanted.units.map(({ name }) => name),
      ["outlast-balancer.service"],
    );
    const lines = wanted.units[0]?.text.split("\n") ?? [];
    assert.ok(lines.includes("User=outlast") && lines.includes(`CapabilityBoundingSet=${capabilities}`));
    assert.ok(wanted.folders.every(({ path }) => path !== installedDataDirectory("ledger")));
    const found = after(wanted, EMPTY);
    assert.deepEqual(parseInstallRecord(formatInstallRecord(found.record)), found.record);
    const { removals, rest } = planUninstall(found.record, {
      ...found,
      folders: [],
      withData: false,
      hasData: false,
    });
    assert.deepEqual([removals.filter((step) => step.do === "fence"), rest], [[], null]);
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

test("a host runs only the tunnel, and needs no system user", () => {
  const { units, account, dataFolder } = wantedWith({
    place: { kind: "host", name: "admin" },
    hasTunnel: true,
  });
  assert.deepEqual(
    [units.map(({ name }) => name), account, dataFolder],
    [["outlast-eastwest.service"], null, null],
  );
  assert.match(units[0]?.text ?? "", /--member host\/admin /);
});

test("uninstall removes the tunnel only after the site has left its cluster", () => {
  const installed = after(wantedWith({ hasTunnel: true, cluster: { port: 2479, others: [] } }), EMPTY);
  const found = { ...installed, folders: Object.keys(installed.folders), withData: true, hasData: true };
  const steps = planUninstall(installed.record, found).removals.map((step) => step.do);
  assert.ok(steps.includes("leave") && steps.indexOf("leave") < steps.indexOf("tunnel"));
});
