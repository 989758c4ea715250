// Tests the DRBD 9 driver without the kernel module. The real drbdadm parses the configuration and prints what it would
// do, and stubs supply the kernel's responses.
import assert from "node:assert/strict";
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { after, test } from "node:test";
import { parse, stringify } from "yaml";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../src/platform/runtime/process.ts";
import { drbdProblems } from "../../../src/storage/volumes/drbd/problems.ts";
import { parseDrbdStatus, drbdPromotionObstacle } from "../../../src/storage/volumes/drbd/status.ts";
import { privateNamespaces } from "../../support/private-namespaces.ts";
import { type DrbdOutputOptions, drbdSettingsJson, drbdStatusJson } from "./drbd-output.ts";

const directory = mkdtempSync(join(tmpdir(), "outlast-drbd-"));
after(() => rmSync(directory, { recursive: true }));

const ADDRESSES = ["192.0.2.10", "198.51.100.10", "203.0.113.10"] as const;
const plan = join(directory, "shop.yaml");
const written = parse(readFileSync("examples/volume.yaml", "utf8")) as {
  spec: { sites: readonly object[] };
};
const sites = written.spec.sites.map((site, at) => ({ ...site, address: ADDRESSES[at] }));
const writePlan = (file: string, keys: object) =>
  writeFileSync(
    file,
    stringify({ ...written, metadata: { name: "shop" }, spec: { ...written.spec, sites, ...keys } }),
  );
writePlan(plan, { certificates: "none" });
const secret = join(directory, "secret");
writeFileSync(secret, "c2l4dGVlbiBvciBtb3Jl+/==\n");

const run = async (args: readonly string[], env: Readonly<Record<string, string>> = {}) => {
  const { code, stdout, stderr } = await runCommand(outlastCommand("volume", "drbd", ...args, "-f", plan), {
    timeoutMs: 60_000,
    env,
  });
  return { code, output: `${stdout}${stderr}` };
};

test("a plan that does not accept clear text gets no configuration", async () => {
  const file = join(directory, "default.yaml");
  writePlan(file, {});
  const args = ["config", "-f", file, "--disk", "/dev/vg0/shop", "--secret", secret];
  const { code, stdout, stderr } = await runCommand(outlastCommand("volume", "drbd", ...args));
  assert.deepEqual([code, stdout], [2, ""]);
  assert.match(stderr, /add the tunnel .* certificates: none/);
});

test("drbdadm accepts the configuration at each site, and requests a majority quorum", async () => {
  const config = await run(["config", "--disk", "/dev/vg0/shop", "--secret", secret]);
  assert.equal(config.code, 0, config.output);
  const file = join(directory, "shop.res");
  writeFileSync(file, config.output);
  const tools = orThrow(
    await provideSystemTools(["drbdadm"], defaultCacheDirectory(), AbortSignal.timeout(120_000)),
  );
  const { env, unshare } = await privateNamespaces();
  const runAt = async (address: string, ...command: string[]) => {
    const withAddress = `ip link set lo up && ip address add ${address}/32 dev lo && exec "$@"`;
    const drbdadm = [tools.paths["drbdadm"] ?? "", "-c", file, ...command, "shop"];
    return (await runCommandOk([...unshare, "sh", "-c", withAddress, "sh", ...drbdadm], { env })).stdout;
  };
  for (const address of ADDRESSES) {
    const up = await runAt(address, "--dry-run", "up");
    assert.match(up, /new-resource shop \d .*--quorum=majority --on-no-quorum=io-error/);
    assert.equal(up.match(/new-path shop/g)?.length, 2);
    assert.equal(up.match(/--protocol=C/g)?.length, 2);
    assert.equal(/ attach 0 \/dev\/vg0\/shop /.test(up), address !== ADDRESSES[2]);
    assert.equal(/--diskless/.test(up), address === ADDRESSES[2]);
  }
  assert.match(await runAt(ADDRESSES[0], "dump"), /auto-promote +no;/);
  assert.match(await runAt(ADDRESSES[0], "--dry-run", "primary"), /drbdsetup primary shop\n$/);
});

const statusOf = (status: DrbdOutputOptions, settings = drbdSettingsJson()) => {
  const parsed = parseDrbdStatus("shop", ["paris", "frankfurt", "london"], drbdStatusJson(status), settings);
  assert.ok(parsed !== null);
  return parsed;
};

test("a replica is promoted only if it is up to date, has quorum, and no other can be written to", () => {
  const lost = { connection: "Connecting", role: "Unknown", disk: "DUnknown" } as const;
  assert.equal(drbdPromotionObstacle(statusOf({})), null);
  assert.equal(drbdPromotionObstacle(statusOf({ other: lost })), null, "the third site's vote is enough");
  const refused: readonly (readonly [RegExp, DrbdOutputOptions, string?])[] = [
    [/frankfurt is the primary/, { other: { role: "Primary" } }],
    [/the local disk is Inconsistent/, { disk: "Inconsistent" }],
    [/the local disk is Outdated/, { disk: "Outdated", other: lost }],
    [/the local disk is Consistent/, { disk: "Consistent", other: lost }],
    [/diskless/, { disk: "Diskless" }],
    [/has no quorum/, { quorum: false, other: lost }],
    [/nothing prevents split brain/, {}, drbdSettingsJson({})],
    [/nothing prevents split brain/, {}, drbdSettingsJson({ quorum: 1 })],
    [
      /nothing prevents split brain/,
      {},
      drbdSettingsJson({ quorum: "majority" }, { "allow-two-primaries": true }),
    ],
  ];
  for (const [expected, status, settings] of refused)
    assert.match(drbdPromotionObstacle(statusOf(status, settings))?.what ?? "it may", expected);
});

