// Applies a fault to a lab, holds it and heals it, whatever runs at the sites.
import type { HistoryMark } from "../../../core/history.ts";
import { throwIfInterrupted } from "../../../platform/runtime/interrupted.ts";
import { describeFault } from "../../evidence/text/headline.ts";
import { faultProcessOf, type LabChange } from "../../lab/changes.ts";
import type { LinkFidelity } from "../../lab/link.ts";
import { hostDiskPath } from "../../lab/supervisor/supervisor.ts";
import type { LabTopology } from "../../lab/topology.ts";
import { waitForClusterProcess } from "../kubernetes/cluster-process.ts";
import { startDrillProcess } from "./drill-process.ts";
import { faultPeerOf, type FaultTarget, type LabFault, labSiteNames, sitesHit } from "./faults/fault.ts";
import type { AnyLabContext } from "./request.ts";

/** The lab supervisor reverts a change this long after it should have been healed. */
export const SUPERVISOR_DEADLINE_SPARE_MS = 30_000;
const SYNC_WITHIN_MS = 20_000;

export interface FaultInjection {
  /** The drill's ID. */
  readonly id: string;
  readonly fault: LabFault;
  readonly target: FaultTarget;
  /** The longest time for which the fault may be held. */
  readonly longestMs: number;
}

export interface InjectedFault extends FaultInjection {
  readonly changes: readonly LabChange[];
  /** CLOCK_MONOTONIC before the first change was applied, and before the first was reverted. */
  readonly appliedNs: bigint;
  readonly healedNs: bigint;
  /** The accuracy of the links until the heal. */
  readonly fidelity: LinkFidelity;
}

/** The fault is healed when `hold` resolves. */
export async function injectFault(
  injection: FaultInjection,
  { lab, topology, clock, signal, onProgress }: AnyLabContext,
  hold: (appliedNs: bigint) => Promise<void>,
): Promise<InjectedFault> {
  const { id, fault, target, longestMs } = injection;
  const changes = [...fault.changes(target, topology)];
  const commands = changes.filter((change) => change.kind === "run-command");
  const deadlineMs =
    Math.max(longestMs, ...commands.map(({ withinMs }) => withinMs)) + SUPERVISOR_DEADLINE_SPARE_MS;
  const { prelude } = fault;
  const preludeId = `${id}-prelude`;
  if (prelude !== undefined) {
    const request = { id: preludeId, fault: `before ${fault.kind}`, target: target.site, deadlineMs };
    await lab.call("apply", { ...request, changes: [...prelude.changes(target, topology)] }, signal);
    await clock.sleep(prelude.ms, signal);
    throwIfInterrupted(signal);
  }
  const applied = await lab.call(
    "apply",
    { id, fault: fault.kind, target: target.site, changes, deadlineMs },
    signal,
  );
  const appliedNs = BigInt(applied.beforeNs);
  if (prelude !== undefined) await lab.call("heal", { id: preludeId, because: "the fault began" }, signal);
  const peerField = fault.takesPeer === true ? { peer: faultPeerOf(target, topology) } : {};
  onProgress({
    kind: "fault",
    description: describeFault({ scenario: fault.kind, site: target.site, ...peerField }),
    atNs: appliedNs,
  });
  await hold(appliedNs);
  for (const { host } of commands)
    await waitForClusterProcess(
      lab,
      host,
      faultProcessOf(id),
      AbortSignal.any([signal, AbortSignal.timeout(deadlineMs)]),
    );
  throwIfInterrupted(signal);
  const fidelity = await lab.call("fidelity", { reset: false }, signal);
  const healed = await lab.call("heal", { id, because: "the hold time elapsed" }, signal);
  const healedNs = BigInt(healed.beforeNs);
  onProgress({ kind: "heal", description: "healed; waiting for all sites to catch up", atNs: healedNs });
  return { ...injection, changes, appliedNs, healedNs, fidelity };
}

/** Returns the history's marks of the fault and of its heal. */
export const faultMarks = (
  { fault: { kind: name }, target: { site }, appliedNs, healedNs }: InjectedFault,
  hitsLeader: boolean,
  originNs: bigint,
): [HistoryMark, HistoryMark] => [
  { mark: "fault", at: Number(appliedNs - originNs), name, site, detail: { hitsLeader } },
  { mark: "heal", at: Number(healedNs - originNs), name, site },
];

/** Returns the sites that must catch up after the heal. After other faults, being able to commit is enough. */
export function lostSites(fault: LabFault, target: FaultTarget, topology: LabTopology): readonly string[] {
  if (fault.effect === "workload-gone") return labSiteNames(topology);
  return fault.effect === "site-unreachable" ? sitesHit(fault, target, topology) : [];
}

/**
 * Flushes the sites' bootstrap writes to disk before a power loss, as on machines that have been running for a while.
 * Later client writes are durable only if the engine fsyncs them.
 */
export async function syncSiteDisks(
  { seed }: { readonly seed: number },
  context: AnyLabContext,
): Promise<void> {
  const sites = context.topology.hosts.filter((host) => host.kind === "site");
  await Promise.all(
    sites.map(async (host) => {
      const argv = ["sync", "-f", hostDiskPath(host)];
      const sync = await startDrillProcess({ host: host.name, name: `sync-${seed}` }, argv, context);
      await sync.succeeded(SYNC_WITHIN_MS);
    }),
  );
}
