// Simulates one namespace in virtual time, for the real worker of an ApplicationBackup. It has no admission policy, and its hooks never expire.
// The application writes the same counter to two claims, so a copy is consistent if they are equal.
// A claim has no space for a download beside the files that a restore has installed.
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { type KubernetesClient, resourcePath } from "../../../../src/deploy/kubernetes/api-client.ts";
import { claimNamesOf } from "../../../../src/deploy/kubernetes/application-backups/claim-users.ts";
import type { ClaimBackup } from "../../../../src/deploy/kubernetes/application-backups/history.ts";
import {
  encodeJobMessage,
  type JobTask,
} from "../../../../src/deploy/kubernetes/application-backups/job/tasks.ts";
import { runWorker } from "../../../../src/deploy/kubernetes/application-backups/worker.ts";
import { isFinished } from "../../../../src/deploy/kubernetes/teams/requests/request-status.ts";
import type { Clock } from "../../../../src/platform/runtime/clock.ts";
import { startLog } from "../../../../src/platform/runtime/log.ts";
import { isMap } from "../../../../src/platform/yaml/fields.ts";
import { claimsOf } from "../../../../src/deploy/kubernetes/application-backups/job/build-job.ts";

type Json = ReturnType<typeof JSON.parse>;
const CLAIMS = ["a", "b"];
const CLAIM = "PersistentVolumeClaim";
const copyOf = (value: unknown): Json => JSON.parse(JSON.stringify(value));

export interface Repository {
  readonly backups: ClaimBackup[];
  readonly snapshots: (number | undefined)[];
  dataLoss?: object | undefined;
}

/** `at` counts the controller's writes, or for "job", the steps of all Jobs. */
export interface Fault {
  readonly kind: "controller" | "response" | "job";
  readonly at: number;
}

function mergePatch(target: Json, patch: Json): void {
  for (const [key, value] of Object.entries(patch))
    if (value === null) delete target[key];
    else if (isMap(value)) mergePatch((target[key] ??= {}), value);
    else target[key] = value;
}

let uids = 0;

