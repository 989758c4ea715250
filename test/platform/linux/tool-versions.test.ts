// Tests the checks of outside tools, with scripts in place of the tools.
import assert from "node:assert/strict";
import { mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { formatTestedRange, OUTSIDE_TOOLS, type OutsideToolName } from "../../../src/core/outside-tools.ts";
import { findToolFailures, readToolVersion } from "../../../src/platform/linux/tool-versions.ts";
import { provideNetworkTools } from "../../../src/platform/provisioning/network-tools.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { findExecutable, outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { provideRestic } from "../../../src/storage/backup/repository/restic-binary.ts";

const root = await mkdtemp(join(tmpdir(), "outlast-tools-"));
after(() => removeTree(root));
const signal = AbortSignal.timeout(120_000);

async function host(scripts: Readonly<Record<string, string>>) {
  const bin = await mkdtemp(join(root, "bin-"));
  for (const [name, script] of Object.entries(scripts))
    await writeFile(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const findProgram = (name: string) => findExecutable(name, [bin]);
  return { bin, findProgram, signal, cacheDirectory: join(bin, "cache"), progress: () => undefined };
}

const CURRENT = {
  nft: "echo 'nftables v1.1.3 (Commodore Bullmoose #4)'",
  ip: "echo 'ip utility, iproute2-6.15.0, libbpf 1.5.0'",
  conntrack: "echo 'conntrack v1.4.8 (conntrack-tools)'",
};
const OLD_NFT = `echo "nftables v0.9.3 (Topsy)"`;

test("each tool's version is read from its real output", async () => {
  const lookup = await host({
    ...CURRENT,
    systemctl: "echo 'systemd 257 (257.13-1~deb13u1)'; echo +PAM",
    setpriv: "echo 'setpriv from util-linux 2.41'",
    wg: "echo 'wireguard-tools v1.0.20210914 - https://git.zx2c4.com/wireguard-tools/'",
    restic: "echo 'restic 0.18.0 compiled with go1.24.4 on linux/amd64'",
    pgbackrest: "echo 'pgBackRest 2.55.1'",
  });
  const names = ["nft", "ip", "conntrack", "systemd", "setpriv", "wg", "restic", "pgbackrest"] as const;
  const readings = await Promise.all(names.map((name) => readToolVersion(name, lookup)));
  assert.deepEqual(
    readings.map((reading) => (reading.kind === "found" ? reading.version : reading)),
    ["1.1.3", "6.15.0", "1.4.8", "257", "2.41", "1.0.20210914", "0.18.0", "2.55.1"],
  );
});

test("a tool that is old, foreign, hanging or missing is named", async () => {
  const lookup = await host({
    nft: OLD_NFT,
    ip: "echo 'BusyBox v1.36.1' >&2; exit 1",
    conntrack: "exec sleep 60",
  });
  const [old, foreign, missing] = await findToolFailures(["nft", "ip", "wg"], lookup);
  const [hanging] = await findToolFailures(["conntrack"], { ...lookup, timeoutMs: 100 });
  assert.match(`${old?.code} ${old?.what}`, /^TOOL_TOO_OLD nftables 0\.9\.3 is too old: the minimum is \d/);
  assert.match(`${foreign?.code} ${foreign?.what}`, /^TOOL_VERSION_UNKNOWN .*iproute2: it printed "BusyBox/);
  assert.match(`${hanging?.code} ${hanging?.what}`, /^TOOL_VERSION_UNKNOWN .*conntrack.*timed out/);
  assert.match(`${missing?.code} ${missing?.next}`, /^TOOLS_MISSING run '.* install wireguard-tools'/);
});

test("an agent refuses an old tool, but only warns about a version that it cannot read", async () => {
  const warnings: string[] = [];
  const warn = (message: string) => void warnings.push(message);
  const old = await host({ ...CURRENT, nft: OLD_NFT });
  await assert.rejects(provideNetworkTools({ ...old, warn }), /nftables 0\.9\.3 is too old/);
  const unreadable = await host({ ...CURRENT, nft: "echo nft two" });
  await assert.rejects(provideNetworkTools(unreadable), /cannot read the version of nftables/);
  assert.equal((await provideNetworkTools({ ...unreadable, warn })).nft, join(unreadable.bin, "nft"));
  assert.equal(warnings.length, 1);
});

test("an old restic is refused if no newer one can be downloaded", async () => {
  const old = await host({ restic: "echo 'restic 0.11.0 compiled with go1.15.9'" });
  await assert.rejects(provideRestic({ ...old, releases: "off" }), /restic 0\.11\.0 is too old/);
});

test("check --preflight compares each version with the tested range, and fails for one that is too old", async () => {
  const { bin } = await host({
    ...CURRENT,
    nft: OLD_NFT,
    restic: "echo 'restic 9.0.0'",
    etcd: "echo 'etcd Version: 3.5.16'",
  });
  const env = { PATH: `${bin}:${process.env["PATH"]}` };
  const { code, stdout } = await runCommand(outlastCommand("check", "--preflight"), { env });
  assert.match(stdout, /^missing TOOL_TOO_OLD nftables 0\.9\.3 is too old: the minimum is /m);
  assert.match(stdout, /^ok iproute2 6\.15\.0 is in the tested range, 6\.1 to /m);
  assert.match(stdout, /^note: restic 9\.0\.0 is newer than the tested range, 0\.14 to /m);
  assert.match(stdout, /^ok etcd 3\.5\.16 \(PATH\) is in the tested range/m);
  assert.equal(code, 1);
});

test("the manual lists every tool with its minimum and its tested range", async () => {
  const page = await readFile("docs/how-to/install.md", "utf8");
  for (const [name, { title, minimumVersions }] of Object.entries(OUTSIDE_TOOLS)) {
    const row = `| ${title} | ${minimumVersions.join(", ")} | ${formatTestedRange(name as OutsideToolName)} |`;
    assert.ok(page.includes(row), `docs/how-to/install.md lacks the row ${row}`);
  }
});
