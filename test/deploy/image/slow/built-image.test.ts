// Builds everything with the one command, under a strict umask, and uses the image as somebody would who has
// PostgreSQL 15 data from Debian 12 and an extension from a repository of their own.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { compareVersions } from "../../../../src/core/text/version-number.ts";
import { runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { IMAGE_USER } from "../../../../src/verify/sites/kubernetes/images/outlast-image.ts";
import { type DebianRoot, debianRoot, runInDebianRoot } from "../../../support/debian-root.ts";
import { SERVER_PACKAGES } from "../../systemd/test-on-servers.ts";

const BUILD_WITHIN_MS = 1_200_000;
const EXTENSION = "postgresql-15-greeting";
const directory = mkdtempSync(join(tmpdir(), "outlast-built-image-"));
after(() => rmSync(directory, { recursive: true, force: true }));

/** Creates an apt repository with one extension, and returns its .sources file. */
async function createRepository(): Promise<string> {
  const [tree, repository] = [join(directory, "extension"), join(directory, "repository")];
  const control = `Package: ${EXTENSION}\nVersion: 1\nArchitecture: all\nMaintainer: Test <test@example.test>\nDepends: postgresql-15\nDescription: test\n`;
  const files = {
    "DEBIAN/control": control,
    "usr/share/postgresql/15/extension/greeting.control": "default_version = '1'\n",
    "usr/share/postgresql/15/extension/greeting--1.sql":
      "CREATE FUNCTION greeting() RETURNS text RETURN 'hello';\n",
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(join(tree, path, ".."), { recursive: true });
    writeFileSync(join(tree, path), text);
  }
  mkdirSync(repository);
  await runCommandOk(["chmod", "-R", "u=rwX,go=rX", tree]);
  await runCommandOk(["dpkg-deb", "--root-owner-group", "--build", tree, join(repository, "extension.deb")]);
  const deb = readFileSync(join(repository, "extension.deb"));
  const sha256 = createHash("sha256").update(deb).digest("hex");
  writeFileSync(
    join(repository, "Packages"),
    `${control}Filename: ./extension.deb\nSize: ${deb.length}\nSHA256: ${sha256}\n`,
  );
  writeFileSync(
    join(directory, "own.sources"),
    `Types: deb\nURIs: copy:${repository}\nSuites: ./\nTrusted: yes\n`,
  );
  return join(directory, "own.sources");
}

test("what cannot be had is refused, and no image is written", async () => {
  const file = join(directory, "refused.tar");
  for (const [args, exitCode, message] of [
    [["--postgresql", "14"], 2, /USAGE PostgreSQL "14" is not supported/],
    [["--postgresql", "17", "postgresql-15-cron"], 2, /USAGE a package is for PostgreSQL 15/],
    [["--apt-sources", "/nonexistent.sources"], 2, /USAGE the image's apt sources do not exist/],
    [["--postgresql", "18"], 3, /ENGINE_NOT_AVAILABLE .* PostgreSQL 18[^]*--apt-sources/],
  ] as const) {
    const { code, stderr } = await runCommand(["sh", "scripts/image", "--out", file, ...args], {
      timeoutMs: BUILD_WITHIN_MS,
    });
    assert.match(stderr, message);
    assert.equal(code, exitCode);
    assert.ok(!existsSync(file));
  }
});

describe("scripts/packages", { skip: process.getuid?.() !== 0 && "running the image needs root" }, () => {
  const out = join(directory, "out");
  const image: DebianRoot = { release: "13", layers: [join(directory, "root")] };
  const volume = join(directory, "volume");

  const shell = async (root: DebianRoot, script: string) => {
    const user = ["setpriv", `--reuid=${IMAGE_USER.id}`, `--regid=${IMAGE_USER.id}`, "--clear-groups"];
    const argv = root === image ? [...user, "sh", "-ec", script] : ["sh", "-ec", script];
    const { code, stdout, stderr } = await runInDebianRoot(root, argv, {
      binds: { "/volume": volume },
      env: { HOME: "/tmp" },
    });
    assert.equal(code, 0, stdout + stderr);
    return { stdout: stdout.trim(), stderr };
  };

  before(async () => {
    const choice = ["--apt-sources", await createRepository(), EXTENSION, "postgresql-15-cron"];
    await runCommandOk(["sh", "scripts/setup"]); // The bundle of this clone keeps its usual modes.
    await runCommandOk(["sh", "-c", 'umask 077 && sh scripts/packages "$@"', "sh", "--out", out, ...choice], {
      env: { DPKG_DEB_COMPRESSOR_TYPE: "none" },
      timeoutMs: BUILD_WITHIN_MS,
    });
    const archive = join(directory, "archive");
    for (const each of [archive, image.layers[0], volume]) mkdirSync(each);
    await runCommandOk(["sh", "-c", 'tar -C "$1" -xf "$2"/outlast-image_*.tar', "sh", archive, out], {
      timeoutMs: 300_000,
    });
    mkdirSync(join(image.layers[0], "mnt")); // The scratch root needs it for pivot_root.
    const [manifest] = JSON.parse(readFileSync(join(archive, "manifest.json"), "utf8")) as {
      Layers: string[];
    }[];
    for (const layer of manifest?.Layers ?? [])
      await runCommandOk(["tar", "-C", image.layers[0], "-xf", join(archive, layer)], { timeoutMs: 300_000 });
  });

  test("writes the deb, the RPM and the image, and their checksums", async () => {
    const { stdout } = await runCommandOk(["sha256sum", "--check", "--strict", "SHA256SUMS"], { cwd: out });
    assert.deepEqual(stdout.match(/\.\w+: OK$/gm)?.toSorted(), [".deb: OK", ".rpm: OK", ".tar: OK"]);
    assert.equal(readdirSync(out).length, 4);
  });

  test("the image is Debian 13, and its user can run every tool", async () => {
    const { stdout } = await shell(
      image,
      `. /etc/os-release; echo "Debian $VERSION_ID"; nft --version; outlast --version; etcd --version; restic version
       ip -V; conntrack --version; ssh -V; psql --version; grep -c BEGIN /etc/ssl/certs/ca-certificates.crt
       perl -e 'use Socket qw(getaddrinfo)'
       test -L /bin; test -L /lib; grep '^Version' /var/lib/dpkg/status.d/libc6`,
    );
    assert.match(stdout, /^Debian 13$/m);
    // Older versions crash in a network namespace that has sets which 1.1.3 or later created.
    assert.ok(compareVersions(/^nftables v(\S+)/m.exec(stdout)?.[1] ?? "0", "1.1.3") >= 0, stdout);
  });

  test("the image opens PostgreSQL 15 data from Debian 12 with its collations unchanged, and loads the extensions", async () => {
    const start = `PATH=/usr/lib/postgresql/15/bin:$PATH; export PGHOST=/tmp PGUSER=postgres
      pg_ctl -s -w -D /volume/data -l /tmp/log -o "-c listen_addresses= -k /tmp $options" start || { cat /tmp/log; exit 1; }`;
    writeFileSync(
      join(volume, "create.sh"),
      `/usr/lib/postgresql/15/bin/initdb -D /volume/data --no-sync --encoding=UTF8 --locale=C >/dev/null
       echo "timezone = 'US/Eastern'" >>/volume/data/postgresql.conf
       ${start}
       psql -q -v ON_ERROR_STOP=1 -c "CREATE DATABASE shop TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de'" -c '\\c shop' \\
         -c "CREATE TABLE names AS SELECT chr(n) || 'a' AS name FROM generate_series(32, 20000) n" \\
         -c 'CREATE INDEX icu ON names (name)' -c 'CREATE INDEX utf8 ON names (name COLLATE "C.utf8")'
       pg_ctl -s -D /volume/data stop`,
    );
    await shell(
      await debianRoot("12", SERVER_PACKAGES),
      `chown -R postgres /volume; cd /; runuser -u postgres -- sh -e /volume/create.sh; chown -R ${IMAGE_USER.id} /volume`,
    );
    const { stdout, stderr } = await shell(
      image,
      `options='-c shared_preload_libraries=pg_cron -c cron.database_name=shop'
       ${start}
       psql -qAt -v ON_ERROR_STOP=1 -d shop -c 'CREATE EXTENSION amcheck; CREATE EXTENSION greeting; CREATE EXTENSION pg_cron' \\
         -c "SELECT count(*), greeting(), bt_index_check('icu', true), bt_index_check('utf8', true) FROM names"
       pg_ctl -s -D /volume/data stop`,
    );
    assert.equal(stdout, "19969|hello||");
    assert.equal(stderr, "", "PostgreSQL warns about a collation version mismatch");
  });
});
