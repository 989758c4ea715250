// Checks that this machine and the plan support a Kubernetes lab, and provisions everything that its nodes run.
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { definiteError, orThrow, OutlastError } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { engineFacts } from "../../engines/table.ts";
import { detectCgroups } from "../../platform/linux/cgroups.ts";
import { provideSystemTools } from "../../platform/provisioning/system-tools.ts";
import { isRealRoot } from "../../platform/linux/real-root.ts";
import { clusterDnsImage } from "../../verify/sites/kubernetes/cloud/cluster-dns.ts";
import type { ImageBuildContext } from "../../verify/sites/kubernetes/images/image.ts";
import { sandboxImage } from "../../verify/sites/kubernetes/images/sandbox-image.ts";
import { checkClusterPlanSupport } from "../../verify/sites/kubernetes/plan-support.ts";
import type { ClusterParts } from "../../verify/sites/kubernetes/lab-with-clusters.ts";
import { provisionKubernetes } from "../../verify/sites/kubernetes/provision.ts";
import { buildImageWithPackages } from "./container/build-image.ts";
import type { LabApplication } from "./lab/application.ts";
import { labClusterManifests } from "./lab/lab-manifests.ts";
import { defaultCacheDirectory } from "../../platform/runtime/directories.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";
import { createEngine } from "../../strategies/wiring/engine-drivers.ts";

const WHERE = "Kubernetes lab";

const refusalError = (code: ErrorCode, what: string, next: string): OutlastError =>
  definiteError(code, 3, what, WHERE, next);

/** Fails fast, before any provisioning. Throws NOT_FOR_CLUSTERS, KUBERNETES_NEEDS_ROOT or CONTROL_GROUPS_MISSING. */
async function checkClusterSupport(plan: Plan) {
  const unsupported = checkClusterPlanSupport(plan);
  if (unsupported !== null) throw new OutlastError(unsupported, 2);
  if (!isRealRoot())
    throw refusalError(
      "KUBERNETES_NEEDS_ROOT",
      "--kubernetes requires root, because the nodes mount file systems and create cgroups",
      "run the command with sudo, outside any user namespace; a lab without --kubernetes does not need root",
    );
  const hierarchies = await detectCgroups();
  if ("problem" in hierarchies)
    throw refusalError(
      "CONTROL_GROUPS_MISSING",
      hierarchies.problem,
      "enable the controllers in the kernel (in a container, use the host's cgroup namespace), or run the lab without --kubernetes",
    );
  return hierarchies;
}

async function enginePackages({ workload }: Plan, context: ImageBuildContext): Promise<readonly string[]> {
  const { imagePackages } = engineFacts(workload.engine);
  if (imagePackages === undefined) return [];
  const engine = await createEngine(workload.engine, context);
  const installed = orThrow(await engine.provision(workload.version, context.signal));
  const [series = ""] = installed.version.split(".");
  return imagePackages(series);
}

/** Throws the failing provider's error (exit 3). */
export async function provisionClusters(
  plan: Plan,
  signal: AbortSignal,
  progress: (line: string) => void,
  application: LabApplication = { objects: [], imageArchives: [] },
): Promise<ClusterParts> {
  const hierarchies = await checkClusterSupport(plan);
  const context = { cacheDirectory: defaultCacheDirectory(), signal, progress };
  const kubernetes = orThrow(await provisionKubernetes(context));
  progress(`using Kubernetes ${kubernetes.version} (${kubernetes.source}) on cgroup v${hierarchies.version}`);
  const { workload } = plan;
  const { etcd, image } = await buildImageWithPackages(
    await enginePackages(plan, context),
    workload.engine === "etcd" ? workload.version : null,
    context,
  );
  return {
    kubernetes,
    etcd,
    sandbox: orThrow(await sandboxImage(context)),
    outlast: image,
    imageArchives: application.imageArchives,
    hierarchies,
    managed:
      plan.eastWest === undefined
        ? null
        : { dns: orThrow(await clusterDnsImage(image, context)), podNetworks: "isolated" },
    sshd:
      plan.backup === undefined
        ? null
        : (orThrow(await provideSystemTools(["sshd"], context.cacheDirectory, signal, progress)).paths[
            "sshd"
          ] ?? null),
    inputsOf: (cluster, lab) =>
      labClusterManifests(
        plan,
        cluster,
        lab,
        { image: image.name, version: outlastVersion() },
        application.objects,
      ),
  };
}
