// Extends a site's fence to the pods that use its claims. A pod's gate, without which none of its containers can mount
// a claim, opens only after the pod's own fence has accepted a renewal (docs/adr/0082).
import { open, rm, symlink } from "node:fs/promises";
import { done, type Outcome } from "../../../core/outcome.ts";
import { definiteFailure } from "../../../engines/shared/failures.ts";
import type { Fence, FenceTimings } from "../../../failover/fence/contract.ts";
import { type PodFence, startPodFence } from "../../../failover/fence/pods/pod-fence.ts";
import { isProcessOfPod } from "../../../platform/linux/pod-processes.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { listDirectory, makeDirectory } from "../../../platform/runtime/files/files.ts";
import { passScheduler } from "../../../platform/runtime/alarm.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import {
  gatePath,
  gateTarget,
  isGateOpen,
  type Publication,
  readDriverRecord,
  type SitePodPaths,
  siteFiles,
  watchSiteFiles,
} from "../../../storage/volumes/claims/site-directory.ts";

export interface FencedPodsOptions {
  readonly paths: SitePodPaths;
  readonly timings: FenceTimings;
  readonly clock: Clock;
  /** Called after each pass, with the reasons why pods are not fenced. */
  readonly report: (failures: readonly string[]) => void;
}

interface FencedPod {
  readonly sandboxPid: number;
  readonly fence: PodFence;
  readonly resources: AsyncDisposableStack;
  /** "confirmed" from the first accepted renewal. A pod that is being released gets no further one. */
  state: "new" | "confirmed" | "releasing";
}

const PASS_MS = 1_000;
const UNFENCED_TRAFFIC =
  "A pod with a claim can keep its own fence open on purpose, and its packet sockets and Unix sockets are not fenced.";

/** Takes ownership of `site`. */
export async function withFencedPods(
  site: Fence,
  { paths, timings, clock, report }: FencedPodsOptions,
): Promise<Fence> {
  const pods = new Map<string, FencedPod>();
  const oneAtATime = serialQueue();
  const schedule = passScheduler(clock);
  const stop = new AbortController();
  let currentEpoch: number | null = null;
  const closeGate = (uid: string) => rm(gatePath(paths.site, uid), { force: true });

  async function attach({ uid, epoch }: Publication, sandboxPid: number): Promise<void> {
    await using resources = new AsyncDisposableStack();
    const namespace = resources.use(await open(`${paths.proc}/${sandboxPid}/ns/net`));
    // The process ID may have been reused before the namespace was opened.
    if (!(await isProcessOfPod(paths.proc, sandboxPid, uid))) return;
    const fence = resources.use(
      await startPodFence(`/proc/${process.pid}/fd/${namespace.fd}`, epoch, timings),
    );
    pods.set(uid, { sandboxPid, fence, resources: resources.move(), state: "new" });
  }

  async function release(uid: string): Promise<void> {
    await closeGate(uid);
    const pod = pods.get(uid);
    if (pod === undefined) return;
    pod.state = "releasing";
    await pod.fence.close();
    pods.delete(uid);
    await pod.resources.disposeAsync();
  }

  async function converge(
    uid: string,
    publication: Publication | undefined,
    nodeDirectory: string,
  ): Promise<void> {
    const pid = publication?.sandboxPid ?? null;
    if (publication === undefined || pid === null || !(await isProcessOfPod(paths.proc, pid, uid)))
      return await release(uid);
    const pod = pods.get(uid);
    if (pod === undefined) return await attach(publication, pid);
    if (pod.sandboxPid !== pid || pod.state === "releasing" || !(await pod.fence.isInstalled())) {
      await release(uid);
      return await attach(publication, pid);
    }
    if (pod.state === "new" || (await isGateOpen(paths.site, nodeDirectory, publication))) return;
    await closeGate(uid);
    await symlink(gateTarget(nodeDirectory, publication), gatePath(paths.site, uid));
  }

  async function convergeAll(): Promise<string[]> {
    const { publications = [], nodeDirectory = "" } = (await readDriverRecord(paths.site)) ?? {};
    const published = new Map(publications.map((each) => [each.uid, each]));
    const gates = await listDirectory(await makeDirectory(siteFiles(paths.site).gates));
    const failures: string[] = [];
    for (const uid of new Set([...published.keys(), ...pods.keys(), ...gates]))
      await oneAtATime(() => converge(uid, published.get(uid), nodeDirectory)).catch((cause: unknown) =>
        failures.push(`pod ${uid}: ${errorMessage(cause)}`),
      );
    return failures;
  }

  async function pass(): Promise<void> {
    schedule.begin(PASS_MS);
    report(await convergeAll().catch((cause: unknown) => [errorMessage(cause)]));
  }

  async function closePods(): Promise<Outcome> {
    const results = await Promise.allSettled([...pods.values()].map(({ fence }) => fence.close()));
    const failed = results.find((each) => each.status === "rejected");
    return failed === undefined
      ? done(undefined)
      : definiteFailure(
          "CLAIMS_NOT_READY",
          `cannot close a pod's fence: ${errorMessage(failed.reason)}`,
          paths.site,
          "no action is needed: it closes when its lease expires",
        );
  }

  const renewed = () => [...pods.values()].filter(({ state }) => state !== "releasing");

  await using stack = new AsyncDisposableStack();
  stack.use(site);
  stack.use(watchSiteFiles(paths.site, ["driver"], () => schedule.scheduleWithin(0)));
  await pass(); // `close` must cover the pods that an earlier agent has renewed
  const running = (async () => {
    for (await schedule.wait(stop.signal); !stop.signal.aborted; await schedule.wait(stop.signal))
      await pass();
  })();
  stack.defer(async () => {
    stop.abort();
    await running;
    await closePods(); // if this fails, the kernel's timers close them
    for (const { resources } of pods.values()) await resources.disposeAsync();
  });
  const owned = stack.move();
  return {
    ...site,
    unfencedTraffic: [...site.unfencedTraffic, UNFENCED_TRAFFIC],
    beginEpoch(epoch, signal) {
      currentEpoch = epoch;
      return site.beginEpoch(epoch, signal);
    },
    async ticket(nonce) {
      const epoch = currentEpoch;
      if (epoch !== null) await Promise.all(renewed().map(({ fence }) => fence.ticket(nonce, epoch)));
      return await site.ticket(nonce);
    },
    async confirm(nonce, epoch) {
      const outcome = await site.confirm(nonce, epoch);
      if (outcome.kind !== "done") return outcome;
      const confirmPod = async (pod: FencedPod) => {
        if (!(await pod.fence.confirm(nonce, epoch)) || pod.state !== "new") return;
        pod.state = "confirmed";
        schedule.scheduleWithin(0);
      };
      await Promise.all(renewed().map(confirmPod));
      return outcome;
    },
    async close(signal) {
      currentEpoch = null;
      const [ofSite, ofPods] = await Promise.all([site.close(signal), oneAtATime(closePods)]);
      return ofSite.kind === "done" ? ofPods : ofSite;
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}
