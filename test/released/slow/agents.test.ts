// Agents of this release answer the routes, metrics and commands of each earlier release as that release's own agents do.
import assert from "node:assert/strict";
import { test } from "node:test";
import { outlastCommand } from "../../../src/platform/runtime/process.ts";
import { runRig } from "../../support/rig/run-rig.ts";
import type { RigResult } from "../agents-rig.ts";
import { differences, type Observation } from "../compare.ts";
import {
  earlierRelease,
  FIRST_RELEASE,
  importFrom,
  programIn,
  type Release,
  RELEASES,
} from "../earlier-release.ts";
import { REQUESTS } from "../requests.ts";
import { casesOf } from "../run-cases.ts";

interface Route {
  readonly method: string;
  readonly path: string;
}

async function observe(release: Release | "current", program: readonly string[]) {
  const [result] = await runRig<RigResult>("test/released/agents-rig.ts", [release, ...program], 290_000);
  assert.ok(result);
  if ("failure" in result) assert.fail(`${release}: ${result.failure}`);
  return result.observations;
}

async function routesOf(release: Release): Promise<string[]> {
  const routes: string[] = [];
  for (const server of ["agent", "ledger", "balancer"]) {
    const tables = await importFrom<Record<string, Record<string, Route>>>(release, `src/api/${server}.ts`);
    const table = tables[`${server.toUpperCase()}_ROUTES`];
    assert.ok(table);
    routes.push(...Object.values(table).map(({ method, path }) => `${server} ${method} ${path}`));
  }
  if (release === FIRST_RELEASE) return routes;
  const { DRILL_ROUTE } = await importFrom<{ DRILL_ROUTE: Route }>(release, "src/api/drill.ts");
  return [...routes, `agent ${DRILL_ROUTE.method} ${DRILL_ROUTE.path}`];
}

let current: Promise<readonly Observation[]> | undefined;

for (const release of RELEASES) {
  test(`every route of ${release} is requested`, async () => {
    const requested = casesOf(release, REQUESTS).map(({ server, route }) => `${server} ${route}`);
    assert.deepEqual(new Set(requested), new Set(await routesOf(release)));
  });

  test(`routes, metrics, status and history are compatible with ${release}`, async () => {
    const program = programIn(await earlierRelease(release));
    current ??= observe("current", outlastCommand());
    // In turn: while one set of sites starts, the other's store misses its deadlines, and its status says so.
    const now = await current;
    const released = await observe(release, program);
    assert.equal(released.filter(({ metrics }) => metrics !== undefined).length, 2);
    assert.deepEqual(differences(released, now), []);
  });
}
