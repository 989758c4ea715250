// Starts the two clusters of an application's drill, and the process that measures it there (measure.ts).
import { stringify } from "yaml";
import { orThrow, usageError } from "../../../../core/outcome.ts";
import { readApplicationFile } from "../../../../plan/application/read-file.ts";
import { checkPlan } from "../../../../plan/load.ts";
import { provideSystemTools } from "../../../../platform/provisioning/system-tools.ts";
import { whenAborted } from "../../../../platform/runtime/aborted.ts";
import { systemClock } from "../../../../platform/runtime/clock.ts";
import { defaultCacheDirectory, evidenceDirectory } from "../../../../platform/runtime/directories.ts";
import { throwIfInterrupted } from "../../../../platform/runtime/interrupted.ts";
import { printProgress } from "../../../../platform/runtime/print.ts";
import { outlastCommand, startProcess } from "../../../../platform/runtime/process.ts";
import { newSeed } from "../../../../platform/runtime/random.ts";
import { prepareEvidenceRoot } from "../../../../verify/evidence/prepare-root.ts";
import { joinNetworkCommand } from "../../../../verify/lab/apply-network.ts";
import { labHostOf, topologyOf } from "../../../../verify/lab/topology.ts";
import type { DrillOutput } from "../../../../verify/sessions/format-drills.ts";
import { newLabName } from "../../../../verify/sessions/lab-drill.ts";
import type { MeasurementOptions } from "../../../../verify/sessions/measure.ts";
import { LAB_TOOLS } from "../../../../verify/sessions/open-lab.ts";
import { openTargets } from "../../../../verify/sessions/open-targets.ts";
import { newRunName } from "../../../../verify/sessions/run-identity.ts";
import { type LabCluster, labClustersOf } from "../../../../verify/sites/kubernetes/cluster.ts";
import { waitForClusters } from "../../../../verify/sites/kubernetes/lab-with-clusters.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { type ApplicationFiles, loadLabApplication } from "../../lab/application.ts";
import { startBareClusterLab } from "../../lab/bare-clusters.ts";
import { provisionClusters } from "../../provision-lab-clusters.ts";
import { analyseApplications, recoveryLines, requireValidApplications } from "../check/analyse.ts";
import type { ApplicationSpec } from "../resources.ts";
import { labController, labManifests, outlastObject } from "./lab-objects.ts";

export const APPLICATION_SCENARIO = "delete-cluster";
const SITES = ["primary", "standby"];
/** For saving the evidence of an interrupted drill. */
const STOP_GRACE_MS = 30_000;

/** A lab takes its layout and its image from a plan. Nothing runs this one, and its third site is left out. */
const LAYOUT = outlastObject("RecoveryPlan", "applications", {
  eastWest: { tunnel: "wireguard" },
  sites: [...SITES, "unused"].map((name) => ({ name, region: name })),
  links: [SITES, ...SITES.map((name) => [name, "unused"])].map((between) => ({ between, roundTrip: "10ms" })),
  workload: { engine: "etcd" },
  strategy: { kind: "distributed", consistency: "strong" },
  objectives: [{ survive: "site", rto: "1m", rpo: "0s" }],
  balancer: { hostname: "applications.example.test" },
});

export interface ApplicationDrillOptions
  extends ApplicationFiles,
    Pick<
      MeasurementOptions,
      "rate" | "deadline" | "clients" | "application" | "evidence" | "seed" | "verbose"
    > {
  readonly file: string;
  readonly kubernetes?: boolean | undefined;
  readonly target?: string | undefined;
  /** In seconds. */
  readonly before: number;
  readonly after: number;
  readonly output: DrillOutput;
}

/** What the measuring process reads from its standard input. */
export interface ApplicationDrill {
  readonly name: string;
  readonly supervisorPid: number;
  readonly clusters: readonly [LabCluster, LabCluster];
  readonly specs: Readonly<Record<string, ApplicationSpec>>;
  /** The ApplicationBackups for the evidence. Their file may also have Secrets. */
  readonly text: string;
  readonly predictions: readonly string[];
  readonly manifests: readonly KubernetesObject[];
  readonly target: string;
  readonly application: string | null;
  readonly evidenceRoot: string;
  readonly seed: number;
  readonly options: ApplicationDrillOptions;
}

