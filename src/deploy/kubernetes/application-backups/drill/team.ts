// Does in one cluster of a drill's lab what a team would: deploys its applications, backs them up and restores them.
import { join } from "node:path";
import { definiteError } from "../../../../core/outcome.ts";
import { systemClock as clock } from "../../../../platform/runtime/clock.ts";
import { readUserText } from "../../../../platform/runtime/files/files.ts";
import { throwIfInterrupted } from "../../../../platform/runtime/interrupted.ts";
import { pollUntil } from "../../../../platform/runtime/poll.ts";
import { runCommand } from "../../../../platform/runtime/process.ts";
import { LAB_DIRECTORY } from "../../../../verify/lab/disks/disks.ts";
import type { LabSupervisorClient } from "../../../../verify/lab/supervisor-client.ts";
import { commandOnLabHost } from "../../../../verify/sessions/running-lab.ts";
import { BACKUP_SECRET_DIRECTORY } from "../../../../verify/sites/kubernetes/backup-server.ts";
import { LAB_PLAN_NAMESPACE, type LabCluster } from "../../../../verify/sites/kubernetes/cluster.ts";
import type { KubernetesObject } from "../../kubernetes-object.ts";
import { labAdministrator } from "../../lab/cloud-controller.ts";
import { storedConditions } from "../../plan-status.ts";
import { CONFIRMATION_ANNOTATIONS } from "../../teams/requests/confirmation.ts";
import { isFinished } from "../../teams/requests/request-status.ts";
import { POLL_MS } from "../application.ts";
import { namespaceClient } from "../namespace-client.ts";
import {
  type ApplicationSpec,
  applicationStateSchema,
  BACKUP_KEYS,
  type RestoreStatus,
} from "../resources.ts";
import { restoreStatusOf } from "../restore-request.ts";
import { isWorkloadReady, listWorkloads, workloadTitle } from "../workloads.ts";
import { LAB_OBJECT_NAME, labApplicationBackup, outlastObject } from "./lab-objects.ts";

const STEP_TIMEOUT_MS = 900_000;
const READY_TIMEOUT_MS = 300_000;
const KUBECTL_TIMEOUT_MS = 120_000;
const REQUEST = "ApplicationRestoreRequest";

/** Each method throws DRILL_STEP_FAILED. */
export interface LabTeam extends Disposable {
  apply(objects: readonly object[]): Promise<void>;
  waitForWorkloads(): Promise<void>;
  /** Creates the ApplicationBackups, and waits for their first attempt. */
  protect(): Promise<void>;
  /** Requests a backup or, in a standby, a read of the repository. */
  backUp(): Promise<void>;
  /** Returns the requests' status once all have succeeded. */
  restore(onConfirmed: () => void): Promise<(RestoreStatus & { readonly application: string })[]>;
  describe(): Promise<string>;
}

