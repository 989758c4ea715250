import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { deployFiles } from "./deploy-files.ts";
import { COMMON_RBAC_RULES, featureRules, OPERATOR_FEATURES } from "./rbac.ts";

const { version } = JSON.parse(readFileSync("package.json", "utf8")) as { version: string };
const read = (path: string) => readFileSync(path, "utf8");

test("deploy/ is up to date with scripts/generate-deploy.ts", () => {
  const files = deployFiles(version);
  const existing = globSync(["deploy/*.yaml", "deploy/chart/**/*.*"]).sort();
  assert.deepEqual(existing, Object.keys(files).sort());
  for (const path of existing) assert.equal(read(path), files[path], path);
});

test("outside the plans' namespaces, no feature lets the operator read a Secret or write more than a status", () => {
  const rules = (["cluster", "watch"] as const).flatMap((scope) => [
    ...(COMMON_RBAC_RULES[scope] ?? []),
    ...OPERATOR_FEATURES.flatMap((feature) => featureRules(feature, scope)),
  ]);
  for (const { group, resource, verbs } of rules) {
    assert.doesNotMatch(resource, /secrets|configmaps|exec|proxy|\*/);
    const isOwnStatus = group === "outlast.dev" && resource.endsWith("/status");
    // No request has the verb "use". Only the admission policy reads it, with the option csiDriver.
    const allowed = resource === "csidrivers" ? ["use"] : ["get", "list", "watch"];
    assert.ok(isOwnStatus || verbs.every((verb) => allowed.includes(verb)), resource);
  }
});

test("in the plans' namespaces, no feature lets the operator list Secrets, run commands, or delete workloads or volumes", () => {
  for (const { resource, verbs } of OPERATOR_FEATURES.flatMap((feature) => featureRules(feature, "plans"))) {
    assert.doesNotMatch(resource, /role|exec|\*/);
    if (resource === "secrets") assert.deepEqual(verbs, ["get"]);
    if (resource !== "poddisruptionbudgets") assert.doesNotMatch(verbs.join(), /delete|\*/, resource);
  }
});

test("only deploy/self-service.yaml and the chart's selfService give teams a role for plans", () => {
  const files = deployFiles(version);
  const granting = Object.entries(files).filter(([, text]) =>
    text.split("\n---\n").some((object) => /aggregate-to-edit/.test(object) && /recoveryplans/.test(object)),
  );
  assert.deepEqual(
    granting.map(([path]) => path),
    ["deploy/self-service.yaml", "deploy/chart/templates/team-roles.yaml"],
  );
  assert.match(files["deploy/chart/templates/team-roles.yaml"] ?? "", /^\{\{- if \.Values\.selfService /);
  assert.match(files["deploy/chart/values.yaml"] ?? "", /^selfService: false$/m);
});
