// Finds state of an application that is not on its volume: in a process that has outlived the application's command, or on another
// file system that is mounted inside the volume.
import { readdir, readFile, readlink } from "node:fs/promises";
import type { Failure } from "../../../core/outcome.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { hasListener } from "../../../platform/linux/listening-ports.ts";
import {
  type MountInfo,
  readMountsOf,
  readOwnMounts,
  showsPartOf,
} from "../../../platform/linux/mount-table.ts";
import { ifProcessHidden } from "../../../platform/runtime/files/expected-errors.ts";
import { isVolatileFileSystem } from "../shipping/nested-data.ts";
import type { VolumeHostTask } from "./host-task.ts";

/** Call it only while the engine is stopped. */
export async function strayListener({
  engineAddress,
}: Pick<VolumeHostTask, "engineAddress">): Promise<Failure | null> {
  if (engineAddress === undefined) return null;
  const { host, port } = engineAddress;
  if (!(await hasListener(host, port))) return null;
  return {
    code: "PORT_IN_USE",
    definite: true,
    what: `a process listens on ${hostPort(host, port)} although the application's command is not running`,
    where: "the application's port",
    next: "find it with 'ss -ltnp' and stop it, and keep the application in the foreground",
  };
}

/** Returns the mounts of other file systems with persistent data that lie over or inside `volume`, at whatever path that is. */
function mountsInside(volume: MountInfo, mounts: readonly MountInfo[]): MountInfo[] {
  const byParent = Map.groupBy(mounts, ({ parentId }) => parentId);
  const inside = new Set(mounts.filter((each) => showsPartOf(volume, each)));
  for (const { id } of inside) for (const child of byParent.get(id) ?? []) inside.add(child);
  return [...inside].filter((each) => !showsPartOf(volume, each) && !isVolatileFileSystem(each.type));
}

const namespaceOf = (pid: string): Promise<string | null> =>
  readlink(`/proc/${pid}/ns/mnt`).catch(ifProcessHidden(null));

/**
 * Returns the mount tables of the namespaces that a process or its descendants have created. It does not scan the `stat` files,
 * which can block while a process waits for the volume that this process serves.
 */
async function privateMountTables(ancestor: number): Promise<MountInfo[][]> {
  const [pids, seen] = [new Set([String(ancestor)]), new Set([await namespaceOf("self")])];
  const tables: MountInfo[][] = [];
  for (const pid of pids) {
    for (const thread of await readdir(`/proc/${pid}/task`).catch(ifProcessHidden([]))) {
      const children = await readFile(`/proc/${pid}/task/${thread}/children`, "utf8").catch(
        ifProcessHidden(""),
      );
      for (const child of children.match(/\d+/g) ?? []) pids.add(child);
    }
    const namespace = await namespaceOf(pid);
    // Another user's namespace is hidden without CAP_SYS_PTRACE, but its mounts are not.
    if (namespace === null || !seen.has(namespace)) tables.push(await readMountsOf(pid));
    seen.add(namespace);
  }
  return tables;
}

/** The read-only mounts in an application's own namespace do not count, because its command makes them at every site. */
export async function nestedMount(volume: MountInfo, enginePid: number): Promise<Failure | null> {
  const shared = mountsInside(volume, await readOwnMounts());
  const writable = (await privateMountTables(enginePid))
    .flatMap((table) => mountsInside(volume, table))
    .filter(({ options }) => !options.includes("ro"));
  const points = new Set([...shared, ...writable].map(({ point }) => point));
  if (points.size === 0) return null;
  return {
    code: "NESTED_MOUNT",
    definite: true,
    what: `what is mounted at ${[...points].join(", ")} is not replicated`,
    where: volume.point,
    next: "move that data into the volume, or mount it outside the volume",
  };
}
