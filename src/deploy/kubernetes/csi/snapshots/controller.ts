// Serves the snapshots of one site on this node. A copy can take minutes, so this loop is separate from the site's.
import { passScheduler } from "../../../../platform/runtime/alarm.ts";
import { errorMessage } from "../../../../platform/runtime/error-message.ts";
import {
  changeCopy,
  isCurrentRecord,
  queryExport,
  readSiteRecord,
} from "../../../../storage/volumes/claims/site-directory.ts";
import { resourcePath } from "../../api-client.ts";
import { type Informer, startInformer } from "../../informer.ts";
import { problemLog } from "../../multicluster/problem-log.ts";
import { startKubernetesEventRecorder } from "../../traffic/event-recorder.ts";
import { type DriverContext, explainDriverError, OBSOLETE, requireSuccess } from "../cluster-writer.ts";
import type { PlanName } from "../names.ts";
import type { ClaimSummary } from "../summaries.ts";
import { decideSnapshots, type SnapshotAction } from "./decide-snapshots.ts";
import { summariseContent, summariseSnapshot } from "./summaries.ts";

const PASS_MS = 3_000;
const RETRY_MS = 60_000;

export function startSnapshotController(
  context: DriverContext,
  name: PlanName,
  directory: string,
  claims: Informer<ClaimSummary>,
): AsyncDisposable {
  const { api, writer, clock, log } = context;
  const schedule = passScheduler(clock);
  const onChange = () => schedule.scheduleWithin(0);
  const stop = new AbortController();
  const { signal } = stop;
  const stack = new AsyncDisposableStack();
  const watched = {
    api,
    selector: "",
    clock,
    log,
    onChange,
    explain: explainDriverError,
    mayBeMissing: true,
  } as const;
  const contents = stack.use(
    startInformer({ ...watched, kind: "VolumeSnapshotContent", namespace: null, reduce: summariseContent }),
  );
  const snapshots = stack.use(
    startInformer({
      ...watched,
      kind: "VolumeSnapshot",
      namespace: name.namespace,
      reduce: summariseSnapshot,
    }),
  );
  const events = stack.use(startKubernetesEventRecorder(context));
  const failures = new Map<string, string>();
  let retryAtMs = 0;

  async function act(action: SnapshotAction): Promise<void> {
    if (action.kind === "bind") await writer.createVolume(action.volume);
    if (action.kind === "patch") {
      const { content, patch } = action;
      const path = resourcePath("VolumeSnapshotContent", null, content, "status" in patch ? "status" : "");
      requireSuccess(`VolumeSnapshotContent ${content}`, await api.mergePatch(path, patch, signal), OBSOLETE);
    }
    if (action.kind === "mark-unready") {
      const path = resourcePath("VolumeSnapshot", name.namespace, action.snapshot, "status");
      requireSuccess(
        `VolumeSnapshot ${action.snapshot}`,
        await api.mergePatch(path, { status: { readyToUse: false } }, signal),
        OBSOLETE,
      );
    }
    if (action.kind !== "change") return;
    await changeCopy(directory, action.change, signal).catch((cause: unknown) => {
      if (failures.size === 0) retryAtMs = clock.nowMs() + RETRY_MS;
      failures.set(action.change.name, `${errorMessage(cause)}; the driver tries again within a minute`);
    });
    onChange();
  }

  async function pass(): Promise<string | null> {
    const record = await readSiteRecord(directory);
    // Without a current list of claims, every clone would look abandoned.
    if (record === null || !isCurrentRecord(record) || claims.staleReason() !== null) return null;
    if (clock.nowMs() >= retryAtMs) failures.clear();
    const actions = decideSnapshots({
      ...name,
      site: record.site,
      listedClaims: record.claims,
      exported: await queryExport(directory, signal),
      contents: [...contents.objects.values()],
      snapshots: [...snapshots.objects.values()],
      claims: [...claims.objects.values()],
      failures,
      now: clock.wall(),
    });
    events.record(actions.filter((action) => action.kind === "event"));
    // The decisions are out of date after a copy, so a pass makes at most one.
    const change = actions.find(({ kind }) => kind === "change");
    const results = await Promise.allSettled(
      actions.filter((each) => each.kind !== "change" || each === change).map(act),
    );
    const rejected = results.find((each) => each.status === "rejected");
    return rejected === undefined ? ([...failures.values()][0] ?? null) : errorMessage(rejected.reason);
  }

  const subject = `snapshots of plan ${name.namespace}/${name.plan}`;
  const logProblem = problemLog(log, `${subject} are being served`);
  const running = (async () => {
    for (; !signal.aborted; await schedule.wait(signal)) {
      schedule.begin(PASS_MS);
      const failure = await pass().catch(errorMessage);
      if (!signal.aborted) logProblem(failure === null ? null : `${subject}: ${failure}`);
    }
  })();
  stack.defer(async () => {
    stop.abort();
    await running;
  });
  return stack;
}
