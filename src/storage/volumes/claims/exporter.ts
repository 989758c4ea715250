// Runs on the primary's volume in place of an application: it shows the claims' directories to the node, and forwards
// the connections that arrive at the site's client port to the application's pod.
import { rmdir } from "node:fs/promises";
import type { Socket } from "node:net";
import { join } from "node:path";
import { serveSocketRpc } from "../../../platform/protocols/rpc/socket-rpc.ts";
import { dialSocket } from "../../../platform/protocols/tcp/dial.ts";
import { startSocketServer } from "../../../platform/protocols/tcp/listen.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { ifMissing } from "../../../platform/runtime/files/expected-errors.ts";
import { listDirectory, makeDirectory, syncDirectory } from "../../../platform/runtime/files/files.ts";
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";
import { newId } from "../../../platform/runtime/random.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { CLONE_PREFIX, isCopy, openClaimCopies } from "./copies.ts";
import { type ExportMethods, servingPods, siteFiles, type VolumeExport } from "./site-directory.ts";

/** Passed as JSON on the command line. */
export interface ExporterTask {
  readonly siteDirectory: string;
  /** On the volume. */
  readonly dataDirectory: string;
  /** Set if the volume is asynchronous. */
  readonly btrfsTop?: string;
  readonly claims: readonly string[];
  readonly listenAddress: string;
  readonly port: number;
}

const CONNECT_TIMEOUT_MS = 2_000;
const KEEPALIVE_MS = 60_000;

/** If the volume has data that the plan does not list, a claim may have been renamed, and must not start empty. */
export async function prepareClaimDirectories(
  dataDirectory: string,
  listed: readonly string[],
): Promise<Pick<VolumeExport, "claims" | "unlisted">> {
  const existing = await listDirectory(dataDirectory);
  const unlisted: string[] = [];
  for (const name of existing.filter((each) => !listed.includes(each) && !isCopy(each)))
    if ((await listDirectory(join(dataDirectory, name))).length > 0) unlisted.push(name);
  if (unlisted.length > 0) return { claims: listed.filter((name) => existing.includes(name)), unlisted };
  const added = listed.filter((name) => !existing.includes(name));
  for (const name of added) await makeDirectory(join(dataDirectory, name), 0o755);
  if (added.length > 0) await syncDirectory(dataDirectory);
  return { claims: listed, unlisted };
}

/** Idempotent. It deletes no file: `rmdir` fails if the volume is still mounted. */
export async function removeExport(siteDirectory: string, id: string): Promise<void> {
  const mountPoint = join(siteFiles(siteDirectory).exports, id);
  await runCommand(["umount", "--lazy", "--no-canonicalize", mountPoint]);
  await rmdir(mountPoint).catch(ifMissing(undefined));
}

/** Uses the first pod that accepts the connection, because the pod of another claim may not serve this port. */
async function connectToPod({ siteDirectory, port }: ExporterTask, exportId: string): Promise<Socket> {
  let failure = new Error("no pod is ready");
  for (const { address } of await servingPods(siteDirectory, exportId)) {
    const dialled = await withTimeout(CONNECT_TIMEOUT_MS, null, (signal) =>
      dialSocket(address, port, null, null, signal),
    ).catch((cause: Error) => cause);
    if (!(dialled instanceof Error)) return dialled;
    failure = dialled;
  }
  throw failure;
}

function splice(client: Socket, pod: Socket): void {
  for (const [from, to] of [
    [client, pod],
    [pod, client],
  ] as const) {
    from.allowHalfOpen = true;
    from.setKeepAlive(true, KEEPALIVE_MS);
    from
      .on("error", () => to.destroy())
      .once("close", () => to.destroySoon())
      .pipe(to);
  }
  if (client.destroyed) pod.destroy();
}

export async function startExporter(task: ExporterTask, epoch: number): Promise<AsyncDisposable> {
  const { siteDirectory, dataDirectory, listenAddress: host, port } = task;
  const files = siteFiles(siteDirectory);
  const id = newId();
  const directories = await prepareClaimDirectories(dataDirectory, task.claims);
  await using stack = new AsyncDisposableStack();
  stack.use(
    await startSocketServer({ host, port }, (client) => {
      client.allowHalfOpen = true;
      client.on("error", () => client.destroy());
      connectToPod(task, id).then(
        (pod) => splice(client, pod),
        (cause: Error) => client.destroy(cause), // the agent's readiness check reports why
      );
    }),
  );
  stack.defer(() => removeExport(siteDirectory, id));
  const copies =
    task.btrfsTop === undefined ? null : await openClaimCopies(task.btrfsTop, dataDirectory, systemClock);
  // The socket comes first, because the driver removes every mount for which nobody answers.
  const mounted = Promise.withResolvers<VolumeExport>();
  stack.use(
    await serveSocketRpc<ExportMethods>(files.exportSocket, {
      async status() {
        const exported = await mounted.promise;
        if (copies === null) return exported;
        const clones = Object.keys(copies.list()).filter((name) => name.startsWith(CLONE_PREFIX));
        return { ...exported, claims: [...exported.claims, ...clones], copies: copies.list() };
      },
      changeCopy: (change) =>
        copies?.change(change) ?? Promise.reject(new Error("the volume is synchronous")),
    }),
  );
  stack.use(copies);
  await runCommandOk(["mount", "--bind", dataDirectory, await makeDirectory(join(files.exports, id))]);
  mounted.resolve({ id, epoch, ...directories });
  return stack.move();
}
