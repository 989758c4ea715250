// The status follows what clients can reach, and a blocked probe never moves the primary. The rig fails if a step's
// problem is not reported.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isFailing } from "../../../src/core/problem.ts";
import type { EngineKind } from "../../../src/core/plan/plan.ts";
import { runRig } from "../../support/rig/run-rig.ts";
import type { ClientPathStep } from "../rigs/client-path-rig.ts";

async function run(engine: EngineKind, example: string, scenario: string) {
  const lines = await runRig<ClientPathStep>(
    "test/failover/rigs/client-path-rig.ts",
    [example, scenario],
    600_000,
    engine,
  );
  return (name: string) => {
    const line = lines.find(({ step }) => step === name);
    assert.ok(line !== undefined, name);
    const { status, primaryEndpoint } = line;
    const { asPromised, conditions, clientPath } = status;
    return { ...status, summary: [asPromised, conditions[0]?.status, clientPath?.checked, primaryEndpoint] };
  };
}

for (const engine of ["postgresql", "mariadb"] as const)
  test(`${engine}: a blocked port is reported from inside and outside, and causes no failover`, async () => {
    const at = await run(engine, `${engine}-yours`, "every path");
    assert.deepEqual(at("open").summary, [true, "True", "outside", 200]);
    assert.deepEqual([at("dropped").asPromised, at("dropped").summary.at(-1)], [false, 200]);
    assert.equal(at("dropped for the gateway").asPromised, false);
    assert.equal(at("read-only port rejected").asPromised, false);
    assert.deepEqual(at("dropped locally").summary, [false, "Unknown", "none", 200]);
    assert.deepEqual(at("refused locally").summary, [false, "False", undefined, 503]);
    assert.equal(at("open again").epoch, at("open").epoch);
  });

test("a distributed workload's front-ends are probed from outside", async () => {
  const at = await run("etcd", "etcd", "every path");
  assert.deepEqual(at("open").summary, [true, "True", "outside", null]);
  assert.equal(at("dropped").asPromised, false);
});

test("a port that never admitted the other sites is healthy, and one that was closed later stays a problem", async () => {
  const at = await run("postgresql", "postgresql-yours", "history");
  assert.deepEqual(at("never admitted").summary, [true, "True", "local", 200]);
  assert.deepEqual(at("gateway never admitted").summary, [false, "Unknown", "local", 200]);
  assert.deepEqual(at("closed").summary, [false, "True", "outside", 200]);
  assert.equal(at("closed").epoch, at("never admitted").epoch);
  const former = at("switched over").sites.find(({ site }) => site === at("closed").primary);
  assert.ok(former?.problems.some((each) => each.code === "CLIENT_PORT_BLOCKED" && isFailing(each)));
  assert.equal(at("restarted").asPromised, false);
  assert.deepEqual(
    at("closed on purpose").sites.flatMap(({ problems }) =>
      problems.filter(({ code }) => code === "CLIENT_PORT_BLOCKED"),
    ),
    [],
  );
});

for (const example of ["postgresql-yours", "postgresql-synchronous"])
  test(`${example}: a standby whose firewall blocks the client port is reported, refused for a switchover, and passed over by a failover`, async () => {
    const lines = await runRig<ClientPathStep & { code?: number; stderr?: string }>(
      "test/failover/rigs/client-path-rig.ts",
      [example, "standby"],
      600_000,
      "postgresql",
    );
    const at = (name: string) => lines.find(({ step }) => step === name);
    for (const verdict of ["reject with tcp reset", "reject", "drop"]) {
      const { asPromised, conditions = [], sites = [] } = at(verdict)?.status ?? {};
      assert.deepEqual([asPromised, conditions[0]?.status], [false, "True"], verdict);
      const blocked = sites.filter(({ problems }) =>
        problems.some(({ code }) => code === "CLIENT_PORT_BLOCKED"),
      );
      assert.deepEqual(
        blocked.map(({ site }) => site),
        ["frankfurt"],
      );
    }
    assert.equal(at("switchover")?.code, 4);
    assert.match(
      at("switchover")?.stderr ?? "",
      /frankfurt cannot be promoted: after a promotion, the client port/,
    );
    assert.equal(at("failed over")?.status.primary, "london");
  });
