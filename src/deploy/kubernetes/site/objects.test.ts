import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parse } from "yaml";
import type { Plan } from "../../../core/plan/plan.ts";
import { parsePlan } from "../../../plan/parse.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { SITE_NAMESPACE, sitePlacement } from "../teams/placement.ts";
import { appliedPlan, buildSiteObjects, podPlanText as textOfSite } from "./objects.ts";

const ADDRESSES: Record<string, string> = {
  paris: "192.0.2.10",
  frankfurt: "198.51.100.10",
  london: "203.0.113.10",
};

/** Returns an example plan with addresses, as an API server would return it. */
function applied(
  file: string,
  change: (spec: Record<string, unknown>) => void = () => undefined,
): KubernetesObject {
  const { spec, metadata, ...rest } = parse(readFileSync(`examples/${file}`, "utf8")) as KubernetesObject & {
    spec: { sites: { name: string }[] };
  };
  const sites = spec.sites.map((site) => ({ ...site, address: ADDRESSES[site.name] }));
  const written = { ...spec, sites };
  change(written);
  return {
    ...rest,
    metadata: { ...metadata, namespace: "shop", uid: "6f1c", generation: 3 },
    spec: written,
    status: { phase: "serving" },
  };
}

function planOf(resource: KubernetesObject): Plan {
  const parsed = parsePlan(JSON.stringify(appliedPlan(resource)), "plan.yaml");
  if ("plan" in parsed) return parsed.plan;
  return assert.fail(JSON.stringify(parsed.errors));
}

const podPlanText = (resource: KubernetesObject): string =>
  textOfSite({ plan: planOf(resource), resource, site: "paris" });

const built = (resource: KubernetesObject, site = "frankfurt") =>
  buildSiteObjects({
    plan: planOf(resource),
    resource,
    site,
    image: "registry.test/outlast:1",
    storage: { size: "10Gi", className: null },
    version: "0.1.0",
    node: "node-1",
    placement: sitePlacement(resource, SITE_NAMESPACE),
  });

test("the pod gets the applied plan, without the fields that the cluster added", () => {
  const resource = applied("postgresql-synchronous.yaml");
  const { spec } = built(resource).workload as unknown as {
    spec: { template: { metadata: { annotations: Record<string, string> } } };
  };
  const text = spec.template.metadata.annotations["outlast.dev/plan"] ?? "";
  const read = JSON.parse(text) as { metadata: object; spec: object };
  assert.deepEqual(read.metadata, { name: "ledger-synchronous" });
  assert.deepEqual(read.spec, resource["spec"]);
  const turned = {
    ...resource,
    spec: Object.fromEntries(Object.entries(resource["spec"] as object).reverse()),
  };
  assert.equal(podPlanText(turned), text, "the order of keys is no change");
});

test("the workload's objects are deleted with the plan, but its data is not", () => {
  const { claim, workload, services } = built(applied("postgresql-synchronous.yaml"));
  assert.equal(claim.metadata.ownerReferences, undefined);
  for (const owned of [workload, ...services]) assert.equal(owned.metadata.ownerReferences?.length, 1);
  assert.deepEqual(
    [claim, workload, ...services].map(({ metadata }) => metadata.namespace),
    ["shop", "shop", "shop", "shop"],
  );
});

test("no field names the primary: the order of candidates changes only the plan's text", () => {
  const reversed = applied("postgresql-synchronous.yaml", (spec) => {
    spec["strategy"] = { ...(spec["strategy"] as object), candidates: ["london", "frankfurt", "paris"] };
  });
  const without = (resource: KubernetesObject) =>
    JSON.stringify(built(resource))
      .replaceAll(JSON.stringify(podPlanText(resource)), "")
      .replaceAll(built(resource).templateDigest, "");
  assert.equal(without(reversed), without(applied("postgresql-synchronous.yaml")));
});

