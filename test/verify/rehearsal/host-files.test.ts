// Checks that a rehearsal cannot pass because of data that only the host has.
import assert from "node:assert/strict";
import { chmod, mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { programPaths } from "../../../src/platform/linux/sandbox/program-paths.ts";
import { outlastCommand, runCommand } from "../../../src/platform/runtime/process.ts";
import { searchHostData } from "../../../src/verify/rehearsal/host-files/search.ts";
import { loadRehearsal } from "../../../src/verify/rehearsal/load.ts";
import type { RehearsalResult } from "../../../src/verify/rehearsal/result.ts";
import { createRehearsalRig, type RehearsalRig } from "./rig.ts";

let rig: RehearsalRig;
before(async () => {
  rig = await createRehearsalRig();
  await rig.backUp(`file://${await writeTree("media", ["invoice"])}`, "media");
});
after(() => rig[Symbol.asyncDispose]());

async function writeTree(name: string, files: readonly string[]): Promise<string> {
  for (const file of files.map((each) => join(rig.root, name, each))) {
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, "contents");
  }
  return join(rig.root, name);
}

const listing = (directory: string) => ({
  directories: [{ name: "media", from: rig.repository, path: "/srv/media" }],
  checks: [{ name: "list", command: `find ${directory} -type f -printf '%P\\n' | sort | xargs`, show: true }],
});

test("data that is named like a program does not pass a rehearsal until it is declared", async () => {
  const wiki = await writeTree("wiki", ["index.php", "conf/users.php"]);
  const spec = { ...listing(wiki), paths: [wiki] };
  const { code, status } = await rig.rehearse({ ...spec, replaceablePaths: [`${wiki}/index.php`] });
  assert.equal(code, 5);
  assert.ok(status.problems[0]?.cause.endsWith(`: ${wiki}/conf (1 file)`));

  const declared = await rig.rehearse({ ...spec, replaceablePaths: [wiki] });
  assert.equal(declared.code, 0, declared.stderr);
  assert.match(declared.status.limitations[1] ?? "", /^Changed on the host since the backup: .*wiki\/conf/);
  for (const limitation of declared.status.limitations)
    assert.ok(declared.page.includes(limitation), limitation);
});

test("files below /usr that belong to no package are hidden, and installed software is not", async () => {
  const software = ["lib/libshop.so.1", "nginx/bin/run.sh"];
  const data = [
    "nginx/html/a\n'$(b).pdf",
    "share/app/a/b/c/d/é.yaml",
    "www/conf/users.php",
    "lib/python3.13/site-packages/wiki/pages.py",
    "lib/node_modules/wiki/users.json",
    "bin/app.db",
    "bin/data/app.db",
    "app-linux-amd64/app.db",
  ];
  const local = await writeTree("local", [...software, ...data]);
  await chmod(join(local, "nginx/bin/run.sh"), 0o755);
  await writeFile(Buffer.concat([Buffer.from(`${local}/www/caf`), Buffer.of(0xe9)]), "Latin-1");
  const digest = await rig.digest(local);
  const file = await rig.writeRehearsal({ ...listing("/usr/local"), paths: [] });
  const withLocal = ["sh", "-c", 'mount --bind "$0" /usr/local && exec "$@"', local];
  const { code, stdout, stderr } = await runCommand(
    [
      "unshare",
      "--user",
      "--map-root-user",
      "--mount",
      ...withLocal,
      ...outlastCommand("rehearse", "-f", file, "--directory", rig.copies, "-o", "json"),
    ],
    { cwd: rig.root, timeoutMs: 200_000 },
  );
  assert.equal(code, 0, stderr);
  assert.equal((JSON.parse(stdout) as RehearsalResult).status.checks[0]?.output?.trim(), software.join(" "));
  assert.equal(await rig.digest(local), digest);
});

test("data beside a database server's programs is not allowed together with them", async () => {
  const files = ["sbin/mariadbd", "share/errmsg.sys", "htdocs/invoice"];
  const prefix = await writeTree("lampp", files);
  const allowed = await programPaths([{ mariadbd: join(prefix, "sbin/mariadbd") }]);
  assert.deepEqual(
    files.filter((file) => allowed.some((path) => join(prefix, file).startsWith(`${path}/`))),
    ["sbin/mariadbd", "share/errmsg.sys"],
  );
});

test("a check that computes the name of its input gets that input", async () => {
  const directory = await writeTree("checked", ["app.py", "expected.txt"]);
  const checks = [
    { name: "all files are there", command: "cat $(echo txt.detcepxe | rev) | xargs -r ls", directory },
  ];
  const { status } = await rig.rehearse({ ...listing(directory), checks, paths: [directory] });
  assert.deepEqual(
    status.problems.map(({ code }) => code),
    ["REHEARSAL_CHECK_FAILED", "LIVE_DATA_EXPOSED"],
  );
});

test("uploads in a replaceable directory of programs need a declaration of their own, and packaged files none", async ({
  signal,
}) => {
  const shop = await writeTree("shop", ["app.py", "media/a.png"]);
  async function causesWith(...replaceablePaths: string[]): Promise<string> {
    const file = await rig.writeRehearsal({
      ...listing(shop),
      paths: [shop, "/usr/bin/env"],
      replaceablePaths,
    });
    const { problems } = await searchHostData(await loadRehearsal(file), [], signal);
    return problems.map(({ what }) => what).join("\n");
  }
  assert.match(await causesWith(shop), /look like data: .*shop\/media \(1 file\)$/);
  assert.equal(await causesWith(shop, `${shop}/media`), "");
  assert.equal(await causesWith(`${shop}/**`), "");
});
