// Checks that sites with incompatible etcd versions start nothing, and that every agent reports why. Real agents run on
// loopback addresses. An agent takes the version from its installation record, so a binary that is never started need
// not exist.
import assert from "node:assert/strict";
import { mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { type AgentStatus, agentStatusSchema } from "../../../src/core/api/agent.ts";
import { etcdProvisioningOptions } from "../../../src/platform/runtime/directories.ts";
import type { EngineInstallation } from "../../../src/engines/contracts/engine.ts";
import { etcdEngine } from "../../../src/engines/etcd/engine.ts";
import { ETCD_PORTS } from "../../../src/engines/etcd/ports.ts";
import { sameSeries } from "../../../src/engines/etcd/cluster/versions.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import {
  type ManagedProcess,
  outlastCommand,
  runCommand,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { expectDone } from "../../engines/cluster.ts";
import { NET } from "../../support/loopback.ts";
import { until } from "../../support/until.ts";

const SITES = ["paris", "frankfurt", "london"] as const;
type SiteName = (typeof SITES)[number];
const address = (site: SiteName) => `127.${NET}.65.${SITES.indexOf(site) + 1}`;

describe("incompatible etcd versions", () => {
  const agents = new Map<SiteName, ManagedProcess>();
  let root = "";
  let plan = "";
  let installed: EngineInstallation;

  const startAgent = async (site: SiteName, version = installed.version) => {
    const engine = JSON.stringify({ ...installed, version });
    const args = ["-f", plan, "--site", site, "--data", join(root, site), "--engine", engine];
    agents.set(
      site,
      await startProcess(outlastCommand("agent", ...args), { stdio: ["ignore", "ignore", "inherit"] }),
    );
  };
  const stopAgent = async (site: SiteName): Promise<void> => {
    await agents.get(site)?.stop(10_000);
  };
  const member = async (site: SiteName): Promise<AgentStatus["member"] | null> => {
    const url = `http://${address(site)}:7400/v1/status`;
    const answer = await fetch(url, { signal: AbortSignal.timeout(2_000) }).catch(() => null);
    return answer?.status === 200 ? agentStatusSchema.parse(await answer.json()).member : null;
  };
  const refused = (site: SiteName, because: RegExp) =>
    until(`${site} says ${String(because)}`, 60_000, async () => {
      const seen = await member(site);
      return because.test(seen?.asksPerson ?? "") ? seen : null;
    });
  const runs = (site: SiteName) =>
    until(`${site} runs`, 60_000, async () => {
      const seen = await member(site);
      return seen?.observed.kind === "known" && seen.observed.value.quorum ? seen : null;
    });

  /** etcd's leader sets the cluster version a few seconds after bootstrap, and only while every member responds. */
  const agreed = () =>
    until("the members agree on a version", 60_000, async () => {
      const response = await fetch(`http://${address("london")}:${ETCD_PORTS.client}/version`);
      const { etcdcluster } = (await response.json()) as { readonly etcdcluster: string };
      return sameSeries(installed.version, etcdcluster) ? etcdcluster : null;
    });

  before(async () => {
    root = await mkdtemp(join(tmpdir(), "outlast-versions-"));
    const example = await loadPlan("examples/etcd.yaml");
    const sites = example.sites.map((site) => ({ ...site, address: address(site.name as SiteName) }));
    plan = join(root, "plan.yaml");
    await writeFile(plan, formatPlan({ ...example, sites, certificates: "none" }));
    const engine = etcdEngine({ ...etcdProvisioningOptions(), progress: () => {} });
    installed = expectDone(await engine.provision(null, AbortSignal.timeout(280_000)));
  });
  after(async () => {
    await Promise.all(SITES.map(stopAgent));
    await removeTree(root);
  });

  test("no cluster is bootstrapped, and the sites and versions are reported", async () => {
    await Promise.all([startAgent("paris", "3.4.23"), startAgent("frankfurt"), startAgent("london")]);
    const apart =
      /^frankfurt runs 3\.6\.\d+, london runs 3\.6\.\d+, paris runs 3\.4\.23: etcd members can be/;
    const [paris, london] = await Promise.all([refused("paris", apart), refused("london", apart)]);
    assert.deepEqual([paris.state, paris.data, london.data], ["waiting", "empty", "empty"]);
    const status = await runCommand(outlastCommand("status", "-f", plan), { timeoutMs: 20_000 });
    assert.match(status.stdout, /^ {2}next: frankfurt runs 3\..*; use the same version at all sites/m);
  });

  test("with the same version the cluster is bootstrapped at once", async () => {
    await stopAgent("paris");
    await startAgent("paris");
    for (const site of SITES) assert.equal((await runs(site)).asksPerson, null);
  });

  test("a site whose etcd was downgraded does not start, alone or with the others", async () => {
    await agreed();
    await stopAgent("paris");
    await startAgent("paris", "3.5.35");
    const beside = await refused("paris", /^paris has etcd 3\.5\.35, but the cluster version is 3\.6 /);
    assert.equal(beside.data, "present");
    await Promise.all(SITES.map(stopAgent));
    await startAgent("paris", "3.5.35");
    await refused(
      "paris",
      /^paris has etcd 3\.5\.35, but its data was last written by the newer version 3\.6\.\d+; reinstall etcd 3\.6 at paris/,
    );
  });
});
