// Queries, installs, upgrades and erases the RPM with a real rpm in a scratch root. The root is Debian 13, so dnf does
// not resolve the dependencies, and SELinux is not involved.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { withBuildContext } from "../../../../scripts/packaging/command.ts";
import { ARCHITECTURES, PACKAGE } from "../../../../scripts/packaging/package.ts";
import { stagePayload } from "../../../../scripts/packaging/payload.ts";
import { buildRpm } from "../../../../scripts/packaging/rpm.ts";
import { type DebianRoot, debianRoot, runInDebianRoot } from "../../../support/debian-root.ts";

const ARCHITECTURE = process.arch === "x64" ? "amd64" : "arm64";
const UNIT = "/etc/systemd/system/outlast-agent.service";

describe("the RPM", { skip: process.getuid?.() !== 0 && "a scratch root needs root" }, () => {
  let directory: string;
  let root: DebianRoot;
  /** The paths of two releases in the scratch root. */
  const files: string[] = [];

  before(async () => {
    directory = mkdtempSync(join(tmpdir(), "outlast-rpm-test-"));
    root = await debianRoot("13", ["rpm"]);
    const umask = process.umask(0o077);
    await withBuildContext(join(directory, "out"), async (context) => {
      const payload = await stagePayload(ARCHITECTURE, context);
      for (const release of [1, 2])
        files.push(
          `/packages/${basename(await buildRpm(payload, context, { release, compression: "w1.zstdio" }))}`,
        );
    });
    process.umask(umask);
  });
  after(() => rmSync(directory, { recursive: true, force: true }));

  const run = (...argv: string[]) =>
    runInDebianRoot(root, argv, {
      binds: { "/packages": join(directory, "out") },
      changes: join(directory, "changes"),
    });
  const output = async (...argv: string[]) => {
    const { code, stdout, stderr } = await run(...argv);
    assert.equal(code, 0, `${argv.join(" ")}: ${stdout}${stderr}`);
    return stdout.trim();
  };
  const query = (format: string) =>
    output("rpm", "--query", "--package", "--queryformat", format, files[0] ?? "");
  const asNobody = (...argv: string[]) =>
    output("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "env", "HOME=/tmp", ...argv);

  test("names its version, its architecture and RHEL's packages, and has SHA-256 digests", async () => {
    assert.equal(
      await query("%{NAME} %{VERSION} %{ARCH} %{FILEDIGESTALGO}"),
      `outlast ${PACKAGE.version} ${ARCHITECTURES[ARCHITECTURE].rpm} 8`,
    );
    const required = (await query("[%{REQUIRENAME}\n]")).split("\n");
    for (const name of [
      "glibc",
      "iproute",
      "nftables",
      "conntrack-tools",
      "shadow-utils",
      "perl-interpreter",
      "perl-Socket",
    ])
      assert.ok(required.includes(name), name);
    assert.match(await output("rpm", "--checksig", files[0] ?? ""), /digests OK$/);
  });

  test("has files that root owns and everyone can read, and no service or configuration", async () => {
    const lines = (await query("[%{FILEMODES:perms} %{FILEUSERNAME}:%{FILEGROUPNAME} %{FILENAMES}\n]")).split(
      "\n",
    );
    const expected = /^(drwxr-xr-x|-rwxr-xr-x|-rw-r--r--|lrwxrwxrwx) root:root \/usr\/(?!lib\/systemd)/;
    assert.deepEqual(
      lines.filter((line) => !expected.test(line)),
      [],
    );
    for (const name of ["LICENSE", "nodejs-licence.txt", "etcd-licence.txt"])
      assert.ok(lines.includes(`-rw-r--r-- root:root /usr/share/licenses/outlast/${name}`), name);
  });

  test("has the deb's prerm as its only scriptlet", async () => {
    assert.equal(await query("%{PREUN}"), readFileSync("scripts/packaging/refuse-removal.sh", "utf8").trim());
    const scripts = await output("rpm", "--query", "--package", "--scripts", files[0] ?? "");
    assert.deepEqual(scripts.match(/^\w+ (scriptlet|program)/gm), ["preuninstall scriptlet"]);
  });

  test("is refused without its dependencies; once installed, an ordinary user runs Outlast and etcd", async () => {
    assert.match((await run("rpm", "--install", files[0] ?? "")).stderr, /nftables is needed by outlast/);
    await output("rpm", "--install", "--nodeps", files[0] ?? "");
    await output("rpm", "--verify", "--nodeps", "outlast");
    assert.equal(await asNobody("outlast", "--version"), PACKAGE.release);
    assert.match(await asNobody("outlast", "check", "-f", "/usr/lib/outlast/examples/etcd.yaml"), /^ok /m);
    const etcd = await asNobody("/usr/lib/outlast/libexec/etcd", "--version");
    assert.equal(etcd.split("\n")[0], `etcd Version: ${PACKAGE.etcdVersion}`);
  });

  test("can be upgraded on a site, but not erased", async () => {
    await output(
      "sh",
      "-c",
      `mkdir -p /etc/systemd/system /var/lib/outlast && touch ${UNIT} /var/lib/outlast/data`,
    );
    await output("rpm", "--upgrade", "--nodeps", files[1] ?? "");
    const erased = await run("rpm", "--erase", "outlast");
    assert.notEqual(erased.code, 0);
    assert.match(erased.stderr, /outlast: STILL_INSTALLED /);
    assert.equal(await output("rpm", "--query", "--queryformat", "%{RELEASE}\n", "outlast"), "2");
    assert.equal(await asNobody("outlast", "--version"), PACKAGE.release);
  });

  test("is erased completely after the services are gone, and the data remains", async () => {
    await output("rm", UNIT);
    await output("rpm", "--erase", "outlast");
    assert.equal(
      await output("find", "/usr", "/var/lib/outlast", "-path", "*outlast*"),
      "/var/lib/outlast\n/var/lib/outlast/data",
    );
  });
});
