// Runs three sites in network namespaces, each with an etcd member and `outlast balancer`, and partitions one site from
// the others while a client still reaches all three. The members' client ports are the front-ends.
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { writeFile } from "node:fs/promises";
import { test } from "node:test";
import { orThrow } from "../../../../../src/core/outcome.ts";
import { provisionEtcd } from "../../../../../src/engines/etcd/provision/provision.ts";
import { defaultCacheDirectory } from "../../../../../src/platform/runtime/directories.ts";
import { outlastCommand, runCommand, startProcess } from "../../../../../src/platform/runtime/process.ts";
import { progress } from "../../../../support/provisioning.ts";
import { rerunInPrivateNamespaces } from "../../../../support/rerun-in-namespaces.ts";
import {
  buildRigNetwork,
  RIG_SITES,
  type RigSiteName,
  rigAddressOf,
  setRigPartition,
} from "../../../../support/rig/sites.ts";
import { eventually } from "../../../../support/until.ts";

const WITHIN_MS = 90_000;
const PLAN_FILE = "/run/plan.json";
const PLAN = {
  apiVersion: "outlast.dev/v1alpha1",
  kind: "RecoveryPlan",
  metadata: { name: "shop" },
  spec: {
    sites: RIG_SITES.map((name) => ({ name, region: "eu", address: rigAddressOf(name) })),
    balancer: {
      hostname: "www.shop.test",
      port: 2379,
      policy: { primarySecondary: RIG_SITES },
      health: {
        tcp: {},
        commit: {
          singlePrimary: false,
          urls: Object.fromEntries(RIG_SITES.map((site) => [site, `etcd://${rigAddressOf(site)}`])),
        },
        interval: "1s",
        timeout: "1s",
        fall: 2,
        rise: 2,
      },
    },
  },
};

const provision = async () =>
  orThrow(
    await provisionEtcd(null, AbortSignal.timeout(600_000), {
      cacheDirectory: defaultCacheDirectory(),
      progress,
    }),
  );

function etcdCommand(program: string, site: RigSiteName): string[] {
  const url = (port: number, of = site) => `http://${rigAddressOf(of)}:${port}`;
  return [
    program,
    `--name=${site}`,
    `--data-dir=/run/etcd-${site}`,
    `--listen-client-urls=${url(2379)}`,
    `--advertise-client-urls=${url(2379)}`,
    `--listen-peer-urls=${url(2380)}`,
    `--initial-advertise-peer-urls=${url(2380)}`,
    `--initial-cluster=${RIG_SITES.map((each) => `${each}=${url(2380, each)}`).join(",")}`,
  ];
}

async function answerOf(site: RigSiteName): Promise<string | undefined> {
  const resolver = new Resolver({ timeout: 1_000, tries: 1 });
  resolver.setServers([rigAddressOf(site)]);
  return await resolver.resolve4("www.shop.test").then(
    (addresses) => RIG_SITES.filter((each) => addresses.includes(rigAddressOf(each))).join(),
    (cause: NodeJS.ErrnoException) => cause.code,
  );
}

/** Waits for the answers of the DNS servers of paris, frankfurt and london. */
const answered = (...wanted: string[]) =>
  eventually(`the answers ${wanted.join()}`, WITHIN_MS, async () => {
    assert.deepEqual(await Promise.all(RIG_SITES.map(answerOf)), wanted);
    return true;
  });

const statusWith = (exitCode: number, text: RegExp) =>
  eventually(`the status ${text}`, WITHIN_MS, async () => {
    const { code, stdout } = await runCommand(outlastCommand("status", "-f", PLAN_FILE));
    assert.match(stdout, text);
    return code === exitCode;
  });

if (await rerunInPrivateNamespaces(import.meta.url, provision))
  test("clients leave a partitioned site, whose DNS server answers SERVFAIL, and return after the heal", async () => {
    const etcd = (await provision()).programs["etcd"] ?? "etcd";
    await buildRigNetwork();
    await writeFile(PLAN_FILE, JSON.stringify(PLAN));
    await using processes = new AsyncDisposableStack();
    for (const site of RIG_SITES)
      for (const argv of [
        etcdCommand(etcd, site),
        outlastCommand("balancer", "-f", PLAN_FILE, "--site", site),
      ]) {
        const child = await startProcess(["ip", "netns", "exec", site, ...argv], { stdio: "ignore" });
        processes.defer(() => child.stop(0));
      }
    await answered("paris", "paris", "paris");
    await statusWith(0, /shop: healthy/);

    await setRigPartition(["paris"], ["frankfurt", "london"], true);
    await answered("ESERVFAIL", "frankfurt", "frankfurt");
    await statusWith(1, /problem paris: .*\(seen from paris\) \(COMMIT_CHECK_NOT_ACKNOWLEDGED\)/);

    await setRigPartition(["frankfurt"], ["london"], true);
    await answered("ESERVFAIL", "ESERVFAIL", "ESERVFAIL");

    await setRigPartition(["frankfurt"], ["london"], false);
    await setRigPartition(["paris"], ["frankfurt", "london"], false);
    await answered("paris", "paris", "paris");
    await statusWith(0, /shop: healthy/);
  });
