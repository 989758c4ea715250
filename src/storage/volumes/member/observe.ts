// Observes a member on a volume: the local one through its volume host, and those of other sites over the network.
import type { Reading } from "../../../core/outcome.ts";
import { VOLUME_PORT } from "../../../core/plan/plan.ts";
import type {
  ObservedMember,
  MemberLocation,
  MemberSpec,
  MemberObservation,
  ReplicatedMember,
} from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { queryPeerStatus } from "../synchronous/peer-status.ts";
import { queryVolumeHostStatus, type VolumeHostStatus } from "./host-api.ts";
import type { VolumeHostTask } from "./host-task.ts";
import { pendingRestartProblems } from "./pending-restart.ts";
import { secondaryObservation, primaryObservation, blockedFlushObservation } from "./replication-view.ts";
import { volumePeerOf, volumeSecretFile } from "./peers.ts";

export const areFlushesWaiting = ({ acknowledgement, replica: status }: VolumeHostStatus): boolean =>
  acknowledgement.count > 0 && status.link !== "whole";

/** Observes another site's replica over the network. */
export function remoteVolumeObserver(member: MemberLocation, clock: Clock): ObservedMember & AsyncDisposable {
  return {
    async observe(signal): Promise<Reading<MemberObservation>> {
      const sinceMs = clock.nowMs();
      const secret = await readText(volumeSecretFile(member));
      if (secret === null)
        return { kind: "unknown", reason: "the volume's shared secret is not available yet", sinceMs };
      try {
        const {
          leads,
          content,
          life: history,
        } = await queryPeerStatus(
          { host: member.address, port: VOLUME_PORT },
          Buffer.from(secret.trim()),
          clock,
          signal,
        );
        const observed = {
          replica: { life: history, content, link: "away", role: leads ? "leads" : "follows" },
          engine: leads ? "serves" : "none",
          acknowledgement: { count: 0, members: [] },
        } as const;
        return {
          kind: "known",
          value: secondaryObservation(observed, volumePeerOf(member)),
          atMs: clock.nowMs(),
        };
      } catch (cause) {
        return { kind: "unknown", reason: errorMessage(cause), sinceMs };
      }
    },
    [Symbol.asyncDispose]: async () => undefined,
  };
}

interface LocalVolumeObserver extends Pick<ReplicatedMember, "observe"> {
  /** Returns null if the volume host does not respond. */
  hostStatus(signal: AbortSignal): Promise<VolumeHostStatus | null>;
  observeEngine(host: VolumeHostStatus, signal: AbortSignal): Promise<Reading<MemberObservation>>;
}

export function localVolumeObserver(
  member: MemberSpec,
  engine: ReplicatedMember,
  plannedTask: VolumeHostTask,
  clock: Clock,
): LocalVolumeObserver {
  const peerOf = (host: VolumeHostStatus) => volumePeerOf(member, host.replica.source);
  const hostStatus = (signal: AbortSignal): Promise<VolumeHostStatus | null> =>
    // oxlint-disable-next-line outlast/no-discarded-error -- The observation then says that the volume host does not answer.
    queryVolumeHostStatus(member.memberDirectory, signal).catch(() => null);

  async function observe(signal: AbortSignal): Promise<Reading<MemberObservation>> {
    const sinceMs = clock.nowMs();
    const host = await hostStatus(signal);
    if (host === null) return { kind: "unknown", reason: "the volume process does not respond", sinceMs };
    const withPending = (observation: MemberObservation): MemberObservation => {
      const pending = pendingRestartProblems(host.settings, plannedTask);
      return pending.length === 0
        ? observation
        : { ...observation, problems: [...(observation.problems ?? []), ...pending] };
    };
    if (host.engine !== "serves")
      return {
        kind: "known",
        value: withPending(secondaryObservation(host, peerOf(host))),
        atMs: clock.nowMs(),
      };
    const observed = await observeEngine(host, signal);
    if (observed.kind === "unknown") return observed;
    return { ...observed, value: withPending(primaryObservation(observed.value, host, peerOf(host))) };
  }

  /**
   * An engine whose flush is waiting for the peer may not respond at all. The wait must be reported, or nothing would
   * end it.
   */
  async function observeEngine(
    host: VolumeHostStatus,
    signal: AbortSignal,
  ): Promise<Reading<MemberObservation>> {
    const observed = await engine.observe(signal);
    return observed.kind === "unknown" && areFlushesWaiting(host)
      ? { kind: "known", value: blockedFlushObservation(member.name), atMs: clock.nowMs() }
      : observed;
  }

  return { hostStatus, observe, observeEngine };
}
