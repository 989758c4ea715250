// Checks that a rehearsal cannot pass because of data that only the host has.
import assert from "node:assert/strict";
import { chmod, mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { after, before, test } from "node:test";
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

test("data that was copied together with the programs does not exist in the environment, and stays on the host", async () => {
  const shop = await writeTree("boutique-é", [
    "manage.py",
    "orders.json",
    "documents/a\n'$(b).pdf",
    "static/logo.png",
  ]);
  await writeFile(Buffer.concat([Buffer.from(`${shop}/documents/caf`), Buffer.of(0xe9)]), "Latin-1");
  const digest = await rig.digest(shop);
  const { status, page, stderr } = await rig.rehearse({
    ...listing(shop),
    paths: [shop],
    replaceablePaths: [`${shop}/static`],
  });
  assert.equal(status?.checks[0]?.output?.trim(), "manage.py static/logo.png", stderr);
  assert.deepEqual(
    status.hiddenPaths.filter(({ path }) => path.startsWith(shop)),
    [
      { path: `${shop}/documents`, files: 2 },
      { path: `${shop}/orders.json`, files: 1 },
    ],
  );
  assert.ok(page.includes(`${shop}/documents (2 files)`));
  assert.equal(status.outcome, "passed");
  assert.ok(
    status.limitations[1]?.startsWith(`Changed on the host since the backup: ${shop}/manage.py (1 file).`),
  );
  assert.match(status.limitations.at(-1) ?? "", /^Hidden files: .*may have passed because they were absent/);
  for (const limitation of status.limitations) assert.ok(page.includes(limitation), limitation);
  assert.equal(await rig.digest(shop), digest);
});

test("data below /usr is hidden, and installed software is not", async () => {
  const software = ["nginx/bin/run.sh", "share/app/words.txt", "www/index.php"];
  const data = ["nginx/html/a.pdf", "share/app/spool/b.pdf", "share/app/uploads/c.pdf", "www/d.pdf"];
  const local = await writeTree("local", [...software, ...data]);
  await chmod(join(local, "share/app/spool"), 0o777);
  const file = await rig.writeRehearsal(listing("/usr/local"));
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
});

test("a check cannot pass because its input was hidden", async () => {
  const directory = await writeTree("checked", ["app.py", "expected.txt"]);
  const checks = [{ name: "all files are there", command: `cat ${directory}/expected.txt | xargs -r ls` }];
  const { status } = await rig.rehearse({ ...listing(directory), checks, paths: [directory] });
  assert.deepEqual(
    status.problems.map(({ code }) => code),
    ["REHEARSAL_CHECK_FAILED", "LIVE_DATA_EXPOSED"],
  );
});

test("the input of a check's script is reported instead of hidden, and the application's assets are not", async ({
  signal,
}) => {
  const directory = await writeTree("scripted", [
    "qa/verify.sh",
    "qa/lists/ids.csv",
    "shop/app.py",
    "shop/static/admin/logo.png",
  ]);
  async function isReported(script: string, environment = {}): Promise<boolean> {
    await writeFile(join(directory, "qa/verify.sh"), script);
    const checks = [{ name: "verify", command: "sh qa/verify.sh", directory }];
    const file = await rig.writeRehearsal({ ...listing(directory), checks, environment, paths: [directory] });
    const { problems } = await searchHostData(await loadRehearsal(file), [], signal);
    for (const { cause } of problems) assert.ok(cause.endsWith(`: ${directory}/qa/lists (1 file)`), cause);
    return problems.length > 0;
  }
  for (const script of [
    'cat "$LISTS/ids.csv" | xargs -r ls',
    'for list in "$(dirname "$0")"/lists/*.csv; do :; done',
    `find ${directory}/qa/lists/ -type f`,
  ])
    assert.equal(await isReported(script), true, script);
  assert.equal(await isReported('cat "$LIST"', { LIST: "qa/lists/ids.csv" }), true);
  const ordinary = `# See ids.csv\ncd ${directory}/shop; psql shop; curl $BASE/admin/ http://localhost/static/admin/logo.png`;
  assert.equal(await isReported(ordinary), false);
});

test("a script that is too long to search is reported if a hidden file could be its input", async ({
  signal,
}) => {
  const directory = await writeTree("long", ["qa/verify.sh", "qa/lists/ids.csv"]);
  async function causesWith(script: string, more = {}): Promise<string> {
    await writeFile(join(directory, "qa/verify.sh"), script);
    const checks = [{ name: "verify", command: "sh qa/verify.sh", directory }];
    const file = await rig.writeRehearsal({ ...listing(directory), checks, paths: [directory], ...more });
    const { problems } = await searchHostData(await loadRehearsal(file), [], signal);
    return problems.map(({ cause }) => cause).join("\n");
  }
  const manyLines = "true\n".repeat(20_000);
  const manyPaths = Array.from({ length: 600 }, (_, index) => `ls ${index}.txt\n`).join("");
  for (const start of [manyLines, manyPaths]) {
    const script = `${start}cat lists/ids.csv`;
    assert.match(await causesWith(script), /qa\/verify\.sh is too long .*qa\/lists \(1 file\)/);
    assert.equal(await causesWith(script, { replaceablePaths: [join(directory, "qa/lists")] }), "");
  }
  assert.equal(await causesWith(`\u007fELF\0${manyLines}`), "");
});
