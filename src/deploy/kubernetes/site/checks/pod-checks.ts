// Reports what only the site's pod can find out, because it has the repository's keys and the database's socket: the
// conditions BackedUp, Tested and RolesCreated.
import { siteAddress } from "../../../../core/plan/site-address.ts";
import { installedDataDirectory } from "../../../systemd/layout.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import { type ConditionState, falseCondition, unknownCondition } from "../../kubernetes-object.ts";
import type { PlanTurn } from "../../plan-turn.ts";
import { placementKey, teamSecretNames } from "../../teams/placement.ts";
import { parseDetachedState } from "../../teams/requests/detached-command.ts";
import type { DeployedSite } from "../objects.ts";
import { observePod, runningPlan } from "../observed-pod.ts";
import { POD_DIRECTORIES } from "../pod-files.ts";
import { hasRolesSecret } from "../pod.ts";
import type { Conditions } from "../serve-site.ts";
import { BACKED_UP, BACKUP_EXPORTER } from "./backup-exporter.ts";
import { createRolesArgv } from "./create-roles.ts";
import { periodicArgv, type PodCheck } from "./periodic-command.ts";
import { proofCheck, recordedTestsOf } from "./proof-check.ts";

/** While every check passes, the pod is asked this often. Otherwise it is asked in every turn. */
const HEALTHY_INTERVAL_MS = 30_000;

/** As long as the background search of `outlast backup status --listen`. */
const LONG_SEARCH_S = 1_800;

/** Whether a search of the repository ran out of time, and nothing else is wrong or unknown. */
function needsLongSearch(code: number, output: string): boolean {
  const unknowns = output.match(/^\s*unknown: .*/gm) ?? [];
  return (
    code === 5 && unknowns.length > 0 && unknowns.every((line) => line.includes("(BACKUP_CHECK_UNFINISHED)"))
  );
}

/** A large repository is searched apart from the frequent check, so that a missed RPO still shows within minutes. */
export function backupCheck({ plan }: Pick<DeployedSite, "plan">): PodCheck {
  const check: PodCheck = {
    type: "BackedUp",
    container: "backup",
    name: "backups",
    everyS: 60,
    argv: ["outlast", "backup", "status"],
    condition(code, output) {
      if (code === 0) return BACKED_UP;
      const next = `To see why a backup fails, run: kubectl outlast backup ${plan.name}`;
      return code === 1
        ? falseCondition("BackupProblem", `${output}. ${next}`)
        : unknownCondition("CheckFailed", `outlast backup status exited with code ${code}: ${output}`);
    },
  };
  const longSearch: PodCheck = {
    ...check,
    name: "backup-search",
    everyS: 600,
    timeoutS: LONG_SEARCH_S + 120,
    argv: [...check.argv, "--search-timeout", `${LONG_SEARCH_S}s`],
  };
  return { ...check, followUp: (code, output) => (needsLongSearch(code, output) ? longSearch : null) };
}

function rolesCheck({ plan }: DeployedSite): PodCheck {
  const secret = `Secret ${teamSecretNames(plan.name).roles}`;
  return {
    type: "RolesCreated",
    container: "agent",
    name: "roles",
    everyS: 5,
    argv: createRolesArgv({
      directory: POD_DIRECTORIES.roles,
      socket: `${installedDataDirectory(plan.name)}/member/socket`,
      backupRole: /^[^/]*\/\/([^:@/]+)[:@]/.exec(plan.backup?.source ?? "")?.[1] ?? "",
    }),
    condition(code, output) {
      if (code === 1) return falseCondition("RoleProblem", `${secret}: ${output}`);
      if (code !== 0) return unknownCondition("CheckFailed", `cannot query the database: ${output}`);
      return output === ""
        ? { status: "True", reason: "NoRoles", message: `to create roles, add their passwords to ${secret}` }
        : { status: "True", reason: "RolesCreated", message: `these roles exist: ${output}` };
    },
  };
}

const CHECK_RUNNING = unknownCondition("NotChecked", "the check is running");

const notRunning = (container: string): ConditionState =>
  unknownCondition("NotChecked", `the ${container} container is not running; see the condition Applied`);

