// Assembles the etcd driver.
import { join } from "node:path";
import { type Clock, systemClock } from "../../platform/runtime/clock.ts";
import { startEtcdClient } from "../../platform/protocols/etcd/client.ts";
import { listDirectory } from "../../platform/runtime/files/files.ts";
import type { Engine } from "../contracts/engine.ts";
import {
  checkEtcdAdmission,
  type EtcdPeer,
  oldestRunningVersion,
  readEtcdDataVersion,
} from "./cluster/admission.ts";
import { requireCatchUp } from "./cluster/catch-up.ts";
import { etcdEngineClient } from "./client.ts";
import { etcdLearnerAdmission } from "./cluster/learner-admission.ts";
import { etcdLaunch } from "./launch.ts";
import { attachEtcd } from "./member.ts";
import {
  listEtcdMembers,
  readEtcdMembershipState,
  moveEtcdLeader,
  removeEtcdMember,
  replaceEtcdMember,
  readRegisteredEtcdSites,
} from "./cluster/membership.ts";
import { ETCD_PORTS, type EtcdPorts } from "./ports.ts";
import { type EtcdProvisionOptions, provisionEtcd } from "./provision/provision.ts";
import { compactEtcd, defragmentEtcd, readEtcdSpace } from "./cluster/space.ts";
import { becomeSoleEtcdVoter } from "./cluster/sole-voter.ts";

export interface EtcdOptions extends EtcdProvisionOptions {
  readonly clock?: Clock;
  /** The members' ports, if they differ from those of a workload's etcd. */
  readonly ports?: EtcdPorts;
  /** The other members. A new member will get their data, so it needs a version that suits theirs. */
  readonly peers?: readonly EtcdPeer[];
  /** Until a majority of this many sites vote, a new member joins as a learner, which `leadership` can then promote. */
  readonly siteCount?: number;
  /** The member joins as a learner in any case, because its peer port may be unreachable. Release 0.1.0 promotes none. */
  readonly joinsAsLearner?: boolean;
  /** A follower that lags behind the log has no quorum. A workload's members are checked by commit probes instead. */
  readonly checksCatchUp?: boolean;
  /** For tests: a small quota that is quickly reached. */
  readonly quotaBytes?: number;
}

export function etcdEngine(options: EtcdOptions): Engine {
  const { clock = systemClock, ports = ETCD_PORTS, quotaBytes } = options;
  const siteCount = options.joinsAsLearner === true ? Infinity : options.siteCount;
  return {
    kind: "etcd",
    provision: async (version, signal, dataFolder) =>
      provisionEtcd(
        version,
        signal,
        options,
        (dataFolder === undefined ? null : await readEtcdDataVersion(dataFolder)) ??
          (await oldestRunningVersion(options.peers ?? [], signal, ports)),
      ),
    launch: (installed, member, plan) => etcdLaunch(installed, member, plan, ports, quotaBytes),
    hasData: async (dataFolder) =>
      (await listDirectory(join(dataFolder, "member", "wal"))).some((name) => name.endsWith(".wal")),
    attach(member) {
      const etcd = startEtcdClient(member.address, ports.client);
      const attached = attachEtcd(member, clock, etcd, quotaBytes);
      const read = async (signal: AbortSignal) =>
        (await listEtcdMembers(etcd, { signal, requireLeader: true })).kind === "done";
      return options.checksCatchUp === true ? requireCatchUp(attached, read, clock, member) : attached;
    },
    client: etcdEngineClient,
    membership: {
      peerPort: ports.peer,
      membershipState: (member, signal) => readEtcdMembershipState(member, signal, clock, ports),
      replace: (lostMember, signal) => replaceEtcdMember(lostMember, signal, clock, ports, siteCount),
      registeredSites: (member, sites, signal) => readRegisteredEtcdSites(member, sites, signal, ports),
      startRefusal: (installed, member, reportedVersions, signal) =>
        checkEtcdAdmission(installed, member, reportedVersions, signal, ports),
    },
    leadership: {
      moveLeader: (leader, to, signal) => moveEtcdLeader(leader, to, signal, ports),
      stepTowardsSoleVoter: (member, signal) => becomeSoleEtcdVoter(member, signal, ports),
      admitLearner: etcdLearnerAdmission(ports, clock),
      removeMember: (through, site, signal) => removeEtcdMember(through, site, signal, ports),
    },
    space: {
      poll: (member, signal) => readEtcdSpace(member.members, signal, ports, quotaBytes),
      compact: (member, signal) => compactEtcd(member.members, signal, ports),
      defragment: (member, signal) => defragmentEtcd(member, signal, ports),
    },
  };
}
