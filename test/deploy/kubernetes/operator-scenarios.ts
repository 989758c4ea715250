// Operator scenarios that run against a fake API server in this directory and a real one in slow/. Agent
// responses are stubbed, and nodes and pods have no machines behind them.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import {
  type KubernetesClient,
  type KubernetesConnection,
  kubernetesClient,
  type ResourceKind,
  resourcePath,
} from "../../../src/deploy/kubernetes/api-client.ts";
import { fetchApplicationProbes, fetchDnsAnswers } from "../../../src/deploy/kubernetes/dns-server-client.ts";
import type { KubernetesObject } from "../../../src/deploy/kubernetes/kubernetes-object.ts";
import { type OperatorOptions, runOperator } from "../../../src/deploy/kubernetes/operator.ts";
import { SITE_NAMESPACE } from "../../../src/deploy/kubernetes/teams/placement.ts";
import type { SendOffer } from "../../../src/deploy/kubernetes/traffic/offer-sender.ts";
import type { PlanResourceStatus } from "../../../src/deploy/kubernetes/plan-status.ts";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../src/platform/runtime/log.ts";
import { silentResponse, siteResponse, EXAMPLE_SITES } from "../../failover/status/example-responses.ts";
import type { SiteResponse } from "../../../src/failover/status/site-response.ts";
import { until } from "../../support/until.ts";
import { examplePlan } from "./example-plan.ts";

export interface OperatorRig extends AsyncDisposable {
  readonly admin: KubernetesClient;
  /** The operator's connection, which has only the operator's permissions. */
  readonly connection: KubernetesConnection;
  /** Closes all of the operator's connections once. */
  cut(): Promise<void>;
}

export interface RunningOperator extends AsyncDisposable {
  /** Sets the agents' responses from now on. */
  answers(of: readonly SiteResponse[]): void;
}

const NAMESPACE = "shop";
const ADDRESSES = { paris: "192.0.2.10", frankfurt: "198.51.100.10", london: "203.0.113.10" } as const;
const testTimeout = () => AbortSignal.timeout(10_000);
const HEALTHY_SITES = EXAMPLE_SITES.map((name) => siteResponse(name));

export function startOperator(
  connection: KubernetesConnection,
  more: {
    readonly site?: string;
    readonly namespaces?: readonly string[];
    readonly version?: string;
    readonly sendOffer?: SendOffer;
    readonly allow?: OperatorOptions["allow"];
    readonly queryLosses?: OperatorOptions["queryLosses"];
    readonly queryAgents?: OperatorOptions["queryAgents"];
    readonly askTunnel?: OperatorOptions["queryTunnel"];
    readonly askBackups?: OperatorOptions["queryBackups"];
    readonly askBalancers?: OperatorOptions["queryBalancers"];
    readonly askClocks?: OperatorOptions["queryClocks"];
    readonly clock?: OperatorOptions["clock"];
    readonly queryBalancerOnly?: OperatorOptions["queryBalancerOnly"];
    readonly exec?: KubernetesClient["exec"];
    readonly endsAfter?: (written: KubernetesObject) => boolean;
  } = {},
): RunningOperator {
  const connected = kubernetesClient(connection);
  const stop = new AbortController();
  const api: KubernetesClient = {
    ...connected,
    exec: more.exec ?? connected.exec,
    async apply(object, ...rest) {
      const answer = await connected.apply(object, ...rest);
      if (more.endsAfter?.(object) === true) stop.abort();
      return answer;
    },
  };
  let answers: readonly SiteResponse[] = HEALTHY_SITES;
  const running = runOperator(
    {
      api,
      site: more.site ?? null,
      siteNamespace: SITE_NAMESPACE,
      allow: more.allow ?? ["host-network", "scheduling", "service-settings", "shared-objects"],
      image: "registry.test/outlast:1",
      namespace: more.namespaces ?? null,
      storage: { size: "1Gi", className: null },
      version: more.version ?? "0.2.0",
      clock: more.clock ?? clock,
      log: startLog("operator", "test", clock, () => undefined),
      probeHalfOpen: async () => ({ kind: "inconclusive", error: "no pod runs in this test" }),
      probePort: async () => ({ kind: "inconclusive", error: "no pod runs in this test" }),
      queryAgents: more.queryAgents ?? (async () => answers),
      queryLosses: more.queryLosses ?? (async () => []),
      queryClocks: more.askClocks ?? (async () => "no agent runs in this test"),
      queryTunnel: more.askTunnel ?? (async () => "no pod runs in this test"),
      queryBackups: more.askBackups ?? (async () => assert.fail("no backup exporter runs in this test")),
      queryBalancers: more.askBalancers ?? (async () => []),
      queryBalancerOnly: more.queryBalancerOnly ?? (async () => "no DNS server runs in this test"),
      sendOffer: more.sendOffer ?? (async () => null),
      queryProbes: fetchApplicationProbes,
      queryNames: fetchDnsAnswers,
      resyncMs: 200,
    },
    stop.signal,
  );
  return {
    answers: (of) => void (answers = of),
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
      api.close();
    },
  };
}

