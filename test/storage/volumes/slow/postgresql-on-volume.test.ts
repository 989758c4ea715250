// Protects an arbitrary application with a replicated volume, as a user would. The application is a PostgreSQL that is
// unaware of the second site. The first site is killed under writes, and the second site's disk must have every
// acknowledged row.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import pg from "pg";
import { defaultCacheDirectory } from "../../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../../src/core/outcome.ts";
import { provisionPostgresql } from "../../../../src/engines/postgresql/provision/provision.ts";
import { loopDeviceProblem } from "../../../../src/platform/linux/loop-devices.ts";
import { asUnprivilegedUser } from "../../../../src/platform/linux/unprivileged-user.ts";
import { provideSystemTools } from "../../../../src/platform/provisioning/system-tools.ts";
import {
  outlastCommand,
  runCommand,
  runCommandOk,
  startProcess,
} from "../../../../src/platform/runtime/process.ts";
import { formatBtrfsImage } from "../../../../src/storage/volumes/asynchronous/format-image.ts";
import { until } from "../../../support/until.ts";
import { freePort } from "../free-port.ts";
import { callVolume } from "../../../../src/storage/volumes/control-socket.ts";

const WITHIN_MS = 60_000;
const skip = (await loopDeviceProblem())?.message ?? false;

/** Starts one site: its side of the volume and, once that is the primary, a PostgreSQL on it. */
async function site(undo: AsyncDisposableStack, root: string, name: string, listen: number, other: number) {
  const directory = join(root, name);
  const at = join(root, `${name}-disk`);
  const options = `volume serve --folder ${directory} --name data --size 512MiB`.split(" ");
  const addressArgs = ["--listen", `127.0.0.1:${listen}`, "--peer", `127.0.0.1:${other}`];
  const volume = await startProcess(outlastCommand(...options, ...addressArgs), {
    stdio: ["ignore", "ignore", "inherit"],
  });
  undo.defer(() => volume.stop());
  await until(`${name} holds its side`, 60_000, () =>
    callVolume(directory, "standing", {}).then(
      () => true,
      () => false,
    ),
  );
  const { programs } = orThrow(
    await provisionPostgresql("15", AbortSignal.timeout(WITHIN_MS), {
      cacheDirectory: defaultCacheDirectory(),
      progress: () => undefined,
    }),
  );
  const attach = async (...more: string[]) => {
    const attached = await startProcess(
      outlastCommand("volume", "attach", "--folder", directory, "--at", at, ...more),
      { stdio: ["ignore", "ignore", "inherit"] },
    );
    undo.defer(() => attached.stop(20_000, "SIGINT"));
    await until(
      `${name} shows the disk`,
      60_000,
      async () => (await runCommand(["mountpoint", "-q", at])).code === 0,
    );
    return attached;
  };
  const data = join(at, "pg");
  return {
    directory,
    volume,
    attach,
    found: () =>
      runCommandOk(
        asUnprivilegedUser([programs["initdb"] ?? "", "-D", data, "-U", "outlast", "--auth=trust"]),
        {
          timeoutMs: WITHIN_MS,
        },
      ),
    async startPostgresql() {
      const port = await freePort();
      const argv = [programs["postgres"] ?? "", "-D", data, "-p", String(port), "-h", "127.0.0.1", "-k", ""];
      const server = await startProcess(asUnprivilegedUser(argv), { stdio: ["ignore", "ignore", "ignore"] });
      undo.defer(() => server.stop(5_000, "SIGINT"));
      const connect = async () => {
        const client = new pg.Client({ host: "127.0.0.1", port, user: "outlast", database: "postgres" });
        client.on("error", () => undefined);
        await client.connect();
        return client;
      };
      await until(`PostgreSQL serves in ${name}`, 60_000, () =>
        connect().then(
          (client) => client.end().then(() => true),
          () => false,
        ),
      );
      return { server, connect };
    },
  };
}

