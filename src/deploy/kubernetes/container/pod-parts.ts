// Builds the parts of a pod that depend on Outlast's image: the init container, and each container's capabilities and
// the variables that the entrypoint reads (deploy/image/outlast-service). Pure.
import type { IpFamily } from "../../../core/plan/site-address.ts";
import { SERVICE_ACCOUNT } from "../../systemd/layout.ts";

/** Holds the tun device. It is in memory, because a node may mount its disks with `nodev`. */
export const TUN_VOLUME = { name: "tun", emptyDir: { medium: "Memory", sizeLimit: "1Mi" } } as const;
/** For the container that runs the tunnel. */
export const TUN_MOUNT = { name: TUN_VOLUME.name, mountPath: "/dev/net" } as const;
/** The init container has the node's /dev, so it mounts the volume elsewhere. */
export const TUN_DIRECTORY = "/run/outlast/tun";

export interface PodNeeds {
  /** The pod runs an agent. */
  readonly fence?: boolean;
  /** The pod is a gateway for this address family. */
  readonly forwarding?: IpFamily;
  /** The pod runs the tunnel, and has TUN_VOLUME. */
  readonly tun?: boolean;
}

/**
 * Builds the init container of a pod with its own network namespace. It is privileged, because /proc/sys is read-only
 * in other containers and a kubelet rejects these sysctls by default. It gets neither the plan, nor secrets, nor data.
 */
export function preparePodContainer(image: string, { fence, forwarding, tun }: PodNeeds) {
  return {
    name: "prepare",
    image,
    args: [
      "prepare-pod",
      ...(fence === true ? ["--fence"] : []),
      ...(forwarding === undefined ? [] : ["--forwarding", String(forwarding)]),
      ...(tun === true ? ["--tun", TUN_DIRECTORY] : []),
    ],
    resources: { requests: { cpu: "50m", memory: "64Mi" } },
    terminationMessagePolicy: "FallbackToLogsOnError",
    securityContext: { privileged: true },
    volumeMounts: tun === true ? [{ name: TUN_VOLUME.name, mountPath: TUN_DIRECTORY }] : [],
  };
}

const confinedTo = (...add: readonly string[]) => ({
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"], add },
  seccompProfile: { type: "RuntimeDefault" },
});

/** The entrypoint needs these to switch to the image's user, and keeps only DAC_OVERRIDE. */
const SWITCH_USER = ["CHOWN", "DAC_OVERRIDE", "SETGID", "SETUID"];

const CONTAINER_ROLES = {
  agent: { runsDatabase: true, securityContext: confinedTo("NET_ADMIN", ...SWITCH_USER) },
  /** On the host network, the agent sets the node's sysctls itself. */
  "host-agent": { runsDatabase: true, securityContext: { privileged: true } },
  /** With claims, the agent mounts the volume on the node, and enters the network namespaces of other pods. */
  "claims-agent": { runsDatabase: false, securityContext: { privileged: true } },
  /** Restore tests start a database. */
  backup: { runsDatabase: true, securityContext: confinedTo(...SWITCH_USER) },
  /** A tunnel or a gateway. */
  network: { runsDatabase: false, securityContext: confinedTo("NET_ADMIN") },
  dns: { runsDatabase: false, securityContext: confinedTo("NET_BIND_SERVICE", "DAC_OVERRIDE") },
} as const;

/** Every capability that a container has without being privileged. */
export const CONTAINER_CAPABILITIES: readonly string[] = [
  ...new Set(
    Object.values(CONTAINER_ROLES).flatMap(({ securityContext }) =>
      "capabilities" in securityContext ? securityContext.capabilities.add : [],
    ),
  ),
];

export type ContainerRole = keyof typeof CONTAINER_ROLES;

export interface ContainerSettings {
  readonly env: readonly { readonly name: string; readonly value: string }[];
  readonly securityContext: object;
}

/** `directory` is where the container keeps state on the site's volume. A second pod waits for its lock. */
export function containerSettings(role: ContainerRole, directory?: string): ContainerSettings {
  const { runsDatabase, securityContext } = CONTAINER_ROLES[role];
  return {
    env: [
      ...(runsDatabase ? [{ name: "OUTLAST_USER", value: SERVICE_ACCOUNT }] : []),
      ...(directory === undefined ? [] : [{ name: "OUTLAST_DIRECTORY", value: directory }]),
    ],
    securityContext,
  };
}