export function planResourceNamed(
  name: string,
  change: (spec: Record<string, unknown>) => void = () => undefined,
) {
  const plan = examplePlan("postgresql-synchronous") as KubernetesObject & {
    spec: Record<string, unknown> & { sites: { name: keyof typeof ADDRESSES }[] };
  };
  plan.spec.sites = plan.spec.sites.map((each) => ({ ...each, address: ADDRESSES[each.name] }));
  change(plan.spec);
  return { ...plan, metadata: { name, namespace: NAMESPACE } };
}

let nodes = 0;

/**
 * Adds a node and returns a builder of plans for it, because a node hosts only one plan's site. A running operator
 * discovers new nodes only periodically.
 */
export async function withNode(admin: KubernetesClient, name: string) {
  nodes += 1;
  const address = `192.0.2.${100 + nodes}`;
  await addNode(admin, `node-of-${name}`, address);
  return (change: (spec: Record<string, unknown>) => void = () => undefined) =>
    planResourceNamed(name, (spec) => {
      const sites = spec["sites"] as { name: string }[];
      spec["sites"] = sites.map((each) => (each.name === "paris" ? { ...each, address } : each));
      change(spec);
    });
}
const isSuccess = (status: number) => status >= 200 && status < 300;

export async function applyObject(
  admin: KubernetesClient,
  object: KubernetesObject,
  subresource?: "status",
): Promise<void> {
  const answer = await admin.apply(object, testTimeout(), {
    force: true,
    ...(subresource === undefined ? {} : { subresource }),
  });
  assert.ok(isSuccess(answer.status), JSON.stringify(answer.body));
}

export async function readObject(
  admin: KubernetesClient,
  kind: ResourceKind,
  name: string,
): Promise<KubernetesObject | null> {
  const answer = await admin.get(resourcePath(kind, kind === "Node" ? null : NAMESPACE, name), testTimeout());
  return isSuccess(answer.status) ? (answer.body as KubernetesObject) : null;
}

/** Waits until the plan's condition has this reason, and returns the condition. */
export const waitForCondition = (admin: KubernetesClient, plan: string, type: string, reason: string) =>
  until(`${plan}: ${type} is ${reason}`, 20_000, async () => {
    const { status } = ((await readObject(admin, "RecoveryPlan", plan)) ?? {}) as {
      status?: PlanResourceStatus;
    };
    return status?.conditions.find((each) => each.type === type && each.reason === reason) ?? null;
  });

/** Runs the pod of a site on the host network, as the StatefulSet controller and a kubelet would. */
export async function startSitePod(
  admin: KubernetesClient,
  plan: string,
  moreStatus: object = {},
): Promise<void> {
  const workload = await until(`${plan} has a StatefulSet`, 20_000, () =>
    readObject(admin, "StatefulSet", `outlast-${plan}`),
  );
  const { template } = workload["spec"] as { template: KubernetesObject };
  const metadata = { name: `outlast-${plan}-0`, namespace: NAMESPACE };
  const pod = { apiVersion: "v1", kind: "Pod", metadata };
  await applyObject(admin, {
    ...pod,
    metadata: { ...template.metadata, ...metadata },
    spec: template["spec"],
  });
  const status = { phase: "Running", conditions: [{ type: "Ready", status: "True" }], ...moreStatus };
  await applyObject(admin, { ...pod, status }, "status");
}

export async function addNode(admin: KubernetesClient, name: string, address: string): Promise<void> {
  const node = { apiVersion: "v1", kind: "Node", metadata: { name } };
  await applyObject(admin, node);
  const addresses = [{ type: "InternalIP", address }];
  await applyObject(admin, { ...node, status: { addresses } }, "status");
}

