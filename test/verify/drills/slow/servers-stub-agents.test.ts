// Runs `outlast drill run isolate-site --on servers` from the clients' network against three sites with real packet
// filters and stub agents. test/verify/drills/slow/servers-failover.test.ts covers real databases that fail over.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { after, before, describe, test } from "node:test";
import { ensureCertificates } from "../../../../src/platform/certificates/ensure-certificates.ts";
import type { DrillResultList } from "../../../../src/core/results/drill-result.ts";
import { type Plan, PORTS } from "../../../../src/core/plan/plan.ts";
import { formatPlan } from "../../../../src/plan/format.ts";
import { loadPlan } from "../../../../src/plan/load.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { removeTree } from "../../../../src/platform/runtime/files/files.ts";
import {
  type ManagedProcess,
  outlastCommand,
  runCommand,
  startProcess,
} from "../../../../src/platform/runtime/process.ts";
import { rerunInPrivateNamespaces } from "../../../support/rerun-in-namespaces.ts";
import {
  rigAddressOf,
  buildRigNetwork,
  RIG_ADDRESS,
  type RigSiteName,
  RIG_SITES,
} from "../../../support/rig/sites.ts";
import {
  ORDERS_YAML,
  type OrdersApplication,
  startOrdersApplication,
  TOKEN,
} from "../../../engines/targets/servers/orders-application.ts";
import { until } from "../../../support/until.ts";

const AGENT = fileURLToPath(new URL("../stub-agent.ts", import.meta.url));
/** An abandoned partition must heal within this time. */
const HEALED_WITHIN_MS = 5_500;

