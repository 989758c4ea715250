import assert from "node:assert/strict";
import { test } from "node:test";
import { permissionCheck } from "./permission-check.ts";

const INSTALLED = { status: 200, body: {} };
const ABSENT = { status: 404, body: { reason: "NotFound", details: { name: "outlast-edit" } } };
const FAILING = { status: 500, body: {} };
const allowing = (allow: string) => ({
  status: 200,
  body: { metadata: { annotations: { "outlast.dev/allow": allow } } },
});

/** Checks a plan on the host network. The clock stands still, so no cached response expires. */
function checkWith(responses: Record<"role" | "namespace", { status: number; body: object }>) {
  const get = async (path: string) => ({
    ...responses[path.includes("/clusterroles/") ? "role" : "namespace"],
    retryAfterMs: null,
  });
  const check = permissionCheck(
    { get },
    { nowMs: () => 0 },
    { allow: [], site: null, siteNamespace: "sites" },
  );
  return async (resourceVersion = "1", earlierReason = "Unrestricted") => {
    const metadata = { name: "shop", namespace: "team", resourceVersion };
    const status = { conditions: [{ type: "Permitted", reason: earlierReason }] };
    const plan = { apiVersion: "", kind: "", metadata, spec: {}, status };
    const condition = await check(plan, new AbortController().signal);
    return `${condition.status} ${condition.reason}`;
  };
}

test("permissions are enforced unless the API server confirms that teams have no role", async () => {
  for (const [role, allow, expected] of [
    [ABSENT, "", "True Unrestricted"],
    [INSTALLED, "", "False NotPermitted"],
    [INSTALLED, "host-network", "True Permitted"],
    [FAILING, "", "Unknown NotApplied"],
    [{ status: 403, body: {} }, "", "False Forbidden"],
    [{ status: 404, body: { message: "a proxy's page" } }, "", "False KindMissing"],
  ] as const)
    assert.equal(await checkWith({ role, namespace: allowing(allow) })(), expected);
});

test("a plan that is written just after the teams' role was created is checked", async () => {
  const responses = { role: ABSENT as typeof INSTALLED, namespace: allowing("") };
  const check = checkWith(responses);
  assert.equal(await check("1"), "True Unrestricted");
  responses.role = INSTALLED;
  assert.equal(await check("2"), "False NotPermitted");
});

test("a refused plan stays refused when the teams' role is removed, until it is permitted", async () => {
  for (const [namespace, expected] of [
    [allowing(""), "False NotPermitted"],
    [FAILING, "Unknown NotPermitted"],
    [allowing("host-network"), "True Permitted"],
  ] as const)
    assert.equal(await checkWith({ role: ABSENT, namespace })("1", "NotPermitted"), expected);
});

test("on the host network, only the status of an unchanged plan stands in for the grant of a certificate", async ({
  signal,
}) => {
  async function reasonAfter(last: object, namespace: typeof INSTALLED = allowing("host-network")) {
    const get = async (path: string) => {
      assert.doesNotMatch(path, /statefulsets/, "a team can write the StatefulSets of its namespace");
      return { ...(path.includes("/clusterroles/") ? INSTALLED : namespace), retryAfterMs: null };
    };
    const check = permissionCheck(
      { get },
      { nowMs: () => 0 },
      { allow: [], site: null, siteNamespace: "sites" },
    );
    const metadata = { name: "shop", namespace: "team", generation: 2 };
    const status = { conditions: [{ type: "Permitted", observedGeneration: 2, ...last }] };
    return (
      await check({ apiVersion: "", kind: "", metadata, spec: { certificates: "required" }, status }, signal)
    ).reason;
  }
  assert.equal(await reasonAfter({}), "NotPermitted");
  assert.equal(await reasonAfter({}, allowing("host-network,shop,certificate:shop")), "NotPermitted");
  assert.equal(await reasonAfter({ status: "True", observedGeneration: 1 }), "NotPermitted");
  assert.equal(await reasonAfter({ status: "True" }), "Permitted");
  assert.equal(await reasonAfter({ status: "True" }, FAILING), "RecheckFailed");
  assert.equal(await reasonAfter({ status: "True", observedGeneration: 1 }, FAILING), "NotApplied");
  assert.equal(await reasonAfter({ status: "Unknown", reason: "RecheckFailed" }), "Permitted");
});
