// Serves one site on this node: observes its directory and its namespace, decides (decide-claims.ts), and acts.
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { passScheduler } from "../../../platform/runtime/alarm.ts";
import {
  isCurrentRecord,
  isGateOpen,
  readSiteRecord,
  watchSiteFiles,
} from "../../../storage/volumes/claims/site-directory.ts";
import { startInformer } from "../informer.ts";
import { problemLog } from "../multicluster/problem-log.ts";
import { startKubernetesEventRecorder } from "../traffic/event-recorder.ts";
import { type DriverContext, explainDriverError } from "./cluster-writer.ts";
import { type ClaimDecisions, decideClaims } from "./decide-claims.ts";
import { type LocalSite, openLocalSite } from "./local-site.ts";
import { type PlanName, primaryLabel } from "./names.ts";
import { startSnapshotController } from "./snapshots/controller.ts";
import { openStartChecks } from "./start-check/checks.ts";
import { type PodSummary, summariseClaim, summarisePod, summariseStatefulSet } from "./summaries.ts";

export interface SiteController
  extends AsyncDisposable,
    Pick<LocalSite, "publications" | "publish" | "forget"> {
  findPod(uid: string): PodSummary | undefined;
}

const PASS_MS = 1_000;
/** A sandbox appears without an event, so passes are frequent for a while after a publication. */
const STARTING = { passMs: 100, forMs: 30_000 };
const DRIVER_REMEDY =
  "if that lasts, ask an administrator to check the API server and the log of DaemonSet outlast-csi";

export async function startSiteController(
  context: DriverContext,
  name: PlanName,
  directory: string,
): Promise<SiteController> {
  const { api, writer, node, clock, log } = context;
  const site = await openLocalSite(directory, clock);
  const schedule = passScheduler(clock);
  const onChange = () => schedule.scheduleWithin(0);
  const stop = new AbortController();
  await using stack = new AsyncDisposableStack();
  stack.use(watchSiteFiles(directory, ["exportSocket", "draining"], onChange));
  const watched = {
    api,
    namespace: name.namespace,
    selector: "",
    clock,
    log,
    onChange,
    explain: explainDriverError,
  };
  const claims = stack.use(
    startInformer({ ...watched, kind: "PersistentVolumeClaim", reduce: summariseClaim }),
  );
  const pods = stack.use(startInformer({ ...watched, kind: "Pod", reduce: summarisePod }));
  const statefulSets = stack.use(
    startInformer({ ...watched, kind: "StatefulSet", reduce: summariseStatefulSet }),
  );
  const events = stack.use(startKubernetesEventRecorder(context));
  const startChecks = stack.use(openStartChecks(context));
  stack.use(startSnapshotController(context, name, directory, claims));
  const findPod = (uid: string) => [...pods.objects.values()].find((pod) => pod.uid === uid);
  /** Pod UID → the sandbox whose fence the kubelet has been told of. */
  const marked = new Map<string, number>();
  let startingUntilMs = 0;
  let writing: Promise<void> | null = null;
  let isWriteDue = false;
  let writeFailure: string | null = null;

  async function write(isPrimary: boolean, { volumesToCreate, podsToDelete }: ClaimDecisions): Promise<void> {
    await writer.setNodeLabel(primaryLabel(name), isPrimary); // first, so that no replacement comes to this node
    for (const pod of podsToDelete) await writer.deletePod(pod);
    for (const uid of marked.keys()) if (findPod(uid) === undefined) marked.delete(uid);
    for (const publication of site.publications()) {
      const { uid, sandboxPid } = publication;
      const pod = findPod(uid);
      if (pod === undefined || sandboxPid === null || marked.get(uid) === sandboxPid) continue;
      if (!(await isGateOpen(directory, directory, publication))) continue;
      await writer.markFenced(pod, sandboxPid);
      marked.set(uid, sandboxPid);
    }
    for (const volume of volumesToCreate) await writer.createVolume(volume);
  }

  /** An API server that hangs must not hold up the passes. */
  function writeInBackground(isPrimary: boolean, decisions: ClaimDecisions): void {
    isWriteDue = writing !== null;
    writing ??= write(isPrimary, decisions)
      .then(
        () => null,
        (cause: unknown) => `the CSI driver cannot write to the API server: ${errorMessage(cause)}`,
      )
      .then((failure) => {
        [writing, writeFailure] = [null, failure];
        if (isWriteDue && failure === null) onChange();
      });
  }

  /** Returns why the driver cannot do its work, or null. */
  async function pass(): Promise<string | null> {
    const exported = await site.refresh();
    const publications = site.publications(); // before any wait, so that none is newer than `exported`
    const stored = await readSiteRecord(directory);
    const record = stored !== null && isCurrentRecord(stored) ? stored : null;
    const decisions = decideClaims({
      ...name,
      node,
      record,
      exported,
      publications,
      claims: [...claims.objects.values()],
      pods: [...pods.objects.values()],
      statefulSets: [...statefulSets.objects.values()],
      startChecks: startChecks.results,
      now: clock.wall(),
    });
    const failure =
      (claims.staleReason() ?? pods.staleReason() ?? statefulSets.staleReason())?.message ??
      context.registrationFailure() ??
      writeFailure ??
      (record === null ? "the CSI driver has not heard from the site's agent" : null);
    await site.report(
      failure === null ? decisions.problems : [{ cause: failure, remedy: DRIVER_REMEDY }],
      ({ uid, address }) => (pods.unsyncedReason() === null ? (findPod(uid)?.address ?? null) : address),
    );
    startChecks.keepChecking(decisions.podsToCheck);
    events.record(decisions.events);
    writeInBackground(exported !== null, decisions);
    if (clock.nowMs() < startingUntilMs && publications.some(({ uid }) => !marked.has(uid)))
      schedule.scheduleWithin(STARTING.passMs);
    return failure;
  }

  const subject = `plan ${name.namespace}/${name.plan}`;
  const logProblem = problemLog(log, `${subject}: its claims are being served`);
  const running = (async () => {
    for (; !stop.signal.aborted; await schedule.wait(stop.signal)) {
      schedule.begin(PASS_MS);
      const failure = await pass().catch(errorMessage);
      logProblem(failure === null ? null : `${subject}: ${failure}`);
    }
  })();
  stack.defer(async () => {
    stop.abort();
    await running;
    await writing;
  });
  const owned = stack.move();
  return {
    publications: site.publications,
    forget: site.forget,
    findPod,
    async publish(request) {
      await site.publish(request);
      startingUntilMs = clock.nowMs() + STARTING.forMs;
      onChange();
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
