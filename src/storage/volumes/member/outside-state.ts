// Finds state of an application that is not on its volume: in a process that has outlived the application's command, or on another
// file system that is mounted inside the volume.
import { realpath } from "node:fs/promises";
import type { Failure } from "../../../core/outcome.ts";
import { hostPort } from "../../../core/text/host-port.ts";
import { probeApplication } from "../../../platform/protocols/application-probe.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { listMounts, mountsBelow } from "../shipping/nested-data.ts";
import { volumeMemberLayout } from "./layout.ts";
import type { VolumeHostTask } from "./mode.ts";

/** A local connection is accepted or refused at once. */
const PROBE_TIMEOUT_MS = 250;

/** Call it only while the engine is stopped. */
export async function strayListener({
  engineAddress,
}: Pick<VolumeHostTask, "engineAddress">): Promise<Failure | null> {
  if (engineAddress === undefined) return null;
  const { host, port } = engineAddress;
  const settings = { probe: { kind: "tcp" }, port, probeTimeoutMs: PROBE_TIMEOUT_MS } as const;
  if ((await probeApplication(settings, host, new AbortController().signal)) !== null) return null;
  return {
    code: "PORT_IN_USE",
    definite: true,
    what: `a process listens on ${hostPort(host, port)} although the application's command is not running`,
    where: "the application's port",
    next: "find it with 'ss -ltnp' and stop it, and keep the application in the foreground",
  };
}

/** Returns a check that lists the mounts only after they have changed. Kubernetes manages the mounts of claims. */
export function nestedMountCheck(
  { folder, takesEpoch }: VolumeHostTask,
  signal: AbortSignal,
): () => Promise<Failure | null> {
  let last: { readonly table: string | null; readonly failure: Failure | null } | null = null;
  return async () => {
    if (takesEpoch === true) return null;
    const table = await readText("/proc/self/mountinfo");
    if (last?.table === table) return last.failure;
    const { mountPoint } = volumeMemberLayout(await realpath(folder));
    const targets = mountsBelow([mountPoint], await listMounts(signal)).join(", ");
    const failure: Failure = {
      code: "NESTED_MOUNT",
      definite: true,
      what: `what is mounted at ${targets} is not replicated`,
      where: mountPoint,
      next: "move that data into the volume, or mount it outside the volume",
    };
    last = { table, failure: targets === "" ? null : failure };
    return last.failure;
  };
}
