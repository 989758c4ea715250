// Builds the Job and the claim of a restore. Pure.
//
// Both are in the team's namespace, and meet the restricted Pod Security level. A restore therefore counts against the
// team's quota, cannot fill the live database's volume, and works when no site is running.
import type { BackupSpec } from "../../../../core/backup.ts";
import type { Plan } from "../../../../core/plan/plan.ts";
import { JOIN_TOKEN_FILE } from "../../../../platform/certificates/join-token.ts";
import { INSTALL_PATHS } from "../../../systemd/layout.ts";
import { FIELD_MANAGER, type KubernetesObject, OPERATOR_LABELS } from "../../kubernetes-object.ts";
import type { SiteStorage } from "../../site/claim.ts";
import { baseName, POD_DIRECTORIES, readOnlyMount } from "../../site/pod-files.ts";
import { planOwnerReferences, teamSecretNames } from "../placement.ts";
import { flag } from "./pod-command.ts";
import type { RequestSpec } from "./request-kinds.ts";
import { RESTRICTED_POD } from "../../container/restricted-pod.ts";

type RestoreSpec = RequestSpec<"RestoreRequest">;

export interface RestoreJobOptions {
  readonly request: KubernetesObject;
  readonly spec: RestoreSpec;
  readonly plan: Plan & { readonly backup: BackupSpec };
  readonly image: string;
  readonly storage: SiteStorage;
  readonly serviceAccountName?: string | undefined;
}

const VOLUME = INSTALL_PATHS.state;
/** Holds the repository's password if that is derived from the join token (../../container/repository-password.ts). */
const PASSWORD_MOUNT = { name: "password", mountPath: "/run/outlast/repository" } as const;
const DERIVED_PASSWORD_FILE = `${PASSWORD_MOUNT.mountPath}/password`;
const DEADLINE_S = 72 * 3_600;

/** A Job's name becomes a label value, so it has at most 63 characters. The UID tells requests of one name apart. */
export const restoreJobName = ({ metadata: { name, uid = "" } }: KubernetesObject): string =>
  `${name.replaceAll(".", "-").slice(0, 48)}-${uid.replaceAll("-", "").slice(0, 8)}`;

/** The backup Secret is mounted as a whole, and its keys are the base names of the plan's files. */
const secretFile = (path: string): string => `${POD_DIRECTORIES.backup}/${baseName(path)}`;

const repeated = (name: string, values: readonly string[] = []): readonly string[] =>
  values.flatMap((value) => flag(name, value));

function restoreArguments({ spec, plan: { name, backup } }: RestoreJobOptions): readonly string[] {
  const { storage: location, passwordFile } = backup;
  const credentials = location.kind === "s3" ? location.credentialsFile : null;
  return [
    "restore",
    ...flag(
      "repository",
      location.kind === "folder" ? location.path : `${location.kind}:${location.address}`,
    ),
    ...flag("password-file", passwordFile === "" ? DERIVED_PASSWORD_FILE : secretFile(passwordFile)),
    ...(credentials === null ? [] : flag("credentials-file", secretFile(credentials))),
    ...flag("workload", name),
    ...flag("to", `${VOLUME}/data`),
    ...flag("target-time", spec.targetTime),
    ...flag("target-query", spec.targetQuery),
    ...(spec.exhaustive === true ? ["--exhaustive"] : []),
    ...flag("backup", spec.backup),
    ...flag("timeline", spec.timeline),
    ...repeated("query", spec.queries),
  ];
}

function rowsArguments(
  { plan }: RestoreJobOptions,
  rows: NonNullable<RestoreSpec["rows"]>,
): readonly string[] {
  const scheme = plan.backup.source?.split(":")[0] ?? "postgres";
  const host = plan.eastWest === undefined ? plan.balancer.hostname : `${plan.name}-rw`;
  const into = `${scheme}://${encodeURIComponent(rows.user)}@${host}:${plan.balancer.port}/${encodeURIComponent(rows.database)}`;
  return [
    "restore-rows",
    ...flag("from", `${VOLUME}/data`),
    ...flag("into", into),
    ...flag("record", `${VOLUME}/undo`),
    ...repeated("table", rows.tables),
    ...repeated("changed-by", rows.changedBy),
    ...repeated("assume-updated", rows.assumeUpdated),
    ...flag("triggers", rows.triggers),
    rows.dryRun === true ? "--dry-run" : "--yes",
  ];
}