export async function openLabTeam(
  lab: LabSupervisorClient,
  cluster: LabCluster,
  specs: Readonly<Record<string, ApplicationSpec>>,
  signal: AbortSignal,
): Promise<LabTeam> {
  const api = await labAdministrator({ ...cluster, configuration: lab.pathOf(cluster.configuration) });
  const client = namespaceClient(api, LAB_PLAN_NAMESPACE, new AbortController().signal);
  const failure = (what: string): Error =>
    definiteError(
      "DRILL_STEP_FAILED",
      3,
      what,
      `the lab's cluster ${cluster.name}`,
      "correct the manifests or the ApplicationBackup; the logs in the evidence describe the pods",
    );
  const kubectl = async (args: string, input = "") =>
    await runCommand(await commandOnLabHost(lab, cluster.name, ["kubectl", ...args.split(" ")]), {
      input,
      timeoutMs: KUBECTL_TIMEOUT_MS,
    });

  async function waitFor(pending: () => Promise<string[]>, timeoutMs = STEP_TIMEOUT_MS): Promise<void> {
    const left = await pollUntil(pending, ({ length }) => length === 0, {
      clock,
      signal,
      intervalMs: POLL_MS,
      timeoutMs,
    });
    throwIfInterrupted(signal);
    if (left.length > 0) throw failure(`timed out waiting for ${left.join(", ")}`);
  }

  const waitForWorkloads = (): Promise<void> =>
    waitFor(
      async () => (await listWorkloads(client)).filter((each) => !isWorkloadReady(each)).map(workloadTitle),
      READY_TIMEOUT_MS,
    );

  async function waitForAttempts(trigger: string | undefined): Promise<void> {
    function pending({ metadata, status }: KubernetesObject): string[] {
      const { attemptedFor, triggeredFor, activity } = applicationStateSchema.parse(status ?? {});
      return attemptedFor !== undefined && triggeredFor === trigger && activity === undefined
        ? []
        : [`ApplicationBackup ${metadata.name} (${activity ?? "not started"})`];
    }
    await waitFor(async () => (await client.list("ApplicationBackup")).flatMap(pending));
    for (const application of await client.list("ApplicationBackup")) {
      const unmet = storedConditions(application).find(
        ({ status, reason }) => status !== "True" && reason !== "Standby",
      );
      if (unmet !== undefined)
        throw failure(`ApplicationBackup ${application.metadata.name}: ${unmet.message}`);
    }
  }

  const waitForRequests = (phase: RestoreStatus["phase"]): Promise<void> =>
    waitFor(async () =>
      (await client.list(REQUEST)).flatMap((request) => {
        const status = restoreStatusOf(request);
        if (status?.phase === phase) return [];
        const description = `the restore of ${request.metadata.name}: ${status?.message ?? "not started"}`;
        if (isFinished(status?.phase)) throw failure(description);
        return description;
      }),
    );

  async function apply(items: readonly object[]): Promise<void> {
    const { code, stderr } = await kubectl(
      "apply --server-side --filename=-",
      JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    );
    if (code !== 0) throw failure(stderr.trim());
  }

  return {
    apply,
    waitForWorkloads,
    async protect() {
      const read = (key: string): Promise<string> =>
        readUserText(lab.pathOf(join(LAB_DIRECTORY, BACKUP_SECRET_DIRECTORY, key)));
      const stringData = {
        password: await read("backup.password"),
        "ssh-privatekey": await read("ssh-privatekey"),
        known_hosts: await read("known_hosts"),
      };
      const repositories = `sftp:vault@${stringData.known_hosts.split(" ")[0]}:/repository`;
      await apply([
        { apiVersion: "v1", kind: "Secret", metadata: { name: LAB_OBJECT_NAME }, stringData },
        ...Object.entries(specs).map(([name, spec]) => labApplicationBackup(name, spec, repositories)),
      ]);
      await waitForAttempts(undefined);
    },
    async backUp() {
      const trigger = clock.wall();
      for (const name of Object.keys(specs))
        await client.patch("ApplicationBackup", name, {
          metadata: { annotations: { [BACKUP_KEYS.trigger]: trigger } },
        });
      await waitForAttempts(trigger);
    },
    async restore(onConfirmed) {
      for (const application of Object.keys(specs))
        await client.create(outlastObject(REQUEST, application, { application }));
      await waitForRequests("Pending");
      for (const { metadata } of await client.list(REQUEST))
        await client.patch(REQUEST, metadata.name, {
          metadata: { annotations: { [CONFIRMATION_ANNOTATIONS.uid]: metadata.uid } },
        });
      onConfirmed();
      await waitForRequests("Succeeded");
      return (await client.list(REQUEST)).flatMap((request) => {
        const status = restoreStatusOf(request);
        return status ? { ...status, application: request.metadata.name } : [];
      });
    },
    async describe() {
      const { stdout, stderr } = await kubectl(
        "get applicationbackups,applicationrestorerequests,pods,pvc,events --output=wide",
      );
      return stdout + stderr;
    },
    [Symbol.dispose]: () => api.close(),
  };
}
