// Reads an example as a RecoveryPlan that needs no join token and no backups, for tests of other behaviour.
import { readFileSync } from "node:fs";
import { parse } from "yaml";
import type { KubernetesObject } from "../../../src/deploy/kubernetes/kubernetes-object.ts";

export function examplePlan(name: string): KubernetesObject {
  const { spec, ...resource } = parse(readFileSync(`examples/${name}.yaml`, "utf8"));
  const workload = { databases: "ledger", ...spec.workload };
  return { ...resource, spec: { ...spec, certificates: "none", workload } };
}
