// Parses the status of a DRBD 9 resource from `drbdsetup status --json` and `drbdsetup show --json`. Pure.
import * as z from "zod";
import { type Problem, problemLines } from "../../../core/problem.ts";

/** DRBD calls a node that is diskless on purpose a client. Depending on the release it prints a boolean or "yes", "no", "unknown". */
const intendedDiskless = z
  .union([z.boolean(), z.string()])
  .optional()
  .transform((value) => value === true || value === "yes");
const disk = z.object({
  volume: z.number(),
  "disk-state": z.string(),
  client: intendedDiskless,
  quorum: z.boolean(),
});
const peerDisk = z.object({
  volume: z.number(),
  "replication-state": z.string(),
  "peer-disk-state": z.string(),
  "peer-client": intendedDiskless,
  /** KiB */
  "out-of-sync": z.number(),
});
const status = z.array(
  z.object({
    name: z.string(),
    role: z.string(),
    suspended: z.boolean(),
    devices: z.array(disk),
    connections: z.array(
      z.object({
        "peer-node-id": z.number(),
        "connection-state": z.string(),
        "peer-role": z.string(),
        peer_devices: z.array(peerDisk),
      }),
    ),
  }),
);
/** drbdsetup omits settings that have their default value. */
const settings = z.array(
  z.object({
    resource: z.string(),
    options: z.object({ quorum: z.union([z.string(), z.number()]).optional() }).optional(),
    connections: z
      .array(z.object({ net: z.object({ "allow-two-primaries": z.unknown() }).partial().optional() }))
      .optional(),
  }),
);

export interface DrbdPeer {
  readonly site: string;
  readonly isConnected: boolean;
  readonly leads: boolean;
  /** DRBD's disk state: UpToDate, Inconsistent, Outdated, Diskless, DUnknown … */
  readonly disk: string;
  /** It is Diskless, but not on purpose: its disk has failed or was detached. */
  readonly hasLostDisk: boolean;
  readonly lacksBytes: number;
}

export interface DrbdStatus {
  readonly name: string;
  readonly role: "leads" | "follows";
  readonly disk: string;
  readonly hasLostDisk: boolean;
  /** This node has quorum. */
  readonly hasMajority: boolean;
  /** I/O is suspended. */
  readonly isSuspended: boolean;
  /** The kernel's active settings, not just the file's, require a majority quorum and forbid two primaries. */
  readonly isFenced: boolean;
  readonly others: readonly DrbdPeer[];
}

/**
 * `sites` are names indexed by node ID. Returns null if the resource is unknown. Throws if the texts are not DRBD 9
 * output.
 */
export function parseDrbdStatus(
  name: string,
  sites: readonly string[],
  statusText: string,
  settingsText: string,
): DrbdStatus | null {
  const resourceStatus = status.parse(JSON.parse(statusText)).find((each) => each.name === name);
  const resourceSettings = settings.parse(JSON.parse(settingsText)).find((each) => each.resource === name);
  const [device] = resourceStatus?.devices ?? [];
  if (resourceStatus === undefined || resourceSettings === undefined || device === undefined) return null;
  const { quorum = "off" } = resourceSettings.options ?? {};
  const allowsTwoPrimaries = (resourceSettings.connections ?? []).some(
    ({ net }) => ![undefined, false, "no"].includes(net?.["allow-two-primaries"] as string | undefined),
  );
  return {
    name,
    role: resourceStatus.role === "Primary" ? "leads" : "follows",
    disk: device["disk-state"],
    hasLostDisk: device["disk-state"] === "Diskless" && !device.client,
    hasMajority: device.quorum,
    isSuspended: resourceStatus.suspended,
    isFenced: ["majority", "all"].includes(String(quorum)) && !allowsTwoPrimaries,
    others: resourceStatus.connections.map((connection) => {
      const [peer] = connection.peer_devices;
      const id = connection["peer-node-id"];
      return {
        site: sites[id] ?? `site ${id}`,
        isConnected: connection["connection-state"] === "Connected",
        leads: connection["peer-role"] === "Primary",
        disk: peer?.["peer-disk-state"] ?? "DUnknown",
        hasLostDisk: peer?.["peer-disk-state"] === "Diskless" && !peer["peer-client"],
        lacksBytes: (peer?.["out-of-sync"] ?? 0) * 1024,
      };
    }),
  };
}

/**
 * Returns the reason why this replica must not be promoted. If null, promotion may be attempted, and the kernel
 * decides.
 */
export function drbdPromotionObstacle({
  disk: localDisk,
  hasMajority,
  isFenced,
  others,
}: DrbdStatus): { readonly what: string; readonly next: string } | null {
  const leader = others.find(({ leads }) => leads);
  if (!isFenced)
    return {
      what: "nothing prevents split brain: the DRBD resource does not enforce a majority quorum, or it allows two primaries",
      next: "install the configuration from 'outlast volume drbd config' at every site, then run 'drbdadm adjust'",
    };
  if (leader !== undefined)
    return {
      what: `${leader.site} is the primary`,
      next: "demote it first by running 'outlast volume drbd demote' at that site",
    };
  if (localDisk === "Diskless")
    return { what: "this site is diskless", next: "promote a site that has a disk" };
  if (localDisk !== "UpToDate")
    return {
      what: `the local disk is ${localDisk}, so it may lack writes that another site has`,
      next: "wait until 'outlast volume drbd status' shows it as UpToDate",
    };
  if (!hasMajority)
    return {
      what: "this site has no quorum, so another site may still be accepting writes",
      next: "bring another site back; if all other sites are permanently down, see the DRBD User's Guide on recovering without quorum",
    };
  return null;
}

const inMiB = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;

const ROLE_LABELS = { leads: "primary", follows: "secondary" } as const;
const DISK_LOST = "HAS NO DISK: it failed or was detached, so this site holds no replica";

function formatPeer({
  site,
  isConnected,
  leads,
  disk: diskState,
  hasLostDisk,
  lacksBytes,
}: DrbdPeer): string {
  if (!isConnected) return `${site} is disconnected`;
  if (hasLostDisk) return `${site} ${leads ? "is the primary and " : ""}${DISK_LOST}`;
  if (diskState === "Diskless") return `${site} is a diskless tiebreaker`;
  const diskText =
    diskState === "UpToDate" ? "is UpToDate" : `is ${diskState}, with ${inMiB(lacksBytes)} out of sync`;
  return `${site} ${leads ? "is the primary and " : ""}${diskText}`;
}

export function formatDrbdStatus(drbdStatus: DrbdStatus, problems: readonly Problem[]): string {
  const { name, role, disk: localDisk, others } = drbdStatus;
  const diskless = drbdStatus.hasLostDisk ? `${ROLE_LABELS[role]}, and ${DISK_LOST}` : "diskless tiebreaker";
  const lines = [
    `${name}  ${localDisk === "Diskless" ? diskless : `${ROLE_LABELS[role]}; disk is ${localDisk}`}`,
    ...others.map(formatPeer),
    ...problems.flatMap(problemLines),
  ];
  return `${lines.join("\n  ")}\n`;
}
