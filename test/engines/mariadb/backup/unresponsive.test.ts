// Tests that the archiver gives up on a MariaDB server that stops answering but closes no connection.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RESPONSE_TIMEOUT_MS } from "../../../../src/engines/mariadb/backup/bounded-query.ts";
import { mariadbBackupDriver as driver } from "../../../../src/engines/mariadb/backup/driver.ts";
import { until } from "../../../support/until.ts";
import type { MysqlServer } from "../../targets/servers/mysql-server.ts";
import { providePlugins } from "./model/plugins.ts";
import { failsWith } from "./model/rig.ts";
import { leaveSpool, order, restoredOrders, rig, startNextArchiver, startServer } from "./spool-rig.ts";

async function freeze(server: MysqlServer): Promise<Disposable> {
  const [row] = await server.sql("SELECT @@pid_file AS path");
  const pid = Number(await readFile(String(row?.["path"]), "utf8"));
  process.kill(pid, "SIGSTOP");
  return { [Symbol.dispose]: () => void process.kill(pid, "SIGCONT") };
}

/** Forwards connections to the server, but holds each query that contains `text` until `released`, by default forever. */
async function startHoldingProxy(server: MysqlServer, text: string, released = () => new Promise(() => {})) {
  const sockets: Socket[] = [];
  const proxy = createServer((client) => {
    const upstream = connect(server.port, server.host);
    sockets.push(client, upstream);
    for (const socket of [client, upstream]) socket.on("error", () => socket.destroy());
    client.on("data", (chunk) => {
      if (chunk.includes(text)) void released().then(() => upstream.write(chunk));
      else upstream.write(chunk);
    });
    upstream.pipe(client);
  }).listen(0, server.host);
  await once(proxy, "listening");
  return {
    ...server,
    port: (proxy.address() as AddressInfo).port,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy();
      await proxy[Symbol.asyncDispose]();
    },
  };
}

/** An archiver without a timeout of its own ends with this signal, and then archives nothing. */
const patience = () => AbortSignal.timeout(60_000);

// Each test waits for a timeout, so they run at once.
describe("an unresponsive server", { concurrency: true }, () => {
  test("that is frozen before the login does not keep a leftover spool from being archived", async () => {
    await using server = await startServer([], 3311);
    const { task } = await leaveSpool(server, "frozen", () => server.sql(order(2)));
    using _frozen = await freeze(server);
    await assert.rejects(driver.startArchiver({ ...task, signal: patience() }), failsWith("NO_CONNECTION"));
    assert.deepEqual(await restoredOrders("frozen"), [1, 2]);
  });

  for (const [index, text] of ["VERSION()", "GET_LOCK"].entries())
    test(`that never answers ${text} does not keep a leftover spool from being archived`, async () => {
      await using server = await startServer([], 3312 + index);
      const workload = `blocked-${index}`;
      const { task } = await leaveSpool(server, workload, () => server.sql(order(2)));
      await using proxy = await startHoldingProxy(server, text);
      await assert.rejects(
        driver.startArchiver({ ...task, ...rig.task(proxy, workload), signal: patience() }),
        failsWith("DEADLINE", new RegExp(`within 30 s: SELECT ${text.replace("()", "")}`)),
      );
      assert.deepEqual(await restoredOrders(workload), [1, 2]);
    });

  test("is not mistaken for one whose table scan takes longer than the timeout", async () => {
    await using server = await startServer([`plugin-dir=${await providePlugins(patience())}`], 3315);
    await server.sql("INSTALL SONAME 'ha_archive'");
    let scanMs = 0;
    await using proxy = await startHoldingProxy(server, "CREATE_OPTIONS", () => sleep(scanMs));
    await using archiver = await startNextArchiver({
      ...rig.task(proxy, "slow-scan"),
      directory: await rig.newDirectory(),
    });
    scanMs = RESPONSE_TIMEOUT_MS + 2_000;
    await archiver.archiveBatch();
    scanMs = 0;
    assert.equal(archiver.streamEnded().aborted, false);
  });

  test("ends the stream of a running archiver, whose next batch reports the timeout", async () => {
    await using server = await startServer([], 3314);
    const task = { ...rig.task(server, "running"), directory: await rig.newDirectory() };
    await using archiver = await startNextArchiver(task);
    await archiver.archiveBatch();
    using _frozen = await freeze(server);
    await until("the stream has ended", 60_000, () => archiver.streamEnded().aborted);
    await assert.rejects(archiver.archiveBatch(), failsWith("DEADLINE"));
  });
});
