// Bootstraps a lab's cluster whenever its site starts: imports the images, applies the manifests, and waits until the
// operator reports that the site is running. It runs on the site, so a cluster that was lost with its disk is recreated
// automatically.
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { OutlastError } from "../../../core/outcome.ts";
import { shellQuote } from "../../../core/text/shell-quote.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { requestText } from "../../../platform/protocols/http/request.ts";
import { readText, readUserText, removeTree } from "../../../platform/runtime/files/files.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { type CommandResult, runCommand, runCommandOk } from "../../../platform/runtime/process.ts";
import {
  adminKubectlArguments,
  type AwaitedCondition,
  type ClusterInputs,
  KUBE_API_PORT,
  type LabCluster,
} from "./cluster.ts";
import { type ContainerImage, writeImageArchive } from "./images/image.ts";

/** The bootstrap's configuration, which is passed as a JSON file. */
export interface ClusterBootstrap extends Pick<ClusterInputs, "nodeFiles" | "ready"> {
  readonly cluster: LabCluster;
  /** Empty for a managed cluster, whose nodes import their own. */
  readonly images: readonly ContainerImage[];
  /** The directory of the manifests. */
  readonly manifests: string;
}

const WITHIN_MS = 300_000;
const RETRY_MS = 500;
const REPORT_EVERY_MS = 15_000;
const REQUEST_TIMEOUT_MS = 30_000;
/** /readyz responds at once or never: an API server that has just started listening may leave a request hanging. */
const READY_WITHIN_MS = 2_000;
/** kubectl's own timeout, after which it reports what it was waiting for and is retried. */
const KUBECTL_TIMEOUT = "--timeout=20s";

/** Throws CLUSTER_NOT_BEGUN. */
export async function bootstrapCluster(bootstrap: ClusterBootstrap, log: Log, clock: Clock): Promise<void> {
  const { cluster, images, manifests, nodeFiles, ready } = bootstrap;
  const startedMs = clock.nowMs();
  const endMs = startedMs + WITHIN_MS;
  const remainingMs = () => Math.max(1, endMs - clock.nowMs());
  const logStep = (step: string) =>
    log.info(`${step} after ${((clock.nowMs() - startedMs) / 1000).toFixed(1)} s`);
  /** Polls until `findProblem` returns null. */
  const until = async (step: string, findProblem: () => Promise<string | null>) => {
    let reportedMs = clock.nowMs();
    for (let problem = await findProblem(); problem !== null; problem = await findProblem()) {
      if (clock.nowMs() - reportedMs >= REPORT_EVERY_MS) {
        log.info(`waiting until ${step}: ${problem}`);
        reportedMs = clock.nowMs();
      }
      if (clock.nowMs() >= endMs) throw bootstrapFailed(cluster, step, problem);
      await clock.sleep(RETRY_MS);
    }
    logStep(step);
  };
  /** Each call must be safe to retry, because a new API server on a busy machine lets some requests time out. */
  const kubectl = (...args: readonly string[]) =>
    errorOutputOf(["kubectl", ...adminKubectlArguments(cluster.name), ...args]);

  await writeNodeFiles(nodeFiles);
  await Promise.all([
    (async () => {
      if (images.length === 0) return;
      await until("containerd is ready", containerdError);
      await importImages(cluster, images, remainingMs());
      logStep("the images are imported");
    })(),
    until("the API server is ready", () => apiServerError(cluster)),
  ]);
  // The plan is rejected until the API server knows its CRD, which is in the same directory.
  await until("the manifests are applied", () =>
    kubectl("apply", "--server-side", "--validate=ignore", `--filename=${manifests}`),
  );
  for (const awaited of ready)
    await until(`${awaited.resource} is ${awaited.condition}`, async () => {
      const { namespace, resource, condition } = awaited;
      const waitError = await kubectl(
        "wait",
        `--for=condition=${condition}`,
        `-n=${namespace}`,
        resource,
        KUBECTL_TIMEOUT,
      );
      return waitError === null ? null : ((await conditionMessageOf(cluster, awaited)) ?? waitError);
    });
}

