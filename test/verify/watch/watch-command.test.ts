// `outlast watch` and `outlast measure` on a real PostgreSQL, as their records reach the overview and the audit report.
import assert from "node:assert/strict";
import { mkdir, mkdtempDisposable, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { outlastCommand, runCommand, startProcess } from "../../../src/platform/runtime/process.ts";
import { startPostgresqlServer } from "../../engines/targets/servers/postgresql-server.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";
import { startWebhookReceiver } from "../../support/webhook-receiver.ts";

test("an outage with lost writes is told, reported and shown, also by a watcher that was killed in it", async () => {
  await using root = await mkdtempDisposable(join(tmpdir(), "outlast-watch-"));
  await using receiver = await startWebhookReceiver(root.path);
  await using server = await startPostgresqlServer(`127.${NET}.171.1`);
  const [records, url] = [join(root.path, "records"), server.url(server.host, server.port)];
  await mkdir(records);
  const env = { OUTLAST_STATE: join(root.path, "state"), OUTLAST_CACHE: join(root.path, "cache") };
  const named = ["--name", "shop", "--records", records];
  const outlast = (...args: string[]) =>
    runCommand(outlastCommand(...args), { env, cwd: root.path, timeoutMs: 120_000 });
  const watch = () =>
    startProcess(
      outlastCommand(
        "watch",
        url,
        ...named,
        "--objective",
        "rto 1m, rpo 0",
        "--deadline",
        "5000",
        "--notify",
        receiver.file,
      ),
      { env, stdio: ["ignore", "ignore", "inherit"] },
    );
  const state = async () =>
    JSON.parse(
      await readFile(join(env.OUTLAST_STATE, "watches", "shop", "state.json"), "utf8").catch(() => "{}"),
    );
  const before = await server.contents();

  const mistyped = await outlast("watch", url, "--name", "shop", "--records", `${records}x`);
  assert.deepEqual([mistyped.code, await server.contents()], [3, before]);
  await using first = await watch();
  await until("writes are acknowledged", 60_000, async () => (await state()).days?.[0]?.availableMs > 4_000);
  assert.equal((await outlast("watch", url, ...named)).code, 4);
  await server.sql("ALTER ROLE app NOLOGIN");
  await until("the outage is stored", 30_000, async () => (await state()).outage !== null);
  first.process.kill("SIGKILL");
  await first.exited;
  const journal = `outlast_measure_${(await state()).runs[0].name}.journal`;
  await server.sql(
    `DELETE FROM ${journal} WHERE id IN (SELECT id FROM ${journal} ORDER BY id DESC LIMIT 3); ALTER ROLE app LOGIN`,
    "shop",
  );
  {
    await using _second = await watch();
    const message = await until("the incident is told", 60_000, () => receiver.messages()[0] ?? null);
    assert.match(message.events[0].cost, /3 test writes lost, which misses the RPO objective/);
  }

  const measured = await outlast(
    "measure",
    url,
    ...named,
    "--fault",
    "true",
    "--before",
    "1",
    "--hold",
    "8",
    "--deadline",
    "5000",
  );
  assert.equal(measured.code, 0, measured.stdout + measured.stderr);
  await outlast(
    "measure",
    url,
    "--name",
    "idle",
    "--records",
    records,
    "--duration",
    "2",
    "--objective",
    "rto 30s, rpo 0",
  );
  const { items } = JSON.parse((await outlast("status", "--records", records, "-o", "json")).stdout).status;
  const { state: idleState, rto, rpo } = items.find(({ name }: { name: string }) => name === "idle");
  assert.deepEqual([idleState, rto.ms, rpo.objectiveMs], ["unknown", null, 0]);
  await rm(join(records, "idle"), { recursive: true });
  assert.equal((await outlast("watch", "clean", url, ...named)).code, 0);
  assert.deepEqual(await server.contents(), before);
  const today = new Date().toISOString().slice(0, 10);
  const report = JSON.parse(
    (await outlast("report", "--records", records, "--from", "2026-01-01", "--to", today, "-o", "json"))
      .stdout,
  );
  assert.deepEqual(
    [report.incidents.length, report.watches.length, report.summary.runs.user.measured],
    [1, 1, 1],
  );
  assert.equal(report.watches[0].objectives.length, 2);
  assert.doesNotMatch(JSON.stringify(report) + receiver.bodies.join(), /horse/);
  const [row] = JSON.parse((await outlast("status", "--records", records, "-o", "json")).stdout).status.items;
  assert.deepEqual(
    [row.state, row.incidents, row.problems.map(({ code }: { code: string }) => code)],
    ["warning", 1, ["OBJECTIVE_MISSED"]],
  );
  assert.equal(receiver.bodies.length, 1);
});
