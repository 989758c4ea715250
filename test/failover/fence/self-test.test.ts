// The fence's self-test passes on this machine, detects a fence that does not open or does not close, and leaves nothing behind.
import assert from "node:assert/strict";
import { test } from "node:test";
import { testFence } from "../../../src/failover/fence/kernel/self-test.ts";
import { TOOLS_ON_PATH } from "../../../src/platform/linux/network-tools.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { rerunInPrivateNamespaces } from "../../support/rerun-in-namespaces.ts";
import { PLANTED_DEFECTS } from "./planted-defects.ts";

const shell = async (script: string) => (await runCommandOk(["sh", "-c", script])).stdout;
const STATE = "nft list ruleset; ip rule; ip address; cat /proc/sys/net/ipv4/ip_early_demux";

async function verdict(more = {}) {
  const signal = AbortSignal.timeout(60_000);
  const outcome = await testFence({ tools: TOOLS_ON_PATH, clock, siteAddresses: [], signal, ...more });
  return outcome.kind === "done" ? "passed" : `${outcome.failure.code}: ${outcome.failure.what}`;
}

if (await rerunInPrivateNamespaces(import.meta.url, async () => undefined)) {
  await shell("ip link set lo up; ip address add fd77::1/128 dev lo nodad");
  const before = await shell(STATE);

  for (const siteAddresses of [["192.0.2.1"], ["fd77::1"]]) {
    await test(`concurrent tests pass for ${siteAddresses[0]}`, async () => {
      const verdicts = await Promise.all([verdict({ siteAddresses }), verdict({ siteAddresses })]);
      assert.deepEqual(verdicts, ["passed", "passed"]);
    });

    for (const [defect, expected] of Object.entries({
      "the lease gets a byte-swapped mark": /did not pass while it was open \(ECONNREFUSED\)/,
      "a fence that does not end": /data passed after its lease had lapsed/,
      "answers pass without a lease": /data passed after its lease had lapsed/,
      "a confirm needs no ticket": /accepted a renewal that had no ticket/,
    }))
      await test(`the test for ${siteAddresses[0]} detects: ${defect}`, async () => {
        assert.match(await verdict({ siteAddresses, sabotage: PLANTED_DEFECTS[defect]?.sabotage }), expected);
      });
  }

  await test("a test that cannot run is a failure", async () => {
    assert.match(await verdict({ tools: { nft: "false" } }), /^FENCE_TEST_FAILED: .*cannot be tested/);
  });

  await test("no test leaves anything behind", async () => assert.equal(await shell(STATE), before));
}