const sitePod = (cluster: PlanTurn["cluster"], { placement }: DeployedSite) =>
  cluster.objectsIn(placement.namespace).pods.get(`${placementKey(placement)}-0`);

/** Returns the name of the site's pod, or null unless this container of it is running. */
function podRunning(cluster: PlanTurn["cluster"], deployed: DeployedSite, container: string): string | null {
  const pod = sitePod(cluster, deployed);
  return pod !== undefined && observePod(pod, 4).running.includes(container) ? pod.metadata.name : null;
}

async function runCheck(turn: PlanTurn, deployed: DeployedSite, check: PodCheck): Promise<ConditionState> {
  const { cluster, signal } = turn;
  const { namespace } = deployed.placement;
  const { container } = check;
  const pod = podRunning(cluster, deployed, container);
  if (pod === null) return notRunning(container);
  const target = { namespace, pod, container };
  const result = await cluster.api.exec(target, periodicArgv(check), signal).catch((cause: Error) => cause);
  if (result instanceof Error)
    return unknownCondition("NotChecked", `pod ${target.pod} does not respond: ${result.message}`);
  if ("status" in result)
    return { ...apiErrorCondition(`running a command in pod ${target.pod}`, result), status: "Unknown" };
  const state = result.failure === null ? parseDetachedState(result.stdout) : null;
  if (state === null)
    return unknownCondition(
      "CheckFailed",
      `cannot run a command in pod ${target.pod}: ${result.failure ?? ""} ${result.stderr}`,
    );
  if (state.kind !== "exited") return CHECK_RUNNING;
  const followUp = check.followUp?.(state.code, state.output) ?? null;
  return followUp === null
    ? check.condition(state.code, state.output.replaceAll(/\s*\n\s*/g, "; "))
    : await runCheck(turn, deployed, followUp);
}

/** Returns the exporter's last result without waiting for it, because a stalled repository must not delay the other conditions. */
function hostNetworkBackups({ cluster, memory, signal }: PlanTurn, deployed: DeployedSite): ConditionState {
  const { container } = BACKUP_EXPORTER;
  const pod = podRunning(cluster, deployed, container);
  if (pod === null) {
    memory.backupScrape = null;
    return notRunning(container);
  }
  memory.backupScrape ??= { dueMs: 0, condition: CHECK_RUNNING };
  const scrape = memory.backupScrape;
  if (cluster.clock.nowMs() >= scrape.dueMs) {
    scrape.dueMs = Number.POSITIVE_INFINITY;
    void cluster
      .queryBackups(deployed.plan, siteAddress(deployed.plan, deployed.site), pod, signal)
      .then((result) => {
        const condition =
          typeof result === "string"
            ? unknownCondition("CheckFailed", `cannot query the backup exporter: ${result}`)
            : result;
        scrape.condition = condition;
        scrape.dueMs = cluster.clock.nowMs() + (condition.status === "True" ? HEALTHY_INTERVAL_MS : 0);
      });
  }
  return scrape.condition;
}

export async function checkSitePod(turn: PlanTurn, deployed: DeployedSite): Promise<Conditions> {
  const { plan, site } = deployed;
  if (plan.eastWest === undefined)
    return plan.backup === undefined ? {} : { BackedUp: hostNetworkBackups(turn, deployed) };
  const { memory, cluster, resource } = turn;
  const { generation = 0 } = resource.metadata;
  const nowMs = cluster.clock.nowMs();
  if (memory.podChecks?.generation === generation && nowMs < memory.podChecks.untilMs)
    return memory.podChecks.conditions;
  const checks = [
    ...(hasRolesSecret(plan, site) ? [rolesCheck(deployed)] : []),
    ...(plan.backup === undefined ? [] : [backupCheck(deployed)]),
    ...(recordedTestsOf(plan) === null
      ? []
      : [proofCheck(plan, runningPlan(undefined, sitePod(cluster, deployed)) ?? plan)]),
  ];
  const conditions = Object.fromEntries(
    await Promise.all(
      checks.map(async (check) => [check.type, await runCheck(turn, deployed, check)] as const),
    ),
  );
  const isHealthy = Object.values(conditions).every(({ status }) => status === "True");
  memory.podChecks = isHealthy ? { generation, untilMs: nowMs + HEALTHY_INTERVAL_MS, conditions } : null;
  return conditions;
}
