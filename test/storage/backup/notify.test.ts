// `outlast backup now --notify` and `outlast backup run --notify`, on a directory.
import assert from "node:assert/strict";
import { mkdir, mkdtempDisposable, rename, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { outlastCommand, runCommand, startProcess } from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";
import { startWebhookReceiver } from "../../support/webhook-receiver.ts";
import { createQuickRepository } from "./quick-repository.ts";

async function setUp(t: TestContext) {
  const root = await mkdtempDisposable(join(tmpdir(), "outlast-notify-"));
  const receiver = await startWebhookReceiver(root.path);
  t.after(() => Promise.all([receiver[Symbol.asyncDispose](), root.remove()]));
  const [repository, passwordFile, media] = ["repository", "password", "media"].map((name) =>
    join(root.path, name),
  ) as [string, string, string];
  await writeFile(passwordFile, "a password\n", { mode: 0o600 });
  await createQuickRepository(repository, passwordFile);
  await mkdir(media);
  await writeFile(join(media, "invoice"), "1");
  const env = {
    OUTLAST_REPOSITORY: repository,
    OUTLAST_REPOSITORY_PASSWORD_FILE: passwordFile,
    OUTLAST_STATE: join(root.path, "state"),
  };
  const command = (verb: string, ...args: string[]) =>
    outlastCommand(
      "backup",
      verb,
      `file://${media}`,
      "--workload",
      "media",
      "--notify",
      receiver.file,
      ...args,
    );
  return { receiver, media, env, command, workDirectory: join(root.path, "work") };
}

test("a backup that fails is told once, and so is the next that succeeds", async (t) => {
  const { receiver, media, env, command } = await setUp(t);
  const backUp = async () => (await runCommand(command("now"), { env })).code === 0;
  const results = [await backUp()];
  await rename(media, `${media}.away`);
  results.push(await backUp(), await backUp());
  await rename(`${media}.away`, media);
  results.push(await backUp());
  assert.deepEqual(
    [
      results,
      receiver.messages().map(({ began, ended }) => [began.length, ended.length]),
      receiver.heartbeats,
    ],
    [
      [true, false, false, true],
      [
        [1, 0],
        [0, 1],
      ],
      2,
    ],
  );
});

test("a scheduler tells that its backups have become too old", async (t) => {
  const { receiver, media, env, command, workDirectory } = await setUp(t);
  const schedule = [
    "--every",
    "5s",
    "--rpo",
    "20s",
    "--restore-test-every",
    "never",
    "--work-dir",
    workDirectory,
  ];
  await using _scheduler = await startProcess(command("run", ...schedule), { env, stdio: "ignore" });
  await until("a heartbeat arrives", 120_000, () => receiver.heartbeats > 0);
  await rename(media, `${media}.away`);
  await until("the age is told", 180_000, () => receiver.bodies.join().includes("BACKUP_RPO_EXCEEDED"));
  assert.match(receiver.messages().at(-1).title, /^backups of media: /);
});
