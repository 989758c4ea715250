import assert from "node:assert/strict";
import { test } from "node:test";
import type { TlsStage } from "../../core/api/tls-stage.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { clearTextProblems } from "./clear-text.ts";
import type { SiteResponse } from "./site-response.ts";

const failsAt = (plan: object): (TlsStage | undefined)[] =>
  ([undefined, "clear", "connect", "secured"] as const).filter((tlsStage) => {
    const response = { site: "paris", status: { kind: "known", value: { tlsStage } } } as SiteResponse;
    return clearTextProblems(plan as Plan, [response]).length > 0;
  });

test("an unfinished change to TLS is a problem unless the plan asks for clear text", () => {
  assert.deepEqual(failsAt({}), [undefined, "clear", "connect"]);
  assert.deepEqual(failsAt({ certificates: "required" }), ["connect"]);
  assert.deepEqual(failsAt({ eastWest: {} }), ["connect"]);
  assert.deepEqual(failsAt({ certificates: "none" }), []);
});
