// Sets up a lab site as a Kubernetes node or control plane, with its own cgroups, mounts and host name. What Kubernetes writes under
// /etc and /var goes to the site's disk, and the host's directories stay unchanged. Pure.
import { shellQuote } from "../../../core/text/shell-quote.ts";
import { NODE_SITES_DIRECTORY } from "../../../storage/volumes/claims/site-directory.ts";
import { hostDiskPath } from "../../lab/supervisor/supervisor.ts";
import type { LabHost, LabMachine } from "../../lab/topology.ts";
import { type CgroupLayout, inCgroups, mountCgroupsScript } from "../../../platform/linux/cgroups.ts";
import { type LabCluster, KUBE_ETCD_BINARY, NODE_WORKLOAD_DIRECTORY } from "./cluster.ts";

/** Directories that are covered by a writable overlay. */
const OVERLAID_DIRECTORIES = ["/etc", "/var/lib", "/var/log"];
/** Directories that are bind-mounted from the disk, because container layers cannot be on an overlay. */
const BIND_MOUNTS = {
  "/var/lib/containerd": "containerd",
  "/var/lib/kubelet": "kubelet",
};
/** Directories that need a private tmpfs: all sites share the lab's /run, and pod addresses do not outlast a boot. */
const PRIVATE_TMPFS = ["/run/containerd", "/run/runc", "/run/netns", "/var/lib/cni", NODE_SITES_DIRECTORY];
/**
 * The kubelet would set these sysctls for the whole host. They are faked with the values it wants, so it changes
 * nothing.
 */
const FAKED_SYSCTLS = {
  "vm/overcommit_memory": 1,
  "vm/panic_on_oom": 0,
  "kernel/panic": 10,
  "kernel/panic_on_oops": 1,
  "kernel/keys/root_maxkeys": 1_000_000,
  "kernel/keys/root_maxbytes": 25_000_000,
};

/**
 * A site's CPU shares. A cgroup is weighted like a single process, so three clusters would otherwise get less CPU than
 * their clients. This equals the shares of a site's agent, database, front-end and DNS server in an ordinary lab
 * (docs/adr/0002).
 */
const SHARES_OF_SITE = 2 * 1024 + 2 * 423;

const overlayScript = (data: string) => (directory: string) => {
  const layer = `${data}/layers${directory}`;
  return [
    `mkdir -p ${layer}/upper ${layer}/work`,
    `mount -t overlay -o lowerdir=${directory},upperdir=${layer}/upper,workdir=${layer}/work outlast ${directory}`,
  ];
};

/** Returns a lab host that is not a site, but has its own /etc. The script runs when the host starts. */
export const hostWithOwnEtc = (host: LabHost, script: readonly string[]): LabMachine => ({
  enter: [],
  prepare: [...overlayScript(hostDiskPath(host))("/etc"), ...script].join("\n"),
});

export interface MachineSetup {
  readonly hostname: string;
  readonly hierarchies: CgroupLayout;
  /** The machine's directory on the site's disk. */
  readonly data: string;
  /** Shell lines that run before the directories are bound. */
  readonly overlayLines: readonly string[];
  /** Directories to mount besides those of containerd and the kubelet: path → name below `data`. */
  readonly bindMounts: Readonly<Record<string, string>>;
}

/** Returns the shell lines that every machine runs first, in its new namespaces. */
export const prepareMachine = ({
  hostname,
  hierarchies,
  data,
  overlayLines,
  bindMounts,
}: MachineSetup): string[] => [
  `hostname ${hostname}`,
  "umount -l /sys",
  "mount -t sysfs outlast /sys",
  ...mountCgroupsScript(hierarchies),
  ...overlayLines,
  ...Object.entries({ ...BIND_MOUNTS, ...bindMounts }).flatMap(([directory, subpath]) => [
    `mkdir -p ${data}/${subpath} ${directory}`,
    `mount --bind ${data}/${subpath} ${directory}`,
  ]),
  ...PRIVATE_TMPFS.flatMap((directory) => [
    `mkdir -p ${directory}`,
    `mount -t tmpfs -o mode=755 outlast ${directory}`,
  ]),
  `mkdir -p ${data}/settings`,
  ...Object.entries(FAKED_SYSCTLS).flatMap(([path, value]) => {
    const file = `${data}/settings/${path.replaceAll("/", "-")}`;
    return [`echo ${value} > ${file}`, `mount --bind ${file} /proc/sys/${path}`];
  }),
  "echo 1 > /proc/sys/net/ipv4/ip_forward",
  "mount --make-rshared /", // Later mounts must propagate for containers' volumes.
];

const prepareSite = ({ name, address, data }: LabCluster, { hierarchies, etcd }: MachineParts): string[] => [
  ...prepareMachine({
    hostname: name,
    hierarchies,
    data,
    overlayLines: OVERLAID_DIRECTORIES.flatMap(overlayScript(data)),
    bindMounts: { [NODE_WORKLOAD_DIRECTORY]: "workload" },
  }),
  `ln -sfn ${shellQuote(etcd)} ${data}/${KUBE_ETCD_BINARY}`,
  // No name of this cluster is looked up through the host's resolver.
  "rm -f /etc/hosts /etc/resolv.conf",
  `printf '127.0.0.1 localhost\\n${address} ${name}\\n' > /etc/hosts`,
  ": > /etc/resolv.conf",
];

/** Returns the shell lines that let a site reach the pods of the other clusters. */
export const routesToPods = (cluster: LabCluster, clusters: readonly LabCluster[]): string[] =>
  clusters
    .filter((other) => other !== cluster)
    .map(({ pods, address }) => `ip route replace ${pods}.0/24 via ${address}`);

export interface MachineParts {
  readonly hierarchies: CgroupLayout;
  /** The etcd binary for Kubernetes' own data. */
  readonly etcd: string;
  /** The name of the parent cgroup of all nodes. */
  readonly lab: string;
}

/** Site → its machine. `network` returns the shell lines that set up a site's network. */
export const nodeMachinesOf = (
  clusters: readonly LabCluster[],
  parts: MachineParts,
  network = (cluster: LabCluster): readonly string[] => routesToPods(cluster, clusters),
): Readonly<Record<string, LabMachine>> =>
  Object.fromEntries(
    clusters.map((cluster) => [
      cluster.name,
      {
        enter: inCgroups(parts.hierarchies, {
          outer: parts.lab,
          inner: cluster.name,
          outerShares: clusters.length * SHARES_OF_SITE,
        }),
        prepare: [...prepareSite(cluster, parts), ...network(cluster)].join("\n"),
      },
    ]),
  );
