// Keeps the publications of one site on this node. Nothing here needs the API server, so a pod whose volume is gone is
// stopped even while that is down.
import { chmod, chown, lstat, readlink, rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import { isProcessOfPod, listPodProcesses } from "../../../platform/linux/pod-processes.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { ifNoLink } from "../../../platform/runtime/files/expected-errors.ts";
import { listDirectory, readText } from "../../../platform/runtime/files/files.ts";
import { signalProcess } from "../../../platform/runtime/process.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { isCopy } from "../../../storage/volumes/claims/copies.ts";
import { removeExport } from "../../../storage/volumes/claims/exporter.ts";
import {
  type DriverRecord,
  gatePath,
  type Publication,
  queryExport,
  RECORD_REFRESH_MS,
  readDriverRecord,
  siteFiles,
  type VolumeExport,
  writeDriverRecord,
} from "../../../storage/volumes/claims/site-directory.ts";

export interface PublishRequest {
  readonly uid: string;
  readonly claim: string;
  readonly target: string;
  /** The pod's fsGroup. */
  readonly groupId: number | null;
}

export interface LocalSite {
  publications(): readonly Publication[];
  /** Idempotent. Throws if the pod cannot have the claim now. */
  publish(request: PublishRequest): Promise<void>;
  forget(target: string): Promise<void>;
  /** Finds sandboxes, and stops the pods of earlier exports. Returns the export that pods may use. */
  refresh(): Promise<VolumeExport | null>;
  /** `addressOf` returns null for a pod that is not ready. */
  report(problems: DriverRecord["problems"], addressOf: (pod: Publication) => string | null): Promise<void>;
}

const PROC = "/proc";
const GROUP_WRITABLE_AND_INHERITED = 0o2070;

/** Changes only the claim's own directory. A pod can replace anything below it with a link to the node's files. */
async function giveToGroup(path: string, groupId: number): Promise<void> {
  const { uid, gid, mode } = await lstat(path);
  if (gid === groupId && (mode & GROUP_WRITABLE_AND_INHERITED) === GROUP_WRITABLE_AND_INHERITED) return;
  await chown(path, uid, groupId);
  await chmod(path, mode | GROUP_WRITABLE_AND_INHERITED);
}

async function findSandbox({ uid, sandboxPid }: Publication): Promise<number | null> {
  if (sandboxPid !== null && (await isProcessOfPod(PROC, sandboxPid, uid))) return sandboxPid;
  return (await listPodProcesses(PROC, uid))[0] ?? null;
}

/** Spares the sandbox, which the kubelet would replace with one that has no fence. */
async function killContainers({ uid, sandboxPid }: Publication): Promise<void> {
  for (const pid of await listPodProcesses(PROC, uid)) if (pid !== sandboxPid) signalProcess(pid, "SIGKILL");
}

export async function openLocalSite(directory: string, clock: Clock): Promise<LocalSite> {
  const files = siteFiles(directory);
  const oneAtATime = serialQueue();
  let { publications = [], problems = [] } = (await readDriverRecord(directory)) ?? {};
  let saved = { text: "", atMs: 0 };

  async function save(): Promise<void> {
    const record = { nodeDirectory: directory, publications, problems };
    const text = JSON.stringify(record);
    if (text === saved.text && clock.nowMs() - saved.atMs < RECORD_REFRESH_MS) return;
    await writeDriverRecord(directory, record);
    saved = { text, atMs: clock.nowMs() };
  }

  const unlessDraining = async (exported: VolumeExport | null) =>
    (await readText(files.draining)) === exported?.id ? null : exported;

  /** A stalled volume can block this, so it runs outside the queue. */
  async function prepare({ claim, groupId }: PublishRequest): Promise<VolumeExport> {
    const exported = await unlessDraining(await queryExport(directory));
    if (exported === null)
      throw new Error("this node is not the plan's primary, so the pod waits for a failover or a switchover");
    if (!exported.claims.includes(claim))
      throw new Error(
        isCopy(claim)
          ? "this copy of a snapshot was lost in a failover; create the claim again"
          : `the plan's volume has no claim ${claim}; see the plan's status`,
      );
    if (groupId !== null) await giveToGroup(join(files.exports, exported.id, claim), groupId);
    return exported;
  }

  async function publish({ uid, claim, target }: PublishRequest, exported: VolumeExport): Promise<void> {
    const earlier = publications.find((each) => each.uid === uid);
    if (earlier !== undefined && earlier.exportId !== exported.id)
      throw new Error("the volume was mounted again after this pod started, so the pod must be replaced");
    // All pods are on this node, so ReadWriteOnce alone would let a rolling update run two servers on the same files.
    const holdsClaim = (pod: Publication) =>
      pod.exportId === exported.id && pod.targets.some((each) => each.claim === claim);
    if (publications.some((pod) => pod !== earlier && holdsClaim(pod)))
      throw new Error(
        `another pod still uses claim ${claim}; a Deployment needs one replica and the strategy Recreate`,
      );
    const link = join(gatePath(directory, uid), claim);
    if ((await readlink(target).catch(ifNoLink(null))) !== link) {
      await rm(target, { force: true });
      await symlink(link, target);
    }
    const targets = [
      ...(earlier?.targets ?? []).filter(({ path }) => path !== target),
      { claim, path: target },
    ];
    const publication = {
      uid,
      exportId: exported.id,
      epoch: exported.epoch,
      sandboxPid: null,
      address: null,
      ...earlier,
      targets,
    };
    publications = [...publications.filter((each) => each !== earlier), publication];
    await save();
  }

  async function refresh(): Promise<VolumeExport | null> {
    const mounts = await listDirectory(files.exports); // before the query, or a new export would look abandoned
    const exported = await queryExport(directory);
    const next: Publication[] = [];
    for (const pod of publications) {
      if (pod.exportId !== exported?.id) await killContainers(pod);
      next.push({ ...pod, sandboxPid: await findSandbox(pod) });
    }
    publications = next;
    for (const id of mounts) if (id !== exported?.id) await removeExport(directory, id);
    return await unlessDraining(exported);
  }

  return {
    publications: () => publications,
    async publish(request) {
      const exported = await prepare(request);
      await oneAtATime(() => publish(request, exported));
    },
    forget: (target) =>
      oneAtATime(() => {
        publications = publications
          .map((pod) => ({ ...pod, targets: pod.targets.filter(({ path }) => path !== target) }))
          .filter(({ targets }) => targets.length > 0);
        return save();
      }),
    refresh: () => oneAtATime(refresh),
    report: (current, addressOf) =>
      oneAtATime(() => {
        problems = current;
        publications = publications.map((pod) => ({ ...pod, address: addressOf(pod) }));
        return save();
      }),
  };
}