const tests = () =>
  describe("a drill on servers", () => {
    const agents = new Map<RigSiteName, ManagedProcess>();
    let directory = "";
    let plan = "";
    const certificates = () => join(directory, "certificates");
    let application: OrdersApplication;

    const startAgent = async (site: RigSiteName) => {
      const argv = [process.execPath, AGENT, plan, site, join(directory, site), certificates()];
      agents.set(site, await startProcess(["ip", "netns", "exec", site, ...argv], { stdio: "ignore" }));
      await until(`the agent of ${site}`, 60_000, () => reaches(site));
    };
    /** Returns null if the site does not respond. */
    const reaches = (site: RigSiteName): Promise<true | null> =>
      new Promise((resolve) => {
        const socket = connect({ host: rigAddressOf(site), port: PORTS.agent });
        const timer = setTimeout(() => settle(null), 300);
        const settle = (is: true | null) => {
          clearTimeout(timer);
          socket.destroy();
          resolve(is);
        };
        socket.once("connect", () => settle(true));
        socket.once("error", () => settle(null));
      });
    /** Returns the error from a port without a listener, or null if nothing responds because the site is isolated. */
    const refusal = (site: RigSiteName): Promise<string | null> =>
      new Promise((resolve) => {
        const socket = connect({ host: rigAddressOf(site), port: PORTS.frontend });
        const timer = setTimeout(() => settle(null), 300);
        const settle = (code: string | null) => {
          clearTimeout(timer);
          socket.destroy();
          resolve(code);
        };
        socket.once("error", ({ code = "" }: NodeJS.ErrnoException) => settle(code));
      });

    const drillArguments = (...more: string[]) => [
      ..."drill run isolate-site --on servers --rate 5 --before 1 --after 2 -o json --workload shop".split(
        " ",
      ),
      ...Object.entries({
        file: plan,
        "token-file": join(directory, "paris", "token"),
        certificates: certificates(),
        evidence: join(directory, "evidence"),
        target: application.url(application.host, application.port),
        application: join(directory, "orders.yaml"),
      }).flatMap(([option, value]) => [`--${option}`, value]),
      ...more,
    ];
    const at = (host: string, argv: readonly string[]) => [
      "ip",
      "netns",
      "exec",
      host,
      ...outlastCommand(...argv),
    ];
    const env = { SHOP_TOKEN: TOKEN };
    const drill = (host: string, ...more: string[]) =>
      runCommand(at(host, drillArguments(...more)), { env, timeoutMs: 100_000 });
    const startDrill = async (...more: string[]) => {
      const command = await startProcess(at("client", drillArguments(...more)), { env, stdio: "ignore" });
      await until("the site is cut off", 60_000, async () =>
        (await refusal("paris")) === null ? true : null,
      );
      return command;
    };

    before(async () => {
      await buildRigNetwork();
      directory = await mkdtemp(join(tmpdir(), "outlast-drill-"));
      plan = join(directory, "plan.yaml");
      const example = await loadPlan("examples/postgresql-synchronous.yaml");
      const sites = example.sites.map((site) => ({
        ...site,
        address: rigAddressOf(site.name as RigSiteName),
      }));
      const drills = { allowed: ["isolate-site" as const], failedClientTimeMs: 30_000 };
      const fullPlan: Plan = { ...example, name: "shop", sites, drills, certificates: "required" };
      await writeFile(plan, formatPlan(fullPlan));
      await ensureCertificates({
        plan: fullPlan,
        directory: certificates(),
        caDirectory: join(directory, "authority"),
        days: 2,
        dueWithinDays: 0,
        missingCaHint: null,
        withSharedCertificate: true,
        now: new Date(clock.wall()),
      });
      await writeFile(join(directory, "orders.yaml"), ORDERS_YAML);
      application = await startOrdersApplication(RIG_ADDRESS);
      for (const site of RIG_SITES) await mkdir(join(directory, site));
      await Promise.all(RIG_SITES.map(startAgent));
    });
    after(async () => {
      await Promise.all([...agents.values()].map((agent) => agent.stop(1_000)));
      await application[Symbol.asyncDispose]();
      await removeTree(directory);
    });

    test("isolates the primary's site temporarily, and leaves nothing behind", async () => {
      const { code, stdout, stderr } = await drill("client", "--hold", "3");
      assert.notEqual(stdout, "", `${code} ${stderr}`);
      const [result] = (JSON.parse(stdout) as DrillResultList).items;
      assert.deepEqual([result?.spec.site, result?.status.lostAcknowledgedWrites], ["paris", 0], stderr);
      const [fault, heal] = result?.status.marks ?? [];
      const heldMs = (heal?.atMs ?? 0) - (fault?.atMs ?? 0);
      assert.ok(heldMs >= 3_000 && heldMs < 10_000, `${heldMs}`);
      const rules = await runCommand(["ip", "netns", "exec", "paris", "nft", "list", "tables"]);
      assert.equal(rules.stdout, "");
      assert.equal(application.orders.size, 1, "what was written is removed");
    });

    test("Ctrl-C heals at once", async () => {
      const command = await startDrill("--hold", "60");
      const fromMs = clock.nowMs();
      command.process.kill("SIGINT");
      await until("it heals", 3_000, () => refusal("paris"));
      assert.ok(clock.nowMs() - fromMs < 3_000);
      assert.equal((await command.exited).code, 130);
    });

    test("is refused while another drill has reserved a site, and when run from the site itself", async () => {
      const command = await startDrill("--hold", "60");
      const second = await drill("client", "--site", "london");
      assert.deepEqual([second.code, /DRILL_REFUSED/.test(second.stderr)], [4, true], second.stderr);
      const within = await drill("london", "--site", "london");
      assert.deepEqual([within.code, /DRILL_FROM_WITHIN/.test(within.stderr)], [2, true], within.stderr);
      command.process.kill("SIGINT");
      await command.exited;
    });

    test("heals by itself when the command and the agent are killed, and can be finished", async () => {
      const command = await startDrill("--hold", "60");
      await clock.sleep(5_000); // longer than the partition lasts without a renewal
      assert.equal(await refusal("paris"), null);
      const fromMs = clock.nowMs();
      agents.get("paris")?.process.kill("SIGKILL");
      command.process.kill("SIGKILL");
      await until("it heals", 10_000, () => refusal("paris"));
      const tookMs = clock.nowMs() - fromMs;
      assert.ok(tookMs < HEALED_WITHIN_MS, `${tookMs} ms`);
      await startAgent("paris");
      const rules = () => runCommand(["ip", "netns", "exec", "paris", "nft", "list", "tables"]);
      await until("nothing is left", 5_000, async () => ((await rules()).stdout === "" ? true : null));

      const outputArguments = ["--evidence", join(directory, "evidence"), "-o", "json"];
      const listed = await runCommand(at("client", ["drill", "list", ...outputArguments]));
      const [killed] = (JSON.parse(listed.stdout) as DrillResultList).items;
      assert.equal(killed?.status.phase, "aborted");
      const finished = await runCommand(
        at("client", ["measure", "finish", killed.metadata.id, ...outputArguments]),
        {
          env,
        },
      );
      const [result] = (JSON.parse(finished.stdout) as DrillResultList).items;
      assert.deepEqual(
        [result?.spec.scenario, result?.spec.site],
        ["isolate-site", "paris"],
        finished.stderr,
      );
      assert.equal(result?.status.lostAcknowledgedWrites, 0);
      assert.equal(application.orders.size, 1);
    });
  });

if (await rerunInPrivateNamespaces(import.meta.url, async () => undefined)) void tests();
