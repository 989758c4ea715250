// `outlast volume ship --zfs` on a real ZFS, from the command line.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { isRealRoot } from "../../../../src/platform/linux/real-root.ts";
import { outlastCommand } from "../../../../src/platform/runtime/process.ts";
import { startZfs } from "../zfs-fuse.ts";

describe("ZFS snapshots", { skip: !isRealRoot() && "only root mounts" }, () => {
  let zfs: Awaited<ReturnType<typeof startZfs>>;
  before(async () => {
    zfs = await startZfs(AbortSignal.timeout(300_000));
  });
  after(() => zfs?.end());

  const well = async (running: ReturnType<typeof zfs.run>) => {
    const { code, stdout, stderr } = await running;
    assert.equal(code, 0, stderr);
    return stdout.trim();
  };
  const refused = async (running: ReturnType<typeof zfs.run>, why: RegExp, exit = 4) => {
    const { code, stderr } = await running;
    assert.match(stderr, why);
    assert.equal(code, exit);
  };
  const sh = (script: string) => well(zfs.run(["sh", "-ec", script]));
  const volume = (commandLine: string) =>
    zfs.run(outlastCommand("volume", ...commandLine.split(" "), "--zfs"));
  const ship = (name: string) => volume(`ship --from paris/${name} --to rome/${name} --keep 2 --once`);
  const snapshots = async (name: string) => (await well(volume(`snapshots --in rome/${name}`))).split("\n");
  const write = (name: string, text: string) =>
    sh(`for f in /run/paris/${name}/n /run/paris/${name}/log/n; do echo ${text} >$f; sync $f; done`);

  test("a dataset and its children are sent incrementally as of one snapshot, and foreign snapshots are kept", async () => {
    await sh(
      "zfs create -p paris/shop/log; head -c 5000000 /dev/urandom >/run/paris/shop/big; zfs snapshot paris/shop@mine",
    );
    assert.match(await well(ship("shop")), /replicated, 5\.\d MB/);
    for (const text of ["1", "2"]) {
      await write("shop", text);
      assert.match(await well(ship("shop")), /replicated, 0\.\d MB/);
    }
    await write("shop", "lost");
    const retained = await snapshots("shop");
    assert.equal(retained.length, 2);
    await well(volume("open --in rome/shop --as rome/new"));
    await well(volume(`open --in rome/shop --as rome/old --target-time ${retained[0]}`));
    await well(ship("shop")); // the old site is back, and its oldest snapshot is due for pruning
    assert.equal(
      await sh("cd /run/rome; touch new/log/more; cat new/n new/log/n old/n old/log/n | xargs"),
      "2 2 1 1",
    );
    assert.equal(await sh("zfs list -H -t snapshot -o name | grep -c '^paris/shop@'"), "3");
    await sh("zfs list -t snapshot paris/shop@mine");
    await refused(volume("open --in rome/shop --as rome/new"), /NOT_EMPTY/);
  });

  test("a modified replica is not overwritten, and a partial transfer is not a snapshot", async () => {
    await sh("zfs create -p paris/both/log");
    await well(ship("both"));
    await sh(
      "zfs set readonly=off rome/both/log; zfs set mountpoint=/run/theirs rome/both/log; mountpoint -q /run/theirs || zfs mount rome/both/log; echo theirs >/run/theirs/n; zfs unmount rome/both/log",
    );
    await write("both", "ours");
    await refused(ship("both"), /BOTH_CHANGED/);
    assert.equal((await snapshots("both")).length, 1);
    assert.equal(await sh("zfs mount rome/both/log; cat /run/theirs/n"), "theirs");
  });

  test("a run waits for another that is sending the same dataset", async () => {
    await sh("zfs create -p paris/twice/log");
    await well(ship("twice"));
    await write("twice", "1");
    // The first run stops before it sends the child, until the second has either finished or begun to wait.
    const script = `
      mkdir /run/slow
      cat >/run/slow/zfs <<END
#!/bin/sh
case "\\$*" in send*/log@*) touch /run/slow/sending; until [ -s /run/slow/second ]; do sleep 0.1; done;; esac
exec $(command -v zfs) "\\$@"
END
      chmod +x /run/slow/zfs
      PATH=/run/slow:$PATH "$@" & first=$!
      until [ -e /run/slow/sending ]; do kill -0 $first; sleep 0.1; done
      "$@" >/run/slow/second 2>&1 || { cat /run/slow/second >&2; exit 1; }
      wait $first`;
    const args = "ship --zfs --from paris/twice --to rome/twice --once".split(" ");
    await well(zfs.run(["sh", "-ec", script, "sh", ...outlastCommand("volume", ...args)]));
    assert.equal((await snapshots("twice")).length, 3);
    await well(ship("twice"));
  });

  test("another pool's dataset that is mounted inside is refused by name", async () => {
    await sh("zfs create paris/host; zfs create -o mountpoint=/run/paris/host/guest rome/guest");
    await refused(ship("host"), /NESTED_MOUNT.*host\/guest/);
  });

  test("a missing snapshot, a foreign dataset and invalid names are refused", async () => {
    await sh("zfs create paris/gone; zfs create paris/taken; zfs create rome/taken");
    await well(ship("gone"));
    await sh("zfs destroy $(zfs list -H -r -t snapshot -o name paris/gone)");
    await refused(ship("gone"), /NO_COMMON_MOMENT/);
    await refused(ship("taken"), /NOT_EMPTY/);
    await refused(ship("none"), /NO_DATASET/);
    await refused(volume("ship --from paris --to paris/copy --once"), /INTO_ITSELF/);
    await refused(ship("a@b"), /POOL\/DATASET/, 2);
  });
});