export function operatorScenarios(start: () => Promise<OperatorRig>, skip: string | false = false): void {
  let rig: OperatorRig;
  before(async () => {
    if (skip !== false) return;
    rig = await start();
    await addNode(rig.admin, "node-1", ADDRESSES.paris);
  });
  after(() => rig?.[Symbol.asyncDispose]());

  test("a plan gets its site's objects, and a status that follows the agents", { skip }, async () => {
    const { admin, connection } = rig;
    await using operator = startOperator(connection);
    await applyObject(admin, planResourceNamed("ledger"));
    assert.equal((await waitForCondition(admin, "ledger", "Ready", "NoPodYet")).status, "False");
    await startSitePod(admin, "ledger");
    await waitForCondition(admin, "ledger", "Ready", "AsPromised");
    for (const [kind, name] of [
      ["PersistentVolumeClaim", "outlast-ledger"],
      ["StatefulSet", "outlast-ledger"],
      ["Service", "outlast-ledger"],
      ["Service", "outlast-ledger-names"],
    ] as const)
      assert.ok((await readObject(admin, kind, name)) !== null, `${kind} ${name}`);
    const { status } = (await readObject(admin, "RecoveryPlan", "ledger")) as unknown as {
      status: PlanResourceStatus;
    };
    assert.deepEqual(
      [status.site, status.serving, status.epoch, status.asPromised],
      ["paris", "paris", 7, true],
    );
    operator.answers(EXAMPLE_SITES.map(silentResponse));
    const { status: is } = await waitForCondition(admin, "ledger", "Available", "NotKnown");
    assert.equal(is, "Unknown");
  });

  test("nothing is written if nothing changes, even after the operator restarts", {
    skip,
  }, async () => {
    const { admin, connection } = rig;
    await applyObject(admin, (await withNode(admin, "still"))());
    // The claim is excluded, because Kubernetes 1.36 rewrites a claim on its second apply even if nothing changed.
    const versions = async () =>
      Promise.all(
        (["RecoveryPlan", "StatefulSet", "Service"] as const).map(async (kind) => {
          const found = await readObject(admin, kind, kind === "RecoveryPlan" ? "still" : "outlast-still");
          return (found?.metadata as { resourceVersion?: string } | undefined)?.resourceVersion;
        }),
      );
    let before: (string | undefined)[];
    {
      await using _operator = startOperator(connection);
      await waitForCondition(admin, "still", "Ready", "NoPodYet");
      before = await versions();
    }
    const laterPlan = await withNode(admin, "after-still");
    {
      await using operator = startOperator(connection);
      operator.answers(HEALTHY_SITES);
      await applyObject(admin, laterPlan());
      await waitForCondition(admin, "after-still", "Ready", "NoPodYet"); // "still" was reconciled before this plan
      assert.deepEqual(await versions(), before);
    }
  });

  test("if the operator is stopped after any write, the next one completes the work", {
    skip,
  }, async () => {
    const { admin, connection } = rig;
    const endedAfter: string[] = [];
    for (let writes = 1; endedAfter.at(-1) !== "RecoveryPlan"; writes += 1) {
      const name = `ended-${writes}`;
      await applyObject(admin, (await withNode(admin, name))());
      const written: string[] = [];
      const endsAfter = ({ kind, metadata }: KubernetesObject) =>
        metadata.name.includes(name) && written.push(kind) === writes;
      {
        await using _first = startOperator(connection, { endsAfter });
        endedAfter.push(await until(`write ${writes}`, 20_000, async () => written[writes - 1] ?? null));
      }
      assert.equal(written.length, writes);
      await using _next = startOperator(connection);
      await waitForCondition(admin, name, "Ready", "NoPodYet");
      for (const [kind, end] of [
        ["PersistentVolumeClaim", ""],
        ["StatefulSet", ""],
        ["Service", ""],
        ["Service", "-names"],
      ] as const)
        assert.ok(
          (await readObject(admin, kind, `outlast-${name}${end}`)) !== null,
          `${kind} after ${writes}`,
        );
    }
    assert.ok(endedAfter.length >= 5, endedAfter.join());
  });

  test("a plan that cannot be applied runs nothing, and gives the reason", { skip }, async () => {
    const { admin, connection } = rig;
    const labels = { "outlast.dev/plan": "other", "outlast.dev/site": "paris" };
    await applyObject(admin, {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata: { name: "outlast-taken", namespace: NAMESPACE, labels },
      spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
    });
    await using _operator = startOperator(connection);
    const elsewhere = (spec: Record<string, unknown>) => {
      spec["sites"] = (spec["sites"] as { address: string }[]).map((each, at) => ({
        ...each,
        address: `198.51.100.${at + 100}`,
      }));
    };
    const slow = (spec: Record<string, unknown>) => {
      spec["objectives"] = [{ survive: "site", rto: "1ms", rpo: "0s" }];
    };
    const cases = [
      [planResourceNamed("taken"), "ClaimOfAnother"],
      [planResourceNamed("elsewhere", elsewhere), "NoNodeWithAddress"],
      [planResourceNamed("too-fast", slow), "PlanRefused"],
    ] as const;
    for (const [plan] of cases) await applyObject(admin, plan);
    for (const [{ metadata }, reason] of cases) {
      const { status, message } = await waitForCondition(admin, metadata.name, "Applied", reason);
      assert.equal(status, "False", message);
      assert.equal((await waitForCondition(admin, metadata.name, "Ready", reason)).status, "False");
      assert.equal(await readObject(admin, "StatefulSet", `outlast-${metadata.name}`), null);
    }
  });

  test("making a plan invalid leaves the running site unchanged, and the plan not ready", {
    skip,
  }, async () => {
    const { admin, connection } = rig;
    const changed = await withNode(admin, "changed");
    await using _operator = startOperator(connection);
    await applyObject(admin, changed());
    await startSitePod(admin, "changed");
    await waitForCondition(admin, "changed", "Ready", "AsPromised");
    const before = await readObject(admin, "StatefulSet", "outlast-changed");
    const objectives = [{ survive: "site", rto: "1ms", rpo: "0s" }];
    await applyObject(
      admin,
      changed((spec) => Object.assign(spec, { objectives })),
    );
    await waitForCondition(admin, "changed", "Applied", "PlanRefused");
    assert.deepEqual(await readObject(admin, "StatefulSet", "outlast-changed"), before);
    assert.equal((await waitForCondition(admin, "changed", "Ready", "PlanRefused")).status, "False");
  });

  test("a plan stays ready while an accepted change waits for a restart", { skip }, async () => {
    const { admin, connection } = rig;
    const pending = await withNode(admin, "pending");
    await using _operator = startOperator(connection);
    await applyObject(admin, pending());
    await startSitePod(admin, "pending");
    await applyObject(
      admin,
      pending((spec) => Object.assign(spec, { clientRoundTrip: "3ms" })),
    );
    await waitForCondition(admin, "pending", "Applied", "RunsAsBefore");
    const { status, message } = await waitForCondition(admin, "pending", "Ready", "AsPromised");
    assert.equal(status, "True");
    assert.match(message, /previous configuration.*kubectl delete pod outlast-pending-0/);
  });

  test("an older operator does not modify a newer one's objects", { skip }, async () => {
    const { admin, connection } = rig;
    await applyObject(admin, (await withNode(admin, "newer"))());
    {
      await using _operator = startOperator(connection, { version: "0.3.0" });
      await waitForCondition(admin, "newer", "Applied", "NoPodYet");
    }
    const before = await readObject(admin, "StatefulSet", "outlast-newer");
    await using _older = startOperator(connection, { version: "0.2.9" });
    await waitForCondition(admin, "newer", "Applied", "NewerOperator");
    assert.deepEqual(await readObject(admin, "StatefulSet", "outlast-newer"), before);
  });

  test("the operator resumes by itself after losing the API server", { skip }, async () => {
    const { admin, connection } = rig;
    const [cut, afterCut] = [await withNode(admin, "cut"), await withNode(admin, "after-cut")];
    await using operator = startOperator(connection);
    await applyObject(admin, cut());
    await waitForCondition(admin, "cut", "Ready", "NoPodYet");
    await rig.cut();
    operator.answers(EXAMPLE_SITES.map(silentResponse));
    await waitForCondition(admin, "cut", "Available", "NotKnown");
    await applyObject(admin, afterCut());
    await waitForCondition(admin, "after-cut", "Applied", "NoPodYet");
  });
}