async function conditionMessageOf(
  { name }: LabCluster,
  { namespace, resource, condition }: AwaitedCondition,
): Promise<string | null> {
  const message = `-o=jsonpath={.status.conditions[?(@.type=="${condition}")].message}`;
  const get = ["get", `-n=${namespace}`, resource, message];
  const result = await runWithTimeout(["kubectl", ...adminKubectlArguments(name), ...get]);
  return ("stdout" in result && result.stdout.trim()) || null;
}

async function writeNodeFiles(files: ClusterBootstrap["nodeFiles"]): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    if ((await readText(path)) !== null) continue;
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, text, { mode: 0o600 });
  }
}

const bootstrapFailed = (cluster: LabCluster, step: string, problem: string): OutlastError =>
  new OutlastError({
    code: "CLUSTER_NOT_BEGUN",
    definite: true,
    what: `timed out after ${WITHIN_MS / 1000} s waiting until ${step}; last error: ${problem}`,
    where: `the cluster in ${cluster.name}`,
    next: `check the logs with 'outlast lab logs ${cluster.name} kubelet' (or kube-apiserver, containerd, kube-etcd)`,
  });

const ctr = ["ctr", "--namespace=k8s.io"];

const containerdError = () => errorOutputOf([...ctr, "version"]);

/** Runs a command, and returns null on success or its error output. */
async function errorOutputOf(argv: readonly string[]): Promise<string | null> {
  const result = await runWithTimeout(argv);
  return "timedOut" in result ? result.timedOut : result.code === 0 ? null : result.stderr.trim();
}

/** Returns a timeout as a value, so that the caller can retry on a busy machine. */
async function runWithTimeout(
  argv: readonly string[],
): Promise<CommandResult | { readonly timedOut: string }> {
  try {
    return await runCommand(argv, { timeoutMs: REQUEST_TIMEOUT_MS });
  } catch (cause) {
    if (cause instanceof OutlastError && cause.failure.code === "PROGRAM_TIMED_OUT")
      return { timedOut: cause.failure.what };
    throw cause;
  }
}

/** Imports only the images that containerd lacks. */
async function importImages(
  cluster: LabCluster,
  images: readonly ContainerImage[],
  timeoutMs: number,
): Promise<void> {
  const { stdout } = await runCommandOk([...ctr, "images", "list", "--quiet"], { timeoutMs });
  const present = new Set(stdout.split("\n"));
  const missing = images.filter(({ name }) => !present.has(name));
  if (missing.length === 0) return;
  await runCommandOk(["sh", "-c", importImagesScript(await stageImages(cluster, missing))], { timeoutMs });
}

export const imageDirectoryOf = ({ data }: LabCluster): string => join(data, "images");

/** Returns the directory for `importImagesScript`. It holds only links to the layers. */
export async function stageImages(cluster: LabCluster, images: readonly ContainerImage[]): Promise<string> {
  const directory = imageDirectoryOf(cluster);
  await removeTree(directory);
  await mkdir(directory);
  await writeImageArchive(images, directory);
  return directory;
}

export const importImagesScript = (directory: string): string =>
  `tar --dereference -C ${directory} -cf - . | ${ctr.join(" ")} images import -`;

export const importArchiveScript = (file: string): string =>
  `gzip -dcf ${shellQuote(file)} | ${ctr.join(" ")} images import -`;

/** Queries /readyz directly, and returns null if the API server is ready. */
export async function apiServerError(cluster: LabCluster): Promise<string | null> {
  const [ca, cert, key] = await Promise.all(
    ["ca.crt", "admin.crt", "admin.key"].map((name) => readUserText(join(cluster.configuration, name))),
  );
  const url = `https://${cluster.address}:${KUBE_API_PORT}/readyz`;
  const idleTimeout = { ms: READY_WITHIN_MS, message: "/readyz did not respond" };
  return await requestText(url, { ca, cert, key, idleTimeout }, Infinity).then(
    ({ status }) => (status === 200 ? null : `/readyz: ${status}`),
    (cause: Error) => cause.message,
  );
}