test("PostgreSQL resumes at the other site after its site is killed, with every acknowledged row", {
  skip,
}, async (t) => {
  const root = mkdtempSync("/var/tmp/outlast-volume-test-");
  await using undo = new AsyncDisposableStack();
  undo.defer(() => rmSync(root, { recursive: true, force: true }));
  const ports = [await freePort(), await freePort()] as const;
  const paris = await site(undo, root, "paris", ports[0], ports[1]);
  const rome = await site(undo, root, "rome", ports[1], ports[0]);
  orThrow(await callVolume(paris.directory, "lead", { epoch: 1, isNew: true }));
  const disk = await paris.attach("--format");
  await paris.found();
  const first = await paris.startPostgresql();
  const writer = await first.connect();
  await writer.query("create table kept (number int primary key)");
  let acknowledged = 0;
  const writing = (async () => {
    for (let number = 1; ; number++) {
      await writer.query("insert into kept values ($1)", [number]);
      acknowledged = number;
    }
  })().catch(() => undefined);
  await until("some rows are written", 60_000, async () => acknowledged > 100);
  for (const child of [paris.volume, disk, first.server]) child.process.kill("SIGKILL");
  await writing;
  // Remove the mounts and devices that a power loss would remove.
  const device = (
    await runCommand(["findmnt", "--noheadings", "--output", "SOURCE", join(root, "paris-disk")])
  ).stdout;
  for (const mounted of ["paris-disk", "paris/shown"])
    await runCommand(["umount", "--lazy", join(root, mounted)]);
  await runCommand(["losetup", "--detach", device.trim()]);
  const lost = acknowledged;

  orThrow(await callVolume(rome.directory, "lead", { epoch: 2, isNew: false }));
  orThrow(await callVolume(rome.directory, "goAlone", {}));
  await rome.attach();
  const second = await rome.startPostgresql();
  const reader = await second.connect();
  const { rows } = await reader.query<{ count: number }>(
    "select count(*)::int from kept where number <= $1",
    [lost],
  );
  await reader.end();
  assert.equal(rows[0]?.count, lost);
  t.diagnostic(`${lost} rows acknowledged`);
});

test("the other site has a directory as of the last complete snapshot", { skip }, async () => {
  const root = mkdtempSync("/var/tmp/outlast-volume-test-");
  await using undo = new AsyncDisposableStack();
  undo.defer(() => rmSync(root, { recursive: true, force: true }));
  const tools = orThrow(
    await provideSystemTools(
      ["btrfs", "mkfs.btrfs"],
      defaultCacheDirectory(),
      AbortSignal.timeout(WITHIN_MS),
    ),
  );
  for (const name of ["paris", "rome"]) {
    await runCommandOk(["truncate", "--size=300M", join(root, `${name}.img`)]);
    await formatBtrfsImage(
      tools.paths["mkfs.btrfs"] ?? "",
      join(root, `${name}.img`),
      AbortSignal.timeout(WITHIN_MS),
    );
    await runCommandOk(["mkdir", join(root, name)]);
    await runCommandOk(["mount", "-o", "loop", join(root, `${name}.img`), join(root, name)]);
    undo.defer(async () => void (await runCommand(["umount", join(root, name)])));
  }
  const shop = join(root, "paris/shop");
  await runCommandOk([tools.paths["btrfs"] ?? "", "subvolume", "create", shop]);
  const ship = () =>
    runCommandOk(outlastCommand("volume", "ship", "--from", shop, "--to", join(root, "rome"), "--once"));
  writeFileSync(join(shop, "orders"), "1\n2\n");
  await ship();
  writeFileSync(join(shop, "orders"), "1\n2\n3\n");
  await ship();
  writeFileSync(join(shop, "orders"), "lost");
  const opened = join(root, "rome/shop");
  const { stdout } = await runCommandOk(
    outlastCommand("volume", "open", "--in", join(root, "rome"), "--as", opened),
  );
  assert.equal(readFileSync(join(opened, "orders"), "utf8"), "1\n2\n3\n");
  assert.match(stdout, /clone of snapshot \d{4}-/);
  const again = await runCommand(
    outlastCommand("volume", "open", "--in", join(root, "rome"), "--as", opened),
  );
  assert.equal(again.code, 4);
});
