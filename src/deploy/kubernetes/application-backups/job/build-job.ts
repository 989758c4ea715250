// Builds the Job for one task. Its pod meets the restricted Pod Security level or, as root, the baseline level. Pure.
import { RESTRICTED_POD } from "../../container/restricted-pod.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { readOnlyMount } from "../../site/pod-files.ts";
import { planOwnerReferences } from "../../teams/placement.ts";
import { type ApplicationSpec, BACKUP_KEYS } from "../resources.ts";
import { CLAIMS_DIRECTORY, type JobInput, type JobTask } from "./tasks.ts";

export const JOB_CONTAINER = "outlast";
export const CHECK_CONTAINER = "check";
export const JOB_DEADLINE_S = 72 * 3_600;
const PASSWD_ANNOTATION = "outlast.dev/passwd";
const READ_CAPABILITIES = ["DAC_OVERRIDE"];
const WRITE_CAPABILITIES = [...READ_CAPABILITIES, "CHOWN", "FOWNER", "FSETID", "SETFCAP", "MKNOD"];

export interface JobOptions {
  /** The node to which the claims are attached. */
  readonly node?: string | undefined;
  readonly preferredNode?: string | undefined;
  /** The groups of the files that it creates. */
  readonly groups?: readonly number[];
  /** Sets fsGroup, which makes a new volume writable. On a volume with data, it would change the files' modes. */
  readonly hasNewClaims?: boolean;
  /** Claims that are not mounted, but decide where the pod runs, and so where new volumes are created. */
  readonly colocatedClaims?: readonly string[];
  /** The temporary claim that is mounted in the place of each of the task's claims. */
  readonly substitutes?: ReadonlyMap<string, string>;
}

export const claimsOf = (task: JobTask): readonly string[] =>
  task.kind === "stage" ? Object.keys(task.snapshots) : "claims" in task ? task.claims : [];

/** Kubernetes expands $(NAME), and reduces $$ to $. */
const literal = (argument: string): string => argument.replaceAll("$", () => "$$");

export const jobPodLabels = (application: string, kind: JobTask["kind"]): Record<string, string> => ({
  [BACKUP_KEYS.job]: application,
  "sidecar.istio.io/inject": "false",
  ...(kind === "check" && { [BACKUP_KEYS.isolated]: "true", "istio.io/dataplane-mode": "none" }),
});

function affinityOf({ node, preferredNode }: JobOptions): object | undefined {
  const name = node ?? preferredNode;
  if (name === undefined) return undefined;
  const term = { matchFields: [{ key: "metadata.name", operator: "In", values: [name] }] };
  return {
    nodeAffinity:
      node === undefined
        ? { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference: term }] }
        : { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [term] } },
  };
}

function podSpec(
  input: JobInput,
  spec: ApplicationSpec,
  image: string,
  { groups, hasNewClaims = false, colocatedClaims = [], substitutes, ...nodes }: JobOptions,
): object {
  const { runAsUser, runAsGroup = runAsUser, seLinuxOptions, resources, ...placement } = spec.job;
  const { task } = input;
  const isRoot = runAsUser === 0;
  const writes = ["stage", "install", "check"].includes(task.kind);
  const check = task.kind === "check" ? spec.restoreTest?.check : undefined;
  const claims = claimsOf(task);
  const container = {
    name: JOB_CONTAINER,
    image,
    // The image's own entry point would give up root.
    command: ["/usr/lib/outlast/bin/outlast", "application-backups", "job", literal(JSON.stringify(input))],
    env: ["HOME", "OUTLAST_CACHE"].map((name) => ({ name, value: "/tmp" })),
    resources: resources ?? { requests: { cpu: "100m", memory: "256Mi" } },
    terminationMessagePolicy: "FallbackToLogsOnError",
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: {
        drop: ["ALL"],
        ...(isRoot && { add: writes ? WRITE_CAPABILITIES : READ_CAPABILITIES }),
      },
    },
    volumeMounts: [
      readOnlyMount("backup"),
      { name: "tmp", mountPath: "/tmp" },
      { name: "passwd", mountPath: "/etc/passwd", subPath: "passwd" },
      ...claims.map((claim, at) => ({
        name: `claim-${at}`,
        mountPath: `${CLAIMS_DIRECTORY}/${claim}`,
        readOnly: !writes,
      })),
    ],
  };
  // The team's container gets no credentials. It keeps its image's users and, as root, can become one of them.
  const checkContainer = check && {
    ...container,
    name: CHECK_CONTAINER,
    image: check.image,
    command: check.command.map(literal),
    securityContext: {
      allowPrivilegeEscalation: false,
      capabilities: {
        drop: ["ALL"],
        ...(isRoot && { add: [...WRITE_CAPABILITIES, "SETUID", "SETGID", "KILL"] }),
      },
    },
    volumeMounts: container.volumeMounts.filter(({ name }) => name !== "backup" && name !== "passwd"),
  };
  const passwd = { path: "passwd", fieldRef: { fieldPath: `metadata.annotations['${PASSWD_ANNOTATION}']` } };
  return {
    ...RESTRICTED_POD,
    ...placement,
    affinity: affinityOf(nodes),
    restartPolicy: "Never",
    securityContext: {
      seccompProfile: RESTRICTED_POD.securityContext.seccompProfile,
      runAsNonRoot: !isRoot,
      runAsUser,
      runAsGroup,
      supplementalGroups: groups ?? [],
      seLinuxOptions,
      ...(hasNewClaims && !isRoot && { fsGroup: runAsGroup, fsGroupChangePolicy: "OnRootMismatch" }),
    },
    ...(checkContainer === undefined
      ? { containers: [container] }
      : { initContainers: [container], containers: [checkContainer] }),
    volumes: [
      // The files belong to root, and ssh refuses a key of its own user that others can read.
      {
        name: "backup",
        secret: { secretName: spec.secretName, optional: true, defaultMode: isRoot ? 0o400 : 0o444 },
      },
      { name: "tmp", emptyDir: {} },
      { name: "passwd", downwardAPI: { items: [passwd] } },
      ...[...new Set([...claims, ...colocatedClaims])].map((claimName, at) => ({
        name: `claim-${at}`,
        persistentVolumeClaim: { claimName: substitutes?.get(claimName) ?? claimName },
      })),
    ],
  };
}

export function buildJob(
  {
    resource,
    spec,
    image,
  }: { readonly resource: KubernetesObject; readonly spec: ApplicationSpec; readonly image: string },
  task: JobTask,
  options: JobOptions,
): KubernetesObject {
  const { name, namespace = "default" } = resource.metadata;
  const { runAsUser, runAsGroup = runAsUser } = spec.job;
  const labels = { [BACKUP_KEYS.job]: name };
  const metadata = {
    name: "",
    generateName: `${name}-${task.kind.toLowerCase()}-`,
    namespace,
    labels,
    ownerReferences: planOwnerReferences(resource),
  };
  const template = {
    metadata: {
      labels: jobPodLabels(name, task.kind),
      annotations: {
        "linkerd.io/inject": "disabled",
        // ssh needs an entry for its user.
        [PASSWD_ANNOTATION]: `outlast:*:${runAsUser}:${runAsGroup}::/tmp:/bin/sh\n`,
      },
    },
    spec: podSpec({ application: name, repository: spec.repository, task }, spec, image, options),
  };
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata,
    spec: { backoffLimit: 0, activeDeadlineSeconds: JOB_DEADLINE_S, template },
  };
}
