// Runs the commands that need user namespaces where the kernel refuses them. Each restriction applies only inside
// namespaces that the test creates. The sysctls of Ubuntu and Debian are global, so only unit tests cover them.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, test } from "node:test";
import { findExecutable, outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { privateNamespaces } from "../../support/private-namespaces.ts";

const directory = await mkdtemp(join(tmpdir(), "outlast-forbidden-"));
after(() => rm(directory, { recursive: true, force: true }));
const { unshare } = await privateNamespaces();
const cache = join(directory, "cache");

/** `restriction` is a shell script that ends by running "$@". */
const runRestricted = (restriction: string, argv: readonly string[], env: Record<string, string> = {}) =>
  runCommand([...unshare, "sh", "-ec", restriction, "sh", ...argv], {
    env: { DIRECTORY: directory, OUTLAST_EVIDENCE: join(directory, "evidence"), ...env },
    timeoutMs: 120_000,
  });

const limit = (kind: string, count: number) => `echo ${count} >/proc/sys/user/max_${kind}_namespaces; "$@"`;

/** Makes unshare(2) fail with EPERM, as Docker's default profile does. The filter is classic BPF (seccomp(2)). */
const [PRCTL, UNSHARE] = process.arch === "arm64" ? [167, 97] : [157, 272];
const SECCOMP = `perl -e '
my $filter = pack("(SCCL)*", 0x20,0,0,0, 0x15,0,1,${UNSHARE}, 6,0,0,0x50001, 6,0,0,0x7fff0000);
syscall(${PRCTL}, 22, 2, pack("Sx6P", 4, $filter)) == 0 or die "seccomp: $!";
exec @ARGV' "$@"`;

const CHROOT = `mkdir -p "$DIRECTORY/root"; mount --rbind / "$DIRECTORY/root"
PATH=$PATH:/usr/sbin chroot "$DIRECTORY/root" env -C "$PWD" "$@"`;

const RESTRICTIONS: Readonly<Record<string, readonly [string, RegExp]>> = {
  "no user namespaces": [limit("user", 0), /'sudo sysctl -w user\.max_user_namespaces=10000'/],
  "no network namespaces": [limit("net", 0), /'sudo sysctl -w user\.max_net_namespaces=10000'/],
  "too few user namespaces for a database": [limit("user", 1), /limit .* reached[^]*do: .*raise it/],
  "a seccomp filter": [SECCOMP, /seccomp filter[^]*do: start the container with --privileged/],
  "a masked /proc": [
    'mount --bind /dev/null /proc/version; "$@"',
    /\/proc are masked[^]*do: start the container with --privileged/,
  ],
  "a chroot": [CHROOT, /in a chroot[^]*do: .*pivot_root/],
};

for (const [name, [restriction, message]] of Object.entries(RESTRICTIONS))
  test(`with ${name}, the demo names the cause and its remedy`, async () => {
    const { code, stderr } = await runRestricted(restriction, outlastCommand("demo"), {
      OUTLAST_CACHE: cache,
    });
    assert.match(stderr, /^outlast: NAMESPACES_FORBIDDEN /m);
    assert.match(stderr, message);
    assert.equal(code, 3);
    assert.deepEqual(await readdir(join(cache, "engines")).catch(() => []), [], "nothing was downloaded");
  });

const project = join(directory, "project");
await mkdir(join(project, "src"), { recursive: true });
await writeFile(join(project, "src/empty.test.ts"), "");

const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  "lab up": outlastCommand("lab", "up", "-f", "examples/postgresql-synchronous.yaml"),
  "drill run": outlastCommand("drill", "run", "lose-site", "-f", "examples/postgresql-synchronous.yaml"),
  "a recipe's drill": outlastCommand("drill", "run", "lose-site", "-f", "examples/recipes/galera.yaml"),
  "the test runner": ["env", "-C", project, process.execPath, resolve("scripts/test.ts")],
};

for (const [name, argv] of Object.entries(COMMANDS))
  test(`without user namespaces, ${name} prints the remedy`, async () => {
    const { code, stderr } = await runRestricted(limit("user", 0), argv);
    assert.match(stderr, /NAMESPACES_FORBIDDEN [^]*do: run 'sudo sysctl -w user\.max_user_namespaces=10000'/);
    assert.equal(code, 3);
  });

test("a namespace without capabilities, as under AppArmor, is not blamed on missing kernel modules", async () => {
  const bin = join(directory, "bin");
  await mkdir(bin);
  const withoutCapabilities = `#!/bin/sh
options=
while [ "$1" != -- ]; do options="$options $1"; shift; done
exec ${(await findExecutable("unshare")) ?? ""} $options setpriv --bounding-set=-all "$@"
`;
  await writeFile(join(bin, "unshare"), withoutCapabilities, { mode: 0o755 });
  const { code, stdout } = await runCommand(outlastCommand("check", "--preflight"), {
    env: { PATH: `${bin}:${process.env["PATH"] ?? ""}` },
    timeoutMs: 120_000,
  });
  assert.deepEqual(stdout.match(/^missing \S+/gm), ["missing NAMESPACES_FORBIDDEN"]);
  assert.equal(code, 1);
});