test("a resource is healthy only with a primary, quorum, fencing and equal replicas", () => {
  const cases: readonly (readonly [string, DrbdOutputOptions, string?])[] = [
    ["", {}],
    ["WORKLOAD_UNAVAILABLE", { role: "Secondary" }],
    ["WORKLOAD_UNAVAILABLE", { quorum: false }],
    ["DISK_ERROR", { disk: "Diskless" }],
    ["DISK_ERROR", { other: { disk: "Diskless" } }],
    ["WRITES_UNPROTECTED", { other: { connection: "StandAlone" } }],
    ["WRITES_UNPROTECTED", { other: { disk: "Outdated" } }],
    ["WRITES_UNPROTECTED", { other: { outOfSync: 12 } }],
    ["WRITES_UNPROTECTED", {}, drbdSettingsJson({})],
  ];
  for (const [codes, status, settings] of cases) {
    const problems = drbdProblems(statusOf({ role: "Primary", ...status }, settings));
    assert.equal(problems.map(({ code }) => code).join(), codes);
  }
});

/** Installs stubs for DRBD's tools that print the given status and settings. */
function pretend(version: string, status: string, settings = drbdSettingsJson()) {
  const called = join(directory, "called");
  rmSync(called, { force: true });
  writeFileSync(join(directory, "status"), status);
  writeFileSync(join(directory, "show"), settings);
  const programs = {
    drbdadm: `echo DRBD_KERNEL_VERSION=${version}`,
    drbdsetup: `case $1 in status | show) cat "${directory}/$1" ;; *) echo "$@" >>"${called}" ;; esac`,
  };
  for (const [name, script] of Object.entries(programs)) {
    writeFileSync(join(directory, name), `#!/bin/sh\n${script}\n`);
    chmodSync(join(directory, name), 0o755);
  }
  return {
    env: { PATH: `${directory}${delimiter}${process.env["PATH"] ?? ""}` },
    called: () => (existsSync(called) ? readFileSync(called, "utf8") : ""),
  };
}

test("a data site whose disk failed is not shown as a witness", async () => {
  const peer = await run(["status"], pretend("9.2.8", drbdStatusJson({ other: { disk: "Diskless" } })).env);
  assert.match(peer.output, /frankfurt HAS NO DISK.*\n {2}london is a diskless tiebreaker/);
  const own = await run(
    ["status"],
    pretend("9.2.8", drbdStatusJson({ role: "Primary", disk: "Diskless" })).env,
  );
  assert.match(own.output, /^shop {2}primary, and HAS NO DISK/);
});

test("promotion and demotion are never forced", async () => {
  const follows = pretend("9.2.8", drbdStatusJson({ other: { disk: "Inconsistent", outOfSync: 3_000 } }));
  const status = await run(["status"], follows.env);
  assert.equal(status.code, 1);
  assert.match(
    status.output,
    /^shop {2}secondary; disk is UpToDate\n {2}frankfurt is Inconsistent, with 3 MiB out/,
  );
  assert.match(status.output, /problem: frankfurt: .*WRITES_UNPROTECTED/);
  assert.match(
    (await run(["status", "--json"], follows.env)).output,
    /"severity":"failing","place":"frankfurt"/,
  );
  assert.deepEqual(await run(["demote"], follows.env), { code: 0, output: "" });
  assert.equal(follows.called(), "");
  assert.deepEqual(await run(["promote"], follows.env), { code: 0, output: "" });
  assert.equal(follows.called(), "primary shop\n");
  const leads = pretend("9.2.8", drbdStatusJson({ role: "Primary" }));
  assert.equal((await run(["demote"], leads.env)).code, 0);
  assert.equal(leads.called(), "secondary shop\n");
});

test("an unfit replica is not promoted, and a kernel without DRBD 9 is reported", async () => {
  const other = pretend("9.2.8", drbdStatusJson({ other: { role: "Primary" } }));
  const refused = await run(["promote"], other.env);
  assert.equal(refused.code, 4);
  assert.match(refused.output, /DRBD_REFUSED frankfurt is the primary/);
  assert.equal(other.called(), "");
  const old = await run(["status"], pretend("8.4.11", "").env);
  assert.equal(old.code, 3);
  assert.match(old.output, /DRBD_NOT_HERE the DRBD kernel module is version 8\.4\.11/);
  assert.match((await run(["status"], pretend("9.2.8", "[]", "[]").env)).output, /DRBD_NOT_UP/);
  const odd = pretend("9.2.8", `[{ "name": "shop", "role": "Secondary" }]`);
  assert.match((await run(["promote"], odd.env)).output, /DRBD_UNREADABLE/);
  assert.equal(odd.called(), "");
});
