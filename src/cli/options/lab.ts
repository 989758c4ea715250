// Defines the options that choose how a lab is built. The code that provisions Kubernetes is loaded only on demand.
import { Option } from "commander";
import { usageError } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { ApplicationFiles } from "../../deploy/kubernetes/lab/application.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { LINK_DRIVERS } from "../../verify/lab/link.ts";
import { collect } from "./parsers.ts";

export const linksOption = (): Option =>
  new Option("--links <driver>", "how to emulate network latency; netem needs kernel support")
    .choices(LINK_DRIVERS)
    .default("relay");

export const kubernetesOption = (): Option =>
  new Option(
    "--kubernetes",
    "run each site as its own Kubernetes cluster, with its processes in pods (needs root)",
  );

export const manifestsOption = (): Option =>
  new Option(
    "--manifests <file>",
    "for a plan with claims or an ApplicationBackup: the application's Kubernetes objects (repeatable)",
  ).argParser(collect);

export const imageOption = (): Option =>
  new Option("--image <archive>", "the images of --manifests, from 'docker save' (repeatable)").argParser(
    collect,
  );

/** Throws USAGE, or as provisionClusters does. */
export async function provisionClustersIfRequested(
  options: ApplicationFiles & { readonly kubernetes?: boolean | undefined },
  plan: Plan,
  signal: AbortSignal,
) {
  if ((options.manifests ?? options.image) !== undefined && plan.workload.program?.claims === undefined)
    throw usageError(
      "--manifests and --image apply only to a plan with claims",
      "spec.workload.program.claims",
      "omit these options",
    );
  if (options.kubernetes !== true) return {};
  const { loadLabApplication } = await import("../../deploy/kubernetes/lab/application.ts");
  const { provisionClusters } = await import("../../deploy/kubernetes/provision-lab-clusters.ts");
  return {
    clusters: await provisionClusters(plan, signal, printProgress, await loadLabApplication(plan, options)),
  };
}
