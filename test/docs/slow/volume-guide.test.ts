// Runs the commands of the volume guide on one machine, with a directory for each site. Only host names, paths and sizes are substituted.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { defaultCacheDirectory } from "../../../src/platform/runtime/directories.ts";
import { orThrow } from "../../../src/core/outcome.ts";
import { loopDeviceProblem } from "../../../src/platform/linux/loop-devices.ts";
import { provideSystemTools } from "../../../src/platform/provisioning/system-tools.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";
import { openShell, type Page, readPage, type Shell } from "../page-runner.ts";
import { freePort } from "../../storage/volumes/free-port.ts";

const skip = (await loopDeviceProblem())?.message ?? false;

const REPAIR_HEADING = "Repair the file system";

async function nbdfusePath(): Promise<string> {
  const tools = await provideSystemTools(["nbdfuse"], defaultCacheDirectory(), AbortSignal.timeout(120_000));
  return orThrow(tools).paths["nbdfuse"] ?? "nbdfuse";
}

async function failOverSynchronousVolume(page: Page, root: string): Promise<void> {
  const heading = "Synchronous volume";
  const secret = join(root, "secret");
  await writeFile(secret, (await runCommandOk(["openssl", "rand", "-base64", "30"])).stdout, { mode: 0o600 });
  const shellAt = (site: string, listen: number, peer: number): Shell =>
    openShell(root, {
      "/srv/volume": join(root, `${site}-volume`),
      "/mnt/shop": join(root, `${site}-mount`),
      "/etc/outlast/volume.secret": secret,
      "10.0.0.1:7410": `127.0.0.1:${listen}`,
      "10.0.1.1:7410": `127.0.0.1:${peer}`,
      "100GiB": "128MiB",
    });
  const ports = [await freePort(), await freePort()] as const;
  await using rome = shellAt("rome", ports[1], ports[0]);
  const serve = page.next(heading);
  await rome.type(serve);
  {
    await using paris = shellAt("paris", ports[0], ports[1]);
    await paris.type(serve);
    for (const site of ["paris", "rome"])
      await until(`${site} to serve`, 60_000, () => existsSync(join(root, `${site}-volume/control.sock`)));
    const { services } = await paris.type(page.next(heading));
    await services[0]?.logs(/ is mounted at /);
    assert.match((await paris.type(["outlast volume status --folder /srv/volume"])).output, /^shop +primary/);
    await writeFile(join(root, "paris-mount/orders"), "1\n2\n", { flush: true });
  }
  const { services } = await rome.type(page.next(heading));
  await services[0]?.logs(/ is mounted at /);
  assert.equal(await readFile(join(root, "rome-mount/orders"), "utf8"), "1\n2\n");

  await services[0]?.child.stop(20_000);
  // One script, because nbdfuse runs in the background. Without a terminal, e2fsck needs -y.
  const { output } = await rome.type([["set -e", ...page.next(REPAIR_HEADING)].join("\n")], {
    "/mnt/check": join(root, "check"),
    "nbdfuse ": `${await nbdfusePath()} `,
    "e2fsck -f": "e2fsck -fy",
  });
  assert.match(output, /Pass 5/);
}

async function shipSnapshots(page: Page, root: string): Promise<void> {
  const heading = "btrfs and ZFS snapshots";
  const { paths } = orThrow(
    await provideSystemTools(["btrfs", "mkfs.btrfs"], defaultCacheDirectory(), AbortSignal.timeout(120_000)),
  );
  await using cleanUp = new AsyncDisposableStack();
  for (const site of ["paris", "rome"]) {
    const [image, mountPoint] = [join(root, `${site}.img`), join(root, site)];
    await runCommandOk(["truncate", "--size=300M", image]);
    await runCommandOk([paths["mkfs.btrfs"] ?? "mkfs.btrfs", "-q", image]);
    await mkdir(mountPoint);
    await runCommandOk(["mount", "-o", "loop", image, mountPoint]);
    cleanUp.defer(async () => void (await runCommandOk(["umount", mountPoint])));
  }
  await runCommandOk([paths["btrfs"] ?? "btrfs", "subvolume", "create", join(root, "paris/shop")]);
  await mkdir(join(root, "rome/snapshots"));
  await writeFile(join(root, "paris/shop/orders"), "1\n2\n");
  {
    await using paris = openShell(root, {
      "/srv/": `${root}/paris/`,
      "root@rome.example.com:/srv/": `${root}/rome/`,
    });
    const { services } = await paris.type(page.next(heading));
    await services[0]?.logs(/ MB in /);
  }
  await using rome = openShell(root, { "/srv/": `${root}/rome/` });
  const { results } = await rome.type(page.next(heading));
  assert.match(results[0]?.stdout ?? "", /\d{4}-\d\d-\d\dT/);
  assert.equal(await readFile(join(root, "rome/shop/orders"), "utf8"), "1\n2\n");
}

test("every block of the volume guide works, or names the test that covers it", { skip }, async () => {
  const root = await mkdtemp("/var/tmp/outlast-manual-");
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => removeTree(root));
  const page = readPage("docs/how-to/volumes.md");
  page.coveredBy(
    "Replicate synchronously",
    "test/strategies/volume-replication/slow/drill.test.ts",
    'runLoseSiteDrill("volume"',
  );
  page.coveredBy(
    "Protect any application",
    "test/strategies/volume-replication/slow/any-application.test.ts",
    'runLoseSiteDrill("any-program"',
  );
  await failOverSynchronousVolume(page, root);
  page.coveredBy(REPAIR_HEADING, "test/storage/volumes/host.test.ts", "until the documented repair");
  await shipSnapshots(page, root);
  // A contract test: it needs no kernel with DRBD.
  page.coveredBy("DRBD 9", "test/storage/volumes/drbd.test.ts", "drbdadm accepts the configuration");
  assert.deepEqual(page.remaining(), []);
});
