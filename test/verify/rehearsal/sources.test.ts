// Finds, fetches and unpacks backups as teams keep them. The load is left to the other tests, so no server runs here.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { mkdir, mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { after, before, test } from "node:test";
import { OutlastError } from "../../../src/core/outcome.ts";
import { pipedInto } from "../../../src/engines/backup/dump-file.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { driverEnvironment } from "../../../src/platform/runtime/directories.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { runCommand, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import type { DumpSource } from "../../../src/storage/backup/dumps/contract.ts";
import { openDumpPlace } from "../../../src/storage/backup/dumps/locate.ts";
import { absoluteLocation, parseBackupLocation } from "../../../src/storage/backup/dumps/location.ts";
import { obtainNewestBackup } from "../../../src/storage/backup/dumps/obtain.ts";
import { openSnapshotPlace } from "../../../src/storage/backup/dumps/restic-store.ts";
import { createQuickRepository } from "../../storage/backup/quick-repository.ts";
import { startSftpServer } from "../../storage/backup/sftp-server.ts";
import { NET } from "../../support/loopback.ts";
import { progress, systemTool } from "../../support/provisioning.ts";
import { until } from "../../support/until.ts";

const PASSPHRASE = "correct horse battery";
const SCRIPT = `--\n-- PostgreSQL database dump\n--\n${Array.from({ length: 5_000 }, (_, n) => `SELECT ${n * 7_919};\n`).join("")}-- PostgreSQL database dump complete\n`;
const GPG = "gpg -q --batch --homedir $K/home --pinentry-mode loopback";
const SYMMETRIC = `${GPG} --s2k-count 65536 --passphrase-file $K/passphrase -c`;
const AGE = "age -R $K/age.pub";

let root: string;
let env: Record<string, string>;
const key = (name: string) => join(root, "keys", name);

/** Runs the script in a new directory. $D is a dump, and $K has the keys. */
async function prepare(script: string): Promise<string> {
  const cwd = await mkdtemp(join(root, "case-"));
  await runCommandOk(["bash", "-ec", `${script}\nfind . -type f -mmin -1 -exec touch -d '-1 minute' {} +`], {
    cwd,
    env,
    input: SCRIPT,
  });
  return cwd;
}

before(async () => {
  root = await mkdtemp(join(tmpdir(), "outlast-sources-"));
  const tools = [
    await systemTool("age"),
    await systemTool("restic"),
    await systemTool("zstd"),
    await systemTool("xz"),
  ];
  env = {
    PATH: [...tools.map(dirname), process.env["PATH"]].join(":"),
    K: key(""),
    D: join(root, "shop.sql"),
  };
  await mkdir(key("home"), { recursive: true, mode: 0o700 });
  await prepare(`cat >$D; cd $K; echo '${PASSPHRASE}' >passphrase; echo 'another passphrase' >wrong
    age-keygen -o age 2>/dev/null; age-keygen -y age >age.pub; age-keygen -o other-age 2>/dev/null
    echo 's2k-count 65536' >home/gpg-agent.conf
    ${GPG} --passphrase-file passphrase --quick-generate-key backup@example.com future-default
    ${GPG} --passphrase-file passphrase --export-secret-keys >gpg`);
});
after(async () => {
  await runCommandOk(["gpgconf", "--homedir", key("home"), "--kill", "gpg-agent"]);
  await removeTree(root);
});

type Settings = Partial<DumpSource> & { readonly passwordFile?: string };

async function obtain(
  directory: string,
  location: string,
  { passwordFile = "", ...settings }: Settings = {},
) {
  const parsed = parseBackupLocation(location, null, {});
  assert.ok(parsed !== null);
  const storage = absoluteLocation(parsed, (path) => join(directory, path));
  const source = { repository: { storage, passwordFile }, workload: null, ...settings };
  const workDirectory = await mkdtemp(join(root, "work-"));
  const context = {
    ...driverEnvironment(),
    env: {},
    home: root,
    signal: AbortSignal.timeout(60_000),
    progress,
    clock,
    workDirectory,
  };
  const place = (await openDumpPlace(source, context)) ?? (await openSnapshotPlace(source, context));
  const backup = await obtainNewestBackup(place, source, context);
  for (const { file } of backup.dumps)
    assert.ok((await runCommandOk(pipedInto(file, ["cat"]))).stdout === SCRIPT);
  return { ...backup, workDirectory };
}

const failsWith = (code: string, pattern: RegExp) => (error: unknown) => {
  assert.ok(error instanceof OutlastError, String(error));
  assert.match(`${error.failure.code} ${error.failure.what}`, new RegExp(`^${code} .*${pattern.source}`));
  assert.doesNotMatch(JSON.stringify(error.failure), /horse|another passphrase|AGE-SECRET/);
  return true;
};

for (const [title, script, keyName] of [
  ["zip", "zip -qj b $D; mv b.zip b"],
  [
    "tar with xz, and a checksum inside",
    "mkdir n; cp $D n; sha256sum $D >n/SHA256SUMS; tar cJf b n; rm -r n",
  ],
  [
    "a zip with backslashes, as Windows writes it",
    String.raw`mkdir nn; cp $D nn; zip -qrDk b nn; rm -r nn; sed -i 's,NN/SHOP,NN\\SHOP,g' b.zip`,
  ],
  ["compression twice", "gzip <$D | zstd >b"],
  ["two compressed files joined", "{ head -n 9 $D | gzip; tail -n +10 $D | gzip; } >b"],
  ["age", `gzip <$D | ${AGE} >b`, "age"],
  ["armoured age", `${AGE} -a <$D >b`, "age"],
  ["GPG with a passphrase", `${SYMMETRIC} <$D >b`, "passphrase"],
  ["GPG with a protected key", `${GPG} -a -r backup@example.com -e <$D >b`, "gpg"],
  [
    "pieces of an encrypted tar of a zip",
    `zip -qj z $D; tar cz z.zip | ${AGE} | split -b 3000 - b.tgz.age.; rm z.zip`,
    "age",
  ],
] as const)
  test(`a dump is found in ${title}, and only its last form is kept`, async () => {
    const directory = await prepare(script);
    const keys = keyName === undefined ? {} : { keyFile: key(keyName), passwordFile: key("passphrase") };
    const { dumps, workDirectory } = await obtain(directory, ".", keys);
    assert.deepEqual(
      dumps.map(({ engine }) => engine),
      ["postgresql"],
    );
    const kept = readdirSync(workDirectory, { recursive: true, withFileTypes: true }).filter(
      (entry) => !entry.isDirectory(),
    );
    assert.ok(
      kept.every(
        ({ name, parentPath }) => join(parentPath, name) === dumps[0]?.file.path || name === "SHA256SUMS",
      ),
    );
  });

const flip = (file: string) => `printf XXXX | dd of=${file} bs=1 seek=2000 conv=notrunc status=none`;
const tarOf = (name: string) => `cp $D s.sql; tar -P --transform 's,^,${name},' -cf b s.sql; rm s.sql`;
for (const [title, script, keyName, code, pattern] of [
  [
    "an empty newest dump",
    "cp $D s-2025-01-01.sql; : >s-2025-01-02.sql",
    null,
    "DUMP_UNREADABLE",
    /s-2025-01-02.sql is empty/,
  ],
  ["an encrypted empty dump", `gzip </dev/null | ${AGE} >b`, "age", "DUMP_UNREADABLE", /b is empty/],
  [
    "an empty member",
    "cp $D a.sql; : >c.sql; zip -qm b a.sql c.sql",
    null,
    "DUMP_UNREADABLE",
    /c.sql is empty/,
  ],
  [
    "an archive without a dump",
    "echo failed >job.log; tar -czf b job.log --remove-files",
    null,
    "DUMP_UNREADABLE",
    /contains no dump/,
  ],
  [
    "a tar cut between members",
    "cp $D a.sql; tar -b1 -c a.sql --remove-files | head -c -1024 >b",
    null,
    "DUMP_UNREADABLE",
    /end marker/,
  ],
  [
    "a tar with a wrong gzip checksum",
    "tar -C $K/.. -cz shop.sql | head -c -8 >b; printf 12345678 >>b",
    null,
    "DUMP_UNREADABLE",
    /crc error/,
  ],
  ["a changed zip", `zip -0qj b $D; ${flip("b.zip")}`, null, "DUMP_UNREADABLE", /bad CRC/],
  ["a truncated zip", "zip -qj b $D; truncate -s -99 b.zip", null, "DUMP_UNREADABLE", /cannot be unpacked/],
  ["a changed age file", `${AGE} <$D >b; ${flip("b")}`, "age", "DUMP_UNREADABLE", /damaged/],
  ["a truncated GPG file", `${SYMMETRIC} <$D | head -c -9 >b`, "passphrase", "DUMP_UNREADABLE", /damaged/],
  ["a member above the archive", tarOf("../"), null, "DUMP_UNREADABLE", /outside its directory/],
  ["a member with an absolute path", tarOf("'$PWD'/"), null, "DUMP_UNREADABLE", /outside its directory/],
  [
    "a link out of the archive",
    "ln -s $D s.sql; tar cf b s.sql; rm s.sql",
    null,
    "DUMP_UNREADABLE",
    /outside its directory/,
  ],
  [
    "a zip member above the archive",
    "zip -q b ../shop.sql",
    null,
    "DUMP_UNREADABLE",
    /outside its directory/,
  ],
  [
    "a temporary name",
    "cp $D s-2025-01-01.sql; cp $D s-2025-01-02.sql.part",
    null,
    "BACKUP_UNFINISHED",
    /still being written/,
  ],
  ["only logs", "echo ok >backup.log", null, "NO_BACKUP", /no backup/],
  ["the wrong age key", `${AGE} <$D >b`, "other-age", "HOST_CANNOT_TEST", /does not open it/],
  ["a passphrase as age key", `${AGE} <$D >b`, "passphrase", "HOST_CANNOT_TEST", /does not open it/],
  ["the wrong passphrase", `${SYMMETRIC} <$D >b`, "wrong", "HOST_CANNOT_TEST", /does not open it/],
  [
    "a protected key without its passphrase",
    `${GPG} -r backup@example.com -e <$D >b`,
    "gpg",
    "HOST_CANNOT_TEST",
    /does not open it/,
  ],
  ["no key", `${SYMMETRIC} <$D >b`, null, "HOST_CANNOT_TEST", /no key/],
  [
    "an archive with a dump and other files",
    "mkdir uploads; cp $D s.sql; echo JFIF >uploads/a.jpg; tar cf b s.sql uploads --remove-files",
    null,
    "HOST_CANNOT_TEST",
    /uploads.a.jpg/,
  ],
  ["random names", "cp $D s-20250101-k3Xa.sql; cp $D s-20250102-Zp0q.sql", null, "USAGE", /cannot tell/],
  ["a zip with a password", "zip -qj -P x b $D", null, "HOST_CANNOT_TEST", /encrypted/],
] as const)
  test(`${title} gives ${code}, and nothing is written beside the backup`, async () => {
    const directory = await prepare(script);
    const names = readdirSync(directory);
    await assert.rejects(
      obtain(directory, ".", keyName === null ? {} : { keyFile: key(keyName) }),
      failsWith(code, pattern),
    );
    assert.deepEqual(readdirSync(directory), names);
    assert.ok(!existsSync(join(root, ".gnupg")));
  });

test("a decompressor's failure counts, although the consumer stops early and succeeds", async () => {
  const directory = await prepare("seq 200000 | gzip >whole; head -c -8 whole >b; printf 12345678 >>b");
  const codeOf = async (name: string, consumer: readonly string[]) =>
    (await runCommand(pipedInto({ path: join(directory, name), decompressor: "gzip" }, consumer))).code;
  assert.deepEqual(
    [
      await codeOf("whole", ["true"]),
      await codeOf("b", ["true"]),
      await codeOf("whole", ["sh", "-c", "exit 7"]),
    ],
    [0, 1, 7],
  );
});

test("a file that grows is not read, and neither is the older one", async () => {
  const cwd = await prepare("cp $D s-2025-01-01.sql");
  await using _writer = await startProcess(
    ["sh", "-c", "while :; do echo -- >>s-2025-01-02.sql; sleep 0.02; done"],
    { cwd },
  );
  await until("the upload begins", 10_000, () => existsSync(join(cwd, "s-2025-01-02.sql")));
  await assert.rejects(obtain(cwd, "s-*.sql"), failsWith("BACKUP_UNFINISHED", /changed while it was read/));
});

test("the identity is that of the stored files, as sha256sum computes it", async () => {
  const directory = await prepare("gzip <$D >a.gz; cp $D c.sql; touch -d 2025-01-02T03:04:05Z a.gz c.sql");
  const sha256 = (data: Buffer | string) => `sha256:${createHash("sha256").update(data).digest("hex")}`;
  const stored = readFileSync(join(directory, "a.gz"));
  const identity = {
    name: "a.gz",
    time: "2025-01-02T03:04:05.000Z",
    bytes: stored.length,
    checksum: sha256(stored),
  };
  assert.deepEqual((await obtain(directory, "*.gz")).identity, identity);
  const { stdout } = await runCommandOk(
    ["sha256sum", ...["a.gz", "c.sql"].map((name) => join(basename(directory), name))],
    { cwd: root },
  );
  assert.equal((await obtain(directory, ".")).identity.checksum, sha256(stdout));
});

test("a fetch command writes to its output or its directory, and a failure anywhere in it counts", async () => {
  const fetching = (command: string) => obtain(root, "fetch", { fetch: { command, directory: root } });
  assert.equal((await fetching("gzip <shop.sql")).identity.time, null);
  assert.equal(
    (await fetching('echo copying; cp shop.sql "$OUTLAST_FETCH_DIRECTORY"')).identity.name,
    "shop.sql",
  );
  const failing = `{ cat shop.sql; echo ${PASSPHRASE} >&2; exit 9; } | gzip`;
  await assert.rejects(fetching(failing), failsWith("HOST_CANNOT_TEST", /exited with code 9/));
});

test("the names in an archive, or of fetched files, show the backup's age and what it lacks", async () => {
  const directory = await prepare(`for name in s-20241130 c-20241130 s-20241201; do cp $D $name.sql; done
    tar cf b.tar *.sql --remove-files`);
  const fetch = { command: 'tar xf b.tar -C "$OUTLAST_FETCH_DIRECTORY"', directory };
  for (const backup of [await obtain(directory, "b.tar"), await obtain(root, "fetch", { fetch })]) {
    assert.equal(backup.latestMs, Date.parse("2024-12-02T12:00:00Z"));
    assert.equal(backup.intervalMs, 86_400_000);
    assert.deepEqual(backup.omitted, [{ name: "c-20241130.sql", mayBelong: false, wasRegular: true }]);
  }
});

test("the newest dated directory is fetched from an SFTP server", async (t) => {
  const directory = await prepare(`mkdir 2025-01-01 2025-01-02; echo old >2025-01-01/a.sql
    cp $D '2025-01-02/café "a" [1].sql'; gzip <$D | split -b 4000 - 2025-01-02/c.sql.gz.`);
  await using server = await startSftpServer(`127.${NET}.0.1`, t.signal);
  const path = process.env["PATH"];
  process.env["PATH"] = server.path;
  t.after(() => void (process.env["PATH"] = path));
  const { dumps, identity } = await obtain(root, server.address(directory));
  assert.deepEqual(dumps.map(({ name }) => basename(name)).toSorted(), ["c.sql.gz.", 'café "a" [1].sql']);
  assert.ok(Math.abs(Date.parse(identity.time ?? "") - Date.parse(clock.wall())) < 120_000);
  const copy = dumps.find(({ name }) => name.endsWith(".sql"))?.file.path ?? "";
  assert.ok(statSync(copy).mtimeMs <= Date.parse(identity.time ?? ""), "a download keeps the file's time");
  assert.equal((await obtain(root, server.url(`${directory}/*/c.sql.gz.*`))).dumps.length, 1);
  await assert.rejects(
    obtain(root, server.address(`${directory}/*.dump`)),
    failsWith("NO_BACKUP", /no backup matches/),
  );
  await assert.rejects(
    obtain(root, server.address(`${directory}/absent/*`)),
    failsWith("HOST_CANNOT_TEST", /No such file/),
  );
});

test("the newest snapshots of another program's restic repository are read", async () => {
  const repository = join(root, "restic");
  await createQuickRepository(repository, key("passphrase"));
  const restic = `restic -q --no-cache -r ${repository} -p $K/passphrase backup`;
  const directory =
    await prepare(`echo old | ${restic} --stdin --stdin-filename shop.sql --time '2025-01-01 02:00:00'
    for name in shop crm; do ${restic} --stdin --stdin-filename $name.sql --time '2025-01-02 02:00:00' <$D; done
    mkdir dumps; cp $D dumps/s-2024-12-02.sql; echo old >dumps/s-2024-12-01.sql; echo other >notes.pdf
    ${restic} --tag host --time '2024-12-02 02:00:00' "$PWD"`);
  const passwordFile = key("passphrase");
  const names = async (settings: Settings) =>
    (await obtain(root, "restic", { passwordFile, ...settings })).dumps.map(({ name }) => basename(name));
  assert.deepEqual(await names({}), ["crm.sql", "shop.sql"]);
  assert.deepEqual(await names({ workload: "shop" }), ["shop.sql"]);
  assert.deepEqual(await names({ workload: "host", snapshotPath: `${directory}/dumps` }), [
    "s-2024-12-02.sql",
  ]);
  assert.deepEqual(readdirSync(join(repository, "locks")), []);

  await assert.rejects(names({ workload: "absent" }), failsWith("NO_BACKUP", /no snapshot has "absent"/));
  await prepare(
    `${restic} --host staging --stdin --stdin-filename shop.sql --time '2025-01-02 03:00:00' <$D`,
  );
  await assert.rejects(names({}), failsWith("USAGE", /several hosts.*staging/));
  assert.deepEqual(await names({ workload: "staging" }), ["shop.sql"]);
});