test("the volume uses the operator's storage settings unless the plan's annotations override them", () => {
  const resource = applied("etcd.yaml");
  const annotations = { "outlast.dev/storage": "200Gi", "outlast.dev/storage-class": "fast" };
  const more = { ...resource, metadata: { ...resource.metadata, annotations } };
  const specOf = (one: KubernetesObject) => built(one, "paris").claim["spec"];
  assert.deepEqual(specOf(resource), {
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "10Gi" } },
  });
  assert.deepEqual(specOf(more), {
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "200Gi" } },
    storageClassName: "fast",
  });
});

test("certificates and passwords come from secrets, and backups run in a separate container", () => {
  const resource = applied("backup-restore.yaml", (spec) => {
    spec["certificates"] = "required";
  });
  const { spec } = built(resource, "paris").workload as unknown as {
    spec: {
      template: {
        spec: {
          containers: { name: string; args: string[]; volumeMounts: { name: string }[] }[];
          volumes: { name: string; secret?: object }[];
        };
      };
    };
  };
  const { containers, volumes } = spec.template.spec;
  assert.deepEqual(
    containers.map(({ name, args }) => [name, ...args.slice(0, 2)]),
    [
      ["agent", "agent", "-f"],
      ["names", "balancer", "-f"],
      ["backup", "backup", "run"],
      ["backup-status", "backup", "status"],
    ],
  );
  assert.deepEqual(
    volumes.flatMap(({ name, secret }) => (secret === undefined ? [] : [name])),
    ["certificates", "backup"],
  );
  const exporter = containers.at(-1);
  assert.ok(
    exporter?.args.includes("--site") && exporter.volumeMounts.some(({ name }) => name === "certificates"),
  );
});

test("switching between rto and recoveryTime changes nothing in the cluster", () => {
  const spelled = (objective: object) =>
    applied("postgresql-synchronous.yaml", (spec) => {
      spec["objectives"] = [{ survive: "site", ...objective }];
    });
  const standard = spelled({ rto: "5s", rpo: "0s" });
  assert.deepEqual(built(standard), built(spelled({ recoveryTime: "5s", recoveryPoint: "0s" })));
  assert.match(podPlanText(standard), /"rpo":"0s","rto":"5s"/);
});

test("the key of a DNS provider is mounted from a secret, in the DNS server's container only", () => {
  const { spec } = built(applied("dns-provider.yaml"), "paris").workload as unknown as {
    spec: {
      template: {
        spec: { containers: { name: string; volumeMounts: { name: string }[] }[]; volumes: object[] };
      };
    };
  };
  const { containers, volumes } = spec.template.spec;
  assert.deepEqual(
    containers.flatMap(({ name, volumeMounts }) =>
      volumeMounts.filter((each) => each.name === "dns").map((each) => [name, each]),
    ),
    [["names", { name: "dns", mountPath: "/etc/outlast/secrets/dns", readOnly: true }]],
  );
  assert.match(
    podPlanText(applied("dns-provider.yaml")),
    /"keyFile":"\/etc\/outlast\/secrets\/dns\/dns.key"/,
  );
  assert.deepEqual(volumes.at(-1), {
    name: "dns",
    secret: { secretName: "outlast-ledger-dns-provider-dns", defaultMode: 0o400 },
  });
});

test("the agent finds the URLs of spec.notify in a Secret of the plan's name", () => {
  const resource = applied("postgresql-synchronous.yaml", (spec) => {
    spec["notify"] = { webhookFile: "/etc/shadow/../chat.url" };
  });
  const { containers, volumes } = JSON.parse(JSON.stringify(built(resource).workload)).spec.template.spec;
  const isNotify = ({ name }: { name: string }) => name === "notify";
  assert.equal(volumes.find(isNotify).secret.secretName, `outlast-${resource.metadata.name}-notify`);
  assert.equal(
    JSON.parse(podPlanText(resource)).spec.notify.webhookFile,
    `${containers[0].volumeMounts.find(isNotify).mountPath}/chat.url`,
  );
});
