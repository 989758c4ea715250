// Defines the directory in a node's /run through which a site's pod and the CSI driver cooperate (docs/adr/0082).
//
//   site.json     agent:    the plan's claims, rewritten while the agent runs
//   draining      agent:    the ID of an export whose pods must stop for a switchover
//   gates/UID     agent:    a link to the export, once that pod's network is fenced
//   export.sock   exporter: responds while this site has the volume mounted
//   exports/ID/   exporter: one mount of the volume, with a directory for each claim
//   driver.json   driver:   the pods to which it has published claims, and what is wrong in the cluster
//
// The driver and the site's pod are upgraded separately, so fields can only be added.
import { watch } from "node:fs";
import { readlink } from "node:fs/promises";
import { uptime } from "node:os";
import { join } from "node:path";
import * as z from "zod";
import { callSocketRpc } from "../../../platform/protocols/rpc/socket-rpc.ts";
import { ifNoLink } from "../../../platform/runtime/files/expected-errors.ts";
import { readText, writeFileAtomic } from "../../../platform/runtime/files/files.ts";
import { COPY_WITHIN_MS, type CopyChange, type CopyList, isCopy } from "./copies.ts";

/** On the node. It has a directory for each site. */
export const NODE_SITES_DIRECTORY = "/run/outlast-volumes";

/** In the agent's container: the site's directory, and the node's /proc. */
export interface SitePodPaths {
  readonly site: string;
  readonly proc: string;
}
export const SITE_POD_PATHS: SitePodPaths = { site: "/run/outlast/claims", proc: "/run/outlast/node-proc" };

export const siteFiles = (directory: string) => ({
  site: join(directory, "site.json"),
  draining: join(directory, "draining"),
  gates: join(directory, "gates"),
  exportSocket: join(directory, "export.sock"),
  exports: join(directory, "exports"),
  driver: join(directory, "driver.json"),
});

/** A writer renews its record this often. */
export const RECORD_REFRESH_MS = 3_000;
const RECORD_VALID_S = 15;

/** Records carry the node's uptime, which all containers share and which nobody can set. */
const stamped = z.object({ uptimeS: z.number() });
export const isCurrentRecord = ({ uptimeS }: z.output<typeof stamped>): boolean =>
  uptime() - uptimeS < RECORD_VALID_S;

const claimProblem = z.object({ cause: z.string(), remedy: z.string() });
export type ClaimProblem = z.output<typeof claimProblem>;

const siteRecord = stamped.extend({
  site: z.string(),
  claims: z.array(z.string()).readonly(),
  volumeBytes: z.number(),
  /** Why the volume cannot be mounted or written at this site. */
  storageProblem: claimProblem.nullable(),
});
export type SiteRecord = z.output<typeof siteRecord>;

const publication = z.object({
  uid: z.string(),
  /** A pod never moves to another export, because it may have cached what the later one lacks. */
  exportId: z.string(),
  epoch: z.int(),
  /** The paths are the kubelet's. */
  targets: z.array(z.object({ claim: z.string(), path: z.string() })).readonly(),
  /** The process that holds the pod's network namespace, or null if there is none. */
  sandboxPid: z.int().nullable(),
  /** Null unless the pod is ready. */
  address: z.string().nullable(),
});
export type Publication = z.output<typeof publication>;

const driverRecord = stamped.extend({
  /** The site's directory as the node sees it. */
  nodeDirectory: z.string(),
  publications: z.array(publication).readonly(),
  problems: z.array(claimProblem).readonly(),
});
export type DriverRecord = z.output<typeof driverRecord>;

async function readRecord<T>(path: string, schema: z.ZodType<T>): Promise<T | null> {
  const text = await readText(path);
  return text === null ? null : schema.parse(JSON.parse(text));
}
const writeRecord = (path: string, record: object): Promise<void> =>
  writeFileAtomic(path, JSON.stringify({ ...record, uptimeS: uptime() }));