/** Returns the exit code of the measuring process, which prints the result. */
export async function runApplicationDrill(
  scenario: string,
  text: string,
  options: ApplicationDrillOptions,
  signal: AbortSignal,
): Promise<number> {
  const { file, target } = options;
  if (scenario !== APPLICATION_SCENARIO || options.kubernetes !== true || target === undefined)
    throw usageError(
      `the drill of an ApplicationBackup is ${APPLICATION_SCENARIO}, and needs --kubernetes and --target`,
      file,
      `run: outlast drill run ${APPLICATION_SCENARIO} --kubernetes -f ${file} --manifests FILE --image ARCHIVE --target http://SERVICE`,
    );
  const analysis = await analyseApplications(text, file);
  requireValidApplications(analysis);
  if (analysis.plans.length > 0)
    throw usageError(
      "the drill of an ApplicationBackup cannot run a RecoveryPlan",
      file,
      "drill the plan by itself",
    );
  const { plan } = await checkPlan("the lab's layout", JSON.stringify(LAYOUT));
  const loaded = await loadLabApplication(plan, {
    ...options,
    manifests: [...new Set([file, ...(options.manifests ?? [])])],
  });
  const manifests = labManifests(loaded.objects, target);
  const application = await readApplicationFile(options.application);
  await using stack = new AsyncDisposableStack();
  // This finds a mistake in the URL or the application file before the clusters start.
  await openTargets({ target, replicas: [], run: newRunName(systemClock), application }, stack);
  const evidenceRoot = options.evidence ?? evidenceDirectory();
  await prepareEvidenceRoot(evidenceRoot);

  const provisioned = await provisionClusters(plan, signal, printProgress, loaded);
  const tools = orThrow(
    await provideSystemTools(
      [...LAB_TOOLS, "sshd", "restic"],
      defaultCacheDirectory(),
      signal,
      printProgress,
    ),
  );
  const parts = { ...provisioned, sshd: tools.paths["sshd"] ?? "sshd" };
  const isUsed = ({ name }: { readonly name: string }): boolean => SITES.includes(name);
  const topology = topologyOf({
    ...plan,
    sites: plan.sites.filter(isUsed),
    regions: plan.regions.filter(isUsed),
  });
  const [first, second] = labClustersOf(topology);
  if (first === undefined || second === undefined) throw new RangeError("the layout lacks a site");
  const name = newLabName(plan);
  const lab = stack.use(
    await startBareClusterLab(
      { name, topology, parts, tools, manifests: () => labController(parts.outlast.name) },
      signal,
    ),
  );
  printProgress("the clusters are starting ...");
  await waitForClusters(lab, SITES, signal);

  const specs = Object.fromEntries(
    analysis.applications.map(({ object, spec }) => [object.metadata.name, spec]),
  );
  // A hook or a check may quote a password.
  const items = Object.entries(specs).map(([each, { hooks, ...spec }]) =>
    outlastObject("ApplicationBackup", each, {
      ...spec,
      restoreTest: undefined,
      hooks: hooks && { limit: hooks.limit },
    }),
  );
  const drill: ApplicationDrill = {
    name,
    supervisorPid: lab.supervisorPid,
    clusters: [first, second],
    specs,
    text: stringify({ apiVersion: "v1", kind: "List", items }),
    predictions: recoveryLines(analysis),
    manifests,
    target,
    application,
    evidenceRoot,
    seed: options.seed ?? newSeed(),
    options,
  };
  const inLab = joinNetworkCommand(
    tools.paths["nsenter"] ?? "nsenter",
    lab.supervisorPid,
    labHostOf(topology, `gateway/${second.name}`),
  );
  const child = await startProcess([...inLab, ...outlastCommand("application-backups", "drill")], {
    stdio: ["pipe", "inherit", "inherit"],
    inheritsEnvironment: true,
  });
  child.process.stdin?.on("error", () => undefined).end(JSON.stringify(drill)); // The exit status says more.
  await Promise.race([child.exited, whenAborted(signal)]);
  await child.stop(STOP_GRACE_MS);
  const { code } = await child.ended();
  if (code === null) throwIfInterrupted(signal);
  return code ?? 3;
}