export function simulatedCluster(repository: Repository, spec: object, initialCount?: number) {
  let nowMs = 0;
  const timers = new Map<() => void, number>();
  const clock: Clock = {
    nowMs: () => nowMs,
    nowNs: () => BigInt(nowMs * 1e6),
    wall: () => new Date(Date.UTC(2027, 0) + nowMs).toISOString(),
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        if (signal?.aborted) return resolve();
        const wake = () => {
          timers.delete(wake);
          signal?.removeEventListener("abort", wake);
          resolve();
        };
        timers.set(wake, nowMs + ms);
        signal?.addEventListener("abort", wake);
      }),
  };
  const objects = new Set<Json>();
  /** A list's resourceVersion is the number of these events. */
  const podEvents: Json[] = [];
  function recordPodEvent(type: string, pod: Json): void {
    const metadata = { ...pod.metadata, resourceVersion: String(podEvents.length + 1) };
    podEvents.push({ type, object: copyOf({ ...pod, metadata }) });
  }
  const all = (kind: string) => [...objects].filter((each) => each.kind === kind);
  const named = (kind: string, name: string) => all(kind).find(({ metadata }) => metadata.name === name);
  function add(kind: string, name: string, fields: Json): Json {
    const metadata = {
      ...fields.metadata,
      name,
      namespace: "shop",
      uid: String((uids += 1)),
      generation: 1,
      creationTimestamp: clock.wall(),
    };
    const object = { ...fields, kind, metadata };
    objects.add(object);
    if (kind === "Pod") recordPodEvent("ADDED", object);
    return object;
  }
  function remove(object: Json): void {
    if (objects.delete(object) && object.kind === "Pod") recordPodEvent("DELETED", object);
  }
  const volumes = CLAIMS.map((name) => ({ name, persistentVolumeClaim: { claimName: name } }));
  const deployment = add("Deployment", "web", { spec: { replicas: 3, template: { spec: { volumes } } } });
  const resource = add("ApplicationBackup", "shop", {
    spec: {
      selector: {},
      repository: "s3:https://s3.test/shop",
      secretName: "s",
      rpo: "2d",
      job: { runAsUser: 0 },
      ...spec,
    },
  });
  add("StorageClass", "disk", { provisioner: "disk" });
  add("VolumeSnapshotClass", "disk", { driver: "disk", deletionPolicy: "Delete" });
  add("Service", "web", {});
  if (initialCount !== undefined)
    for (const name of CLAIMS)
      add(CLAIM, name, {
        count: initialCount,
        spec: { accessModes: [], storageClassName: "disk", resources: { requests: { storage: "1Gi" } } },
      });
  const state = {
    isFrozen: false,
    exitCode: 0,
    sidecar: null as { mounts: string; isReady: boolean; exitCode: number } | null,
    hasSnapshotController: true,
    /** Replaces the events of a watch from a version. */
    podWatchResponse: null as object[] | null,
    fault: null as Fault | null,
    steps: 0,
    hasFailed: false,
    starts: [] as number[],
  };
  const strikes = (kind: Fault["kind"]) =>
    state.fault?.kind === kind && (state.steps += 1) === state.fault.at && (state.hasFailed = true);

  function* perform(task: JobTask, mounted: Json[]) {
    const latest = repository.backups.at(-1);
    const contents: Json = {};
    if (task.kind === "commit" || task.kind === "record") repository.backups.push(task.backup);
    for (const [index, name] of claimsOf(task).entries()) {
      const claim = mounted[index];
      if (task.kind === "copy")
        contents[name] = {
          snapshot: String(repository.snapshots.push(claim.count) - 1),
          files: 1,
          bytes: 1,
          users: [],
          groups: [],
        };
      if (task.kind === "stage") {
        if (task.mustBeEmpty.includes(name) && claim.count !== undefined)
          return { failure: { reason: "ClaimNotEmpty", message: name } };
        if (claim.isInstalled && !task.beingReplaced.includes(name))
          return { failure: { reason: "DiskFull", message: name } };
        claim.staged = repository.snapshots[Number(task.snapshots[name])];
      }
      if (task.kind === "install")
        Object.assign(claim, { count: claim.staged, staged: undefined, isInstalled: true });
      yield;
    }
    yield;
    const backup =
      task.kind === "inspect" && task.backup !== undefined
        ? repository.backups.find(({ id }) => id === task.backup)
        : latest;
    return {
      result:
        task.kind === "copy"
          ? contents
          : {
              backup,
              latestEpoch: latest?.epoch ?? 0,
              recentBackups: [],
              dataLoss: task.kind === "inspect" && task.searches ? repository.dataLoss : undefined,
              reachable: [{ host: "", port: 0 }],
            },
    };
  }

  const running = new Map<Json, ReturnType<typeof perform>>();
  function runJobs(): void {
    for (const [pod, steps] of running) {
      const step = !objects.has(pod) || strikes("job") ? null : steps.next();
      if (step !== null && step.done !== true) continue;
      running.delete(pod);
      const terminated =
        step === null ? { exitCode: 137 } : { exitCode: 0, message: encodeJobMessage(step.value) };
      pod.status = {
        phase: step === null ? "Failed" : "Succeeded",
        containerStatuses: [{ name: pod.spec.containers[0].name, ready: false, state: { terminated } }],
      };
    }
  }

  /** Its containers have the states with which they will end. */
  function applicationPod(): Json {
    const { mounts, isReady, exitCode } = state.sidecar ?? {};
    const sidecars =
      mounts === undefined
        ? []
        : [{ name: "sidecar", restartPolicy: "Always", volumeMounts: [{ name: mounts }] }];
    return {
      metadata: { name: "web", ownerReferences: [{ kind: "ReplicaSet", name: "web-1" }] },
      spec: { volumes, nodeName: "node", initContainers: sidecars },
      status: {
        phase: "Running",
        containerStatuses: [
          { name: "web", ready: true, restartCount: 0, state: { terminated: { exitCode: state.exitCode } } },
        ],
        initContainerStatuses: sidecars.map(({ name }) => ({
          name,
          ready: isReady,
          restartCount: 0,
          state: { terminated: { exitCode } },
        })),
      },
    };
  }

  function runApplication(): void {
    const claims = CLAIMS.flatMap((name) => named(CLAIM, name) ?? []);
    const isRunning = deployment.spec.replicas > 0 && claims.length === CLAIMS.length;
    deployment.status = {
      observedGeneration: deployment.metadata.generation,
      readyReplicas: isRunning ? deployment.spec.replicas : 0,
    };
    if (!isRunning) return remove(named("Pod", "web"));
    assert.ok(
      claims[0].count !== undefined && claims[0].count === claims[1].count,
      "the application runs on empty or partial claims",
    );
    if (named("Pod", "web") === undefined) {
      state.starts.push(claims[0].count);
      add("Pod", "web", applicationPod());
    }
    if (!state.isFrozen) for (const claim of claims) claim.count += 1;
  }

  function runControllers(): void {
    const mounted = all("Pod").flatMap(({ spec: podSpec }) => claimNamesOf(podSpec));
    for (const claim of all(CLAIM))
      if (claim.waitsForPod !== true || mounted.includes(claim.metadata.name))
        claim.status ??= { phase: "Bound" };
    const snapshot =
      state.hasSnapshotController && all("VolumeSnapshot").find(({ status }) => status?.readyToUse !== true);
    if (snapshot) {
      snapshot.count ??= named(CLAIM, snapshot.spec.source.persistentVolumeClaimName).count;
      snapshot.status = { creationTime: "now", readyToUse: snapshot.status !== undefined };
    }
    runJobs();
    runApplication();
  }

  function create(body: Json): Json {
    const object = add(body.kind, body.metadata.name || body.metadata.generateName + uids, body);
    if (body.spec.dataSource) object.count = named("VolumeSnapshot", body.spec.dataSource.name).count;
    if (body.kind !== "Job") return object;
    const { metadata, spec: podSpec } = body.spec.template;
    const labels = { ...metadata.labels, "batch.kubernetes.io/controller-uid": object.metadata.uid };
    const pod = add("Pod", object.metadata.name, {
      metadata: { labels },
      spec: podSpec,
      status: { phase: "Running" },
    });
    const mounted = podSpec.volumes.flatMap(
      (volume: Json) => named(CLAIM, volume.persistentVolumeClaim?.claimName) ?? [],
    );
    running.set(
      pod,
      perform(JSON.parse((podSpec.initContainers ?? podSpec.containers)[0].command[3]).task, mounted),
    );
    return object;
  }

  const collectionOf = ({ kind }: Json) => resourcePath(kind, kind.endsWith("Class") ? null : "shop");
  const at = (path: string) =>
    [...objects].find((each) => `${collectionOf(each)}/${each.metadata.name}` === path);
  function read(url: string): Json {
    const [path = "", selector] = url.split("?labelSelector=");
    if (selector === undefined) return at(path);
    const [key = "", value] = decodeURIComponent(selector).split("=");
    return {
      metadata: { resourceVersion: String(podEvents.length) },
      items: [...objects].filter(
        (each) => collectionOf(each) === path && each.metadata.labels?.[key] === value,
      ),
    };
  }

  function startController(): AbortController {
    const life = new AbortController();
    const call =
      (isWrite: boolean, act: (...args: Json[]) => Json) =>
      async (...args: Json[]) => {
        life.signal.throwIfAborted();
        const body = act(...copyOf(args));
        if (isWrite && strikes("controller")) life.abort();
        if (life.signal.aborted || (isWrite && strikes("response"))) throw new Error("no response");
        return { status: body === undefined ? 404 : 200, body: copyOf(body ?? {}), retryAfterMs: null };
      };
    const exec = call(true, (_target, argv) => (state.isFrozen = argv.join().includes("PAUSE")));
    const api: KubernetesClient = {
      get: call(false, read),
      create: call(true, create),
      apply: call(true, ({ kind, metadata, status }) =>
        Object.assign(named(kind, metadata.name), { status }),
      ),
      mergePatch: call(true, (path, patch) => {
        mergePatch(at(path), patch);
        if (patch.spec) at(path).metadata.generation += 1;
        return at(path);
      }),
      delete: call(true, (path) =>
        [at(path), at(path.replace("apis/batch", "api").replace("/jobs/", "/pods/"))].map((each) =>
          remove(each),
        ),
      ),
      exec: (target, argv) => exec(target, argv).then(() => ({ stdout: "", stderr: "", failure: null })),
      async *follow(path, signal) {
        const since = /resourceVersion=(\d+)/.exec(path)?.[1];
        // This watch ends after each batch of events, so the controller must resume it.
        if (since !== undefined) return yield* state.podWatchResponse ?? podEvents.slice(Number(since));
        yield { type: "BOOKMARK" };
        while (named("Pod", "web") !== undefined && !signal.aborted) await clock.sleep(1_000, signal);
        yield { type: "DELETED", object: applicationPod() };
      },
      close: () => undefined,
    };
    const requests = () =>
      copyOf(all("ApplicationRestoreRequest").filter(({ status }) => !isFinished(status?.phase)));
    const log = startLog("application-backups", "test", clock, () => undefined);
    void runWorker(
      {
        api,
        clock,
        log,
        image: "outlast",
        requests,
        resource: () => copyOf(resource),
        neighbours: () => [resource],
      },
      life.signal,
    );
    return life;
  }

  let controller: AbortController | undefined;
  return {
    state,
    resource,
    deployment,
    add,
    remove,
    all,
    ready: () => resource.status?.conditions.find(({ type }: Json) => type === "Ready") ?? {},
    /** Fails unless `holds` comes true within that virtual time. */
    async until(seconds: number, holds: () => boolean) {
      for (const endMs = nowMs + seconds * 1_000; !holds(); nowMs += 1_000) {
        if (nowMs >= endMs)
          assert.fail(
            `${JSON.stringify(state)}: ${String(holds)}: ${JSON.stringify([resource, ...all("ApplicationRestoreRequest")].map(({ status }) => status))}`,
          );
        runControllers();
        if (controller?.signal.aborted !== false) controller = startController();
        for (const [wake, dueMs] of timers) if (dueMs <= nowMs) wake();
        await setImmediate();
      }
    },
    [Symbol.dispose]: () => controller?.abort(),
  };
}