function buildContainers(options: RestoreJobOptions): object {
  const container = (
    name: string,
    args: readonly string[],
    env: readonly object[],
    mounts: readonly object[],
  ) => ({
    name,
    image: options.image,
    // Kubernetes expands $(NAME) in arguments, and reduces $$ to $.
    args: args.map((argument) => argument.replaceAll("$", () => "$$")),
    env: [{ name: "OUTLAST_CACHE", value: `${VOLUME}/cache` }, ...env],
    // A quota may require limits.
    resources: options.plan.kubernetes?.resources?.backup ?? { requests: { cpu: "250m", memory: "512Mi" } },
    terminationMessagePolicy: "FallbackToLogsOnError",
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
    volumeMounts: [{ name: "data", mountPath: VOLUME }, ...mounts],
  });
  const usesToken = options.plan.backup.passwordFile === "";
  const derivation = ["prepare-pod", ...flag("repository-password", DERIVED_PASSWORD_FILE)];
  const preparations = usesToken
    ? [container("password", derivation, [], [readOnlyMount("certificates"), PASSWORD_MOUNT])]
    : [];
  const mounts = [readOnlyMount("backup"), ...(usesToken ? [PASSWORD_MOUNT] : [])];
  const restore = container("restore", restoreArguments(options), [], mounts);
  const { rows } = options.spec;
  if (rows === undefined) return { initContainers: preparations, containers: [restore] };
  const password = ["PGPASSWORD", "MYSQL_PWD"].map((name) => ({
    name,
    valueFrom: { secretKeyRef: rows.passwordSecret },
  }));
  // A restore that reports problems exits with 1 or 5, which fails the pod before any row is copied.
  return {
    initContainers: [...preparations, restore],
    containers: [container("rows", rowsArguments(options, rows), password, [])],
  };
}

function secretVolumes({ plan }: RestoreJobOptions): readonly object[] {
  const { backup, certificates } = teamSecretNames(plan.name);
  const backupVolume = { name: "backup", secret: { secretName: backup, defaultMode: 0o440 } };
  if (plan.backup.passwordFile !== "") return [backupVolume];
  const items = [{ key: JOIN_TOKEN_FILE, path: JOIN_TOKEN_FILE }];
  return [
    backupVolume,
    // If the token is missing, the init container fails with the remedy, and the pod does not wait for days.
    { name: "certificates", secret: { secretName: certificates, items, optional: true, defaultMode: 0o440 } },
    { name: PASSWORD_MOUNT.name, emptyDir: { medium: "Memory", sizeLimit: "1Mi" } },
  ];
}

/** Returns the claim and the Job, in the order in which to create them. */
export function buildRestoreObjects(options: RestoreJobOptions): readonly KubernetesObject[] {
  const { request, plan, storage, serviceAccountName } = options;
  const name = restoreJobName(request);
  const labels = {
    [OPERATOR_LABELS.name]: "outlast-restore",
    [OPERATOR_LABELS.instance]: plan.name,
    [OPERATOR_LABELS.manager]: FIELD_MANAGER,
  };
  const { namespace = "default" } = request.metadata;
  const metadata = { name, namespace, labels, ownerReferences: planOwnerReferences(request) };
  const pod = {
    restartPolicy: "Never",
    ...(serviceAccountName === undefined ? {} : { serviceAccountName }),
    ...RESTRICTED_POD,
    ...buildContainers(options),
    volumes: [{ name: "data", persistentVolumeClaim: { claimName: name } }, ...secretVolumes(options)],
  };
  return [
    {
      apiVersion: "v1",
      kind: "PersistentVolumeClaim",
      metadata,
      spec: {
        accessModes: ["ReadWriteOnce"],
        resources: { requests: { storage: storage.size } },
        ...(storage.className === null ? {} : { storageClassName: storage.className }),
      },
    },
    {
      apiVersion: "batch/v1",
      kind: "Job",
      metadata,
      spec: {
        backoffLimit: 0,
        activeDeadlineSeconds: DEADLINE_S,
        // A service mesh's sidecar would keep the Job from completing, and cut its init container off the network.
        template: {
          metadata: {
            labels: { ...labels, "sidecar.istio.io/inject": "false" },
            annotations: { "linkerd.io/inject": "disabled" },
          },
          spec: pod,
        },
      },
    },
  ];
}