export const readSiteRecord = (directory: string): Promise<SiteRecord | null> =>
  readRecord(siteFiles(directory).site, siteRecord);
export const writeSiteRecord = (directory: string, record: Omit<SiteRecord, "uptimeS">): Promise<void> =>
  writeRecord(siteFiles(directory).site, record);
export const readDriverRecord = (directory: string): Promise<DriverRecord | null> =>
  readRecord(siteFiles(directory).driver, driverRecord);
export const writeDriverRecord = (directory: string, record: Omit<DriverRecord, "uptimeS">): Promise<void> =>
  writeRecord(siteFiles(directory).driver, record);

export const gatePath = (directory: string, uid: string): string => join(siteFiles(directory).gates, uid);

/** The link leads through the sandbox's directory in /proc, so a later sandbox of the pod cannot use it before it is fenced. */
export const gateTarget = (nodeDirectory: string, { sandboxPid, exportId }: Publication): string =>
  `/proc/${sandboxPid}/../..${join(siteFiles(nodeDirectory).exports, exportId)}`;

export const isGateOpen = async (
  directory: string,
  nodeDirectory: string,
  pod: Publication,
): Promise<boolean> =>
  (await readlink(gatePath(directory, pod.uid)).catch(ifNoLink(null))) === gateTarget(nodeDirectory, pod);

export interface ServingPod {
  readonly address: string;
  readonly claims: readonly string[];
}

/** The ready, fenced pods of an export. A pod on a snapshot's data gets no clients. */
export async function servingPods(directory: string, exportId: string): Promise<ServingPod[]> {
  const { publications = [], nodeDirectory = "" } = (await readDriverRecord(directory)) ?? {};
  const pods: ServingPod[] = [];
  for (const pod of publications)
    if (
      pod.exportId === exportId &&
      pod.address !== null &&
      !pod.targets.some(({ claim }) => isCopy(claim)) &&
      (await isGateOpen(directory, nodeDirectory, pod))
    )
      pods.push({ address: pod.address, claims: pod.targets.map(({ claim }) => claim) });
  return pods;
}

export interface VolumeExport {
  readonly id: string;
  readonly epoch: number;
  /** The claims that have a directory, and the clones. */
  readonly claims: readonly string[];
  /** Directories with data that the plan does not list. */
  readonly unlisted: readonly string[];
  /** Absent if the volume has no snapshots in its mode. */
  readonly copies?: CopyList;
}

export interface ExportMethods {
  status: { input: Record<string, never>; output: VolumeExport };
  changeCopy: { input: CopyChange; output: null };
}

const EXPORT_TIMEOUT_MS = 2_000;

/** Returns null if there is certainly no export. Rejects with RpcError if that is unknown. */
export const queryExport = (directory: string, signal?: AbortSignal): Promise<VolumeExport | null> =>
  callSocketRpc<ExportMethods, "status">(
    siteFiles(directory).exportSocket,
    "status",
    {},
    { signal, withinMs: EXPORT_TIMEOUT_MS },
  ).catch((error: Error) => {
    const code = (error.cause as NodeJS.ErrnoException | undefined)?.code;
    if (code === "ENOENT" || code === "ECONNREFUSED") return null;
    throw error;
  });

export const changeCopy = (directory: string, change: CopyChange, signal: AbortSignal): Promise<null> =>
  callSocketRpc<ExportMethods, "changeCopy">(siteFiles(directory).exportSocket, "changeCopy", change, {
    signal,
    withinMs: COPY_WITHIN_MS,
  });

/** Calls back when one of these entries of the site's directory changes. It only shortens a polling interval. */
export function watchSiteFiles(
  directory: string,
  entries: readonly (keyof ReturnType<typeof siteFiles>)[],
  onChange: () => void,
): Disposable {
  const paths = entries.map((entry) => siteFiles(directory)[entry]);
  const watcher = watch(directory, (_, name) => {
    if (name === null || paths.includes(join(directory, name))) onChange();
  }).on("error", onChange);
  return { [Symbol.dispose]: () => watcher.close() };
}
