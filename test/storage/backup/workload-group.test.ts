// Tests the commands on a plan that backs up related data with its database: one scheduler, one status, and a restore
// of everything to one point in time. Both are directories here, for speed; test/engines/postgresql/backup/backup.test.ts covers a database with
// WAL.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { outlastCommand, runCommand, startProcess } from "../../../src/platform/runtime/process.ts";
import { createQuickRepository } from "./quick-repository.ts";

const signal = AbortSignal.timeout(200_000);
let root: string;
let plan: string;
const outlast = (...args: string[]) => runCommand(outlastCommand(...args), { signal, timeoutMs: 60_000 });

interface GroupStatusJson {
  readonly problems: readonly { readonly place: string | null }[];
  readonly amiss: readonly string[];
  readonly together: { readonly latest: string | null; readonly weakest: string };
}

before(async () => {
  root = await mkdtemp(join(tmpdir(), "outlast-together-"));
  orThrow(await provideSystemTools(["restic"], defaultCacheDirectory(), signal, () => undefined));
  for (const name of ["orders", "uploads"]) {
    await mkdir(join(root, name));
    await writeFile(join(root, name, "first"), "1\n");
  }
  await writeFile(join(root, "password"), "a password\n", { mode: 0o600 });
  const example = await readFile("examples/postgresql-yours.yaml", "utf8");
  plan = join(root, "plan.yaml");
  await writeFile(
    plan,
    `${example.trimEnd()}
  backup:
    source: file://${root}/orders
    repository: ${root}/vault
    passwordFile: ${root}/password
    every: 5m
    restoreTest: { queries: ["files: f*"] }
    with:
      - { name: uploads, source: "file://${root}/uploads", every: 1h, queries: ["files: f*"], after: [shop] }
`,
  );
  await createQuickRepository(join(root, "vault"), join(root, "password"));
});
after(() => removeTree(root));

test("backup init creates the plan's repository, which its password opens", async () => {
  const other = join(root, "other.yaml");
  await writeFile(other, (await readFile(plan, "utf8")).replace(`${root}/vault`, `${root}/other-vault`));
  const created = await outlast("backup", "init", "-f", other);
  assert.equal(created.code, 0, created.stderr);
  const args = ["--repository", join(root, "other-vault"), "--password-file", join(root, "password")];
  const listed = await outlast("backup", "list", ...args, "--workload", "shop", "-o", "json");
  assert.equal(listed.code, 0, listed.stderr);
  assert.deepEqual(JSON.parse(listed.stdout).items, []);
});

test("one scheduler backs up all workloads, and the one with the weakest RPO is named", async () => {
  const before = JSON.parse(
    (await outlast("backup", "status", "-f", plan, "-o", "json")).stdout,
  ) as GroupStatusJson;
  assert.deepEqual(before.amiss, ["shop: there is no backup", "uploads: there is no backup"]);
  assert.deepEqual(
    before.problems.map(({ place }) => place),
    ["shop", "uploads"],
  );
  await using _runner = await startProcess(
    outlastCommand("backup", "run", "-f", plan, "--work-dir", join(root, "spool")),
    {
      stdio: ["ignore", "ignore", "inherit"],
    },
  );
  for (;;) {
    const { code, stdout } = await outlast("backup", "status", "-f", plan, "-o", "json");
    const now = JSON.parse(stdout) as GroupStatusJson;
    if (now.together.latest !== null && now.amiss.length === 0) {
      assert.deepEqual([code, now.together.weakest], [0, "uploads"]);
      break;
    }
    await clock.sleep(500, signal);
  }
  const { stdout } = await outlast("backup", "status", "-f", plan);
  assert.match(
    stdout,
    /^shop:$[^]*^uploads:$[^]*^group: restorable to .* RPO objective: 61 min, set by uploads/m,
  );
});

test("all workloads are restored to one point in time, each into its own directory and after its dependencies", async () => {
  const to = join(root, "back");
  const { code, stdout, stderr } = await outlast("restore", "-f", plan, "--together", "--to", to);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /^restoring all members to /m);
  assert.ok(stdout.indexOf("shop:") < stdout.indexOf("uploads:"), stdout);
  for (const name of ["shop", "uploads"])
    assert.equal(await readFile(join(to, name, "first"), "utf8"), "1\n");
});

test("if one workload fails to restore, the same command is repeated for all", async () => {
  const to = join(root, "again");
  const foreignFile = join(to, "uploads", "theirs");
  await mkdir(join(to, "uploads"), { recursive: true });
  await writeFile(foreignFile, "");
  const refused = await outlast("restore", "-f", plan, "--together", "--to", to);
  assert.match(refused.stderr, /TARGET_NOT_EMPTY/);
  assert.equal(await readFile(join(to, "shop", "first"), "utf8"), "1\n", "the first one was there by then");
  await removeTree(foreignFile);
  for (const [attempt, code] of [0, 4].entries()) {
    const ended = await outlast("restore", "-f", plan, "--together", "--to", to);
    assert.equal(ended.code, code, `attempt ${attempt}: ${ended.stderr}`);
  }
  assert.equal(await readFile(join(to, "uploads", "first"), "utf8"), "1\n");
});

test("one workload can be restored alone, and a workload outside the plan has no group", async () => {
  const to = join(root, "alone");
  const one = await outlast("restore", "-f", plan, "--workload", "uploads", "--to", to);
  assert.equal(one.code, 0, one.stderr);
  assert.equal(await readFile(join(to, "first"), "utf8"), "1\n");
  const args = ["--repository", join(root, "vault"), "--password-file", join(root, "password")];
  const none = await outlast("restore", ...args, "--together", "--to", join(root, "none"));
  assert.equal(none.code, 2);
  assert.match(none.stderr, /NOTHING_TOGETHER/);
  const wrong = await outlast(
    "restore",
    "-f",
    plan,
    "--together",
    "--backup",
    "x",
    "--to",
    join(root, "none"),
  );
  assert.match(wrong.stderr, /USAGE --together restores all members/);
});
