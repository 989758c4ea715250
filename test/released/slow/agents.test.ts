// Agents of this release answer the routes, metrics and commands of the last release as that release's own agents do.
import assert from "node:assert/strict";
import { test } from "node:test";
import { outlastCommand } from "../../../src/platform/runtime/process.ts";
import { runRig } from "../../support/rig/run-rig.ts";
import type { RigResult } from "../agents-rig.ts";
import { differences } from "../compare.ts";
import { earlierRelease, importFrom, LAST_RELEASE, programIn } from "../earlier-release.ts";
import { REQUESTS } from "../requests.ts";

interface Route {
  readonly method: string;
  readonly path: string;
}

async function observe(release: "0.1.0" | "current", program: readonly string[]) {
  const [result] = await runRig<RigResult>("test/released/agents-rig.ts", [release, ...program], 290_000);
  assert.ok(result);
  if ("failure" in result) assert.fail(`${release}: ${result.failure}`);
  return result.observations;
}

async function releasedRoutes(): Promise<string[]> {
  const routes: string[] = [];
  for (const [server, file] of Object.entries({
    agent: "agent-routes",
    ledger: "ledger",
    balancer: "balancer",
  })) {
    const tables = await importFrom<Record<string, Record<string, Route>>>(`src/core/api/${file}.ts`);
    const table = tables[`${server.toUpperCase()}_ROUTES`];
    assert.ok(table);
    routes.push(...Object.values(table).map(({ method, path }) => `${server} ${method} ${path}`));
  }
  const { DRILL_ROUTE } = await importFrom<{ DRILL_ROUTE: Route }>("src/core/api/agent-routes.ts");
  return [...routes, `agent ${DRILL_ROUTE.method} ${DRILL_ROUTE.path}`];
}

test("every route of 0.1.0 is requested", async () => {
  const requested = REQUESTS.map(({ server, route }) => `${server} ${route}`);
  assert.deepEqual(new Set(requested), new Set(await releasedRoutes()));
});

test("routes, metrics, status and history are compatible with 0.1.0", async () => {
  const program = programIn(await earlierRelease(LAST_RELEASE));
  // In turn: while one set of sites starts, the other's store misses its deadlines, and its status says so.
  const now = await observe("current", outlastCommand());
  const released = await observe("0.1.0", program);
  assert.equal(released.filter(({ metrics }) => metrics !== undefined).length, 3);
  assert.deepEqual(differences(released, now), []);
});
