// Runs the CSI driver on a node, with a controller for each site that is there (docs/adr/0082).
import { join } from "node:path";
import { serveGrpc } from "../../../platform/protocols/csi/grpc-server.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { listDirectory, makeDirectory } from "../../../platform/runtime/files/files.ts";
import { logStarted, startLog } from "../../../platform/runtime/log.ts";
import { outlastVersion } from "../../../platform/runtime/version.ts";
import {
  isCurrentRecord,
  NODE_SITES_DIRECTORY,
  readDriverRecord,
  readSiteRecord,
  siteFiles,
} from "../../../storage/volumes/claims/site-directory.ts";
import { type ApiServerAccess, connectToApiServer } from "../api-access.ts";
import { problemLog } from "../multicluster/problem-log.ts";
import { clusterWriter, type DriverContext } from "./cluster-writer.ts";
import { CSI_DRIVER, parseSiteDirectoryName, primaryLabel } from "./names.ts";
import { identityService, nodeService, registrationService } from "./services.ts";
import { type SiteController, startSiteController } from "./site-controller.ts";
import { type UnplannedClaims, watchUnplannedClaims } from "./unplanned-claims.ts";

export interface DriverOptions extends ApiServerAccess {
  readonly node: string;
  /** At the same path as on the node. */
  readonly kubeletDirectory: string;
}

const SCAN_MS = 2_000;

/** A site's directory stays until the node reboots, also after the site has left. */
async function isInUse(directory: string): Promise<boolean> {
  const record = await readSiteRecord(directory);
  if (record !== null && isCurrentRecord(record)) return true;
  const publications = (await readDriverRecord(directory))?.publications ?? [];
  return publications.length + (await listDirectory(siteFiles(directory).exports)).length > 0;
}

async function scanSites(context: DriverContext, sites: Map<string, SiteController>): Promise<void> {
  for (const entry of await listDirectory(NODE_SITES_DIRECTORY)) {
    const name = parseSiteDirectoryName(entry);
    const directory = join(NODE_SITES_DIRECTORY, entry);
    const running = sites.get(entry);
    if (name === null || (await isInUse(directory)) === (running !== undefined)) continue;
    if (running === undefined) sites.set(entry, await startSiteController(context, name, directory));
    else {
      sites.delete(entry);
      await running[Symbol.asyncDispose]();
      await context.writer.setNodeLabel(primaryLabel(name), false);
    }
  }
}

export async function runCsiDriver(options: DriverOptions, signal: AbortSignal): Promise<void> {
  const { node, kubeletDirectory } = options;
  const log = startLog("csi", node);
  await using stack = new AsyncDisposableStack();
  const api = await connectToApiServer(options);
  stack.defer(() => api.close());
  let registrationFailure: string | null = "the kubelet has not registered the CSI driver";
  const context = {
    api,
    writer: clusterWriter(api, node, clock, signal),
    node,
    clock,
    log,
    registrationFailure: () => registrationFailure,
  };
  const sites = new Map<string, SiteController>();
  stack.defer(async () => {
    for (const site of sites.values()) await site[Symbol.asyncDispose]();
  });
  await scanSites(context, sites); // an unpublish request must find the publications of an earlier process
  const endpoint = join(await makeDirectory(join(kubeletDirectory, "plugins", CSI_DRIVER)), "csi.sock");
  stack.use(await serveGrpc(endpoint, [identityService(outlastVersion()), nodeService(node, sites)]));
  const registration = registrationService(endpoint, (error) => {
    registrationFailure = error === null ? null : `the kubelet has refused the CSI driver: ${error}`;
    log.info(registrationFailure ?? "registered with the kubelet");
  });
  stack.use(
    await serveGrpc(join(kubeletDirectory, "plugins_registry", `${CSI_DRIVER}-reg.sock`), [registration]),
  );
  logStarted(log);
  const logProblem = problemLog(log, "the node's sites and labels are up to date");
  let unplanned: UnplannedClaims | undefined;
  for (await clock.sleep(SCAN_MS, signal); !signal.aborted; await clock.sleep(SCAN_MS, signal)) {
    // Nodes without a site do not watch, because a cluster can have thousands.
    if (sites.size > 0) unplanned ??= stack.use(watchUnplannedClaims(context));
    unplanned?.report([...sites.keys()].flatMap((entry) => parseSiteDirectoryName(entry)?.namespace ?? []));
    logProblem(
      await scanSites(context, sites)
        .then(context.writer.syncNodeLabels)
        .then(() => null, errorMessage),
    );
  }
  log.emit({ event: "stopping", because: String(signal.reason) });
}
