// Derives the problems of `outlast volume drbd status` from the state of a DRBD resource. Pure.
import { failing, type Problem } from "../../../core/problem.ts";
import type { DrbdPeer, DrbdStatus } from "./status.ts";

function diskProblem({ disk, hasLostDisk }: Pick<DrbdPeer, "disk" | "hasLostDisk">): Problem | null {
  if (hasLostDisk || disk === "Failed")
    return failing("DISK_ERROR", "the disk failed or was detached", "repair it, then run 'drbdadm attach'");
  if (disk === "UpToDate" || disk === "Diskless") return null;
  return failing("WRITES_UNPROTECTED", `the disk is ${disk}`, "follow the resync with 'drbdadm status'");
}

function peerProblem(peer: DrbdPeer): Problem | null {
  if (!peer.isConnected)
    return failing(
      "WRITES_UNPROTECTED",
      "the site is disconnected",
      "check the site and the network, then run 'drbdadm adjust' at both ends",
    );
  // DRBD leaves a disk UpToDate when an online verification finds differences.
  if (peer.disk === "UpToDate" && peer.lacksBytes > 0)
    return failing(
      "WRITES_UNPROTECTED",
      `${peer.lacksBytes} bytes are out of sync, although the disk is UpToDate`,
      "resynchronise the secondary as the DRBD User's Guide describes for online verification",
    );
  return diskProblem(peer);
}

function availabilityProblem({ role, hasMajority, isSuspended, others }: DrbdStatus): Problem | null {
  const unavailable = (cause: string, remedy: string) => failing("WORKLOAD_UNAVAILABLE", cause, remedy);
  if (!hasMajority)
    return unavailable("no quorum: writes are refused at this site", "bring another site back");
  if (isSuspended) return unavailable("I/O is suspended", "see 'drbdsetup status --verbose' for the reason");
  if (role === "leads" || others.some(({ leads }) => leads)) return null;
  return unavailable("no connected site is the primary", "run 'outlast volume drbd promote' at a data site");
}

const NOT_FENCED = failing(
  "WRITES_UNPROTECTED",
  "NOT FENCED: split brain is possible, because two sites could accept writes at once",
  "install the configuration from 'outlast volume drbd config' at every site, then run 'drbdadm adjust'",
);

export const drbdProblems = (status: DrbdStatus): Problem[] =>
  [
    availabilityProblem(status),
    status.isFenced ? null : NOT_FENCED,
    diskProblem(status),
    ...status.others.map((peer) => {
      const problem = peerProblem(peer);
      return problem && { ...problem, where: peer.site };
    }),
  ].filter((problem) => problem !== null);
