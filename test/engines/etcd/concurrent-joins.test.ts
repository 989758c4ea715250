// After a forced recovery, the lost sites return together and join a store that has few voters. Uses real members.
import assert from "node:assert/strict";
import { test } from "node:test";
import { leaderCall, listEtcdMembers } from "../../../src/engines/etcd/cluster/membership.ts";
import { etcdEngine } from "../../../src/engines/etcd/engine.ts";
import { ETCD_PORTS } from "../../../src/engines/etcd/ports.ts";
import { startEtcdClient } from "../../../src/platform/protocols/etcd/client.ts";
import { etcdProvisioningOptions } from "../../../src/platform/runtime/directories.ts";
import { NET } from "../../support/loopback.ts";
import { expectDone, startTestCluster } from "../cluster.ts";

const soon = (ms = 30_000) => AbortSignal.timeout(ms);

test("three sites that join two voters at once get no vote before they run", async () => {
  const sites = [1, 2, 3, 4, 5].map((last) => ({ name: `site${last}`, address: `127.${NET}.47.${last}` }));
  const running = sites.slice(0, 2);
  const engine = etcdEngine({ ...etcdProvisioningOptions(), progress: () => {}, siteCount: sites.length });
  await using cluster = await startTestCluster(
    engine,
    expectDone(await engine.provision(null, soon(280_000))),
    running.map(({ address }) => address),
  );
  const [voter] = cluster.members;
  assert.ok(voter !== undefined);
  await cluster.until("a quorum", 30_000, async () =>
    (await cluster.observe()).every((each) => each.kind === "known" && each.value.quorum) ? true : null,
  );
  const isSettled = await engine.leadership?.admitLearner({ ...voter.spec, members: sites }, soon());

  await Promise.all(
    sites
      .slice(2)
      .map(
        async (site) => await engine.membership?.replace({ ...site, members: [...running, site] }, soon()),
      ),
  );

  await using etcd = startEtcdClient(voter.spec.address, ETCD_PORTS.client);
  const { members } = expectDone(await listEtcdMembers(etcd, leaderCall(soon(), 10_000)));
  assert.deepEqual(
    members.filter(({ name }) => name === "").map(({ isLearner }) => isLearner),
    [true],
  );
  assert.equal(isSettled, false, "two voters of five expect a learner");
  expectDone(await voter.client.write("key", "value", soon()));
});
