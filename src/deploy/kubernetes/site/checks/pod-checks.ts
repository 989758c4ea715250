// Reports what only the site's pod can find out, because it has the repository's keys and the database's socket: the
// conditions BackedUp and RolesCreated.
import { installedDataDirectory } from "../../../systemd/layout.ts";
import { apiErrorCondition } from "../../api-errors.ts";
import { type ConditionState, falseCondition } from "../../kubernetes-object.ts";
import type { PlanTurn } from "../../plan-turn.ts";
import { teamSecretNames } from "../../teams/placement.ts";
import { parseDetachedState } from "../../teams/requests/detached-command.ts";
import { placementKey } from "../apply-site.ts";
import type { DeployedSite } from "../objects.ts";
import { observePod } from "../observed-pod.ts";
import { POD_DIRECTORIES } from "../pod-files.ts";
import { hasRolesSecret } from "../pod.ts";
import type { Conditions } from "../serve-site.ts";
import { createRolesArgv } from "./create-roles.ts";
import { periodicArgv, type PeriodicCommand } from "./periodic-command.ts";

/** While every check passes, the pod is asked this often. Otherwise it is asked in every turn. */
const HEALTHY_INTERVAL_MS = 30_000;

interface PodCheck extends PeriodicCommand {
  readonly type: string;
  readonly container: string;
  /** `output` is on one line. */
  condition(code: number, output: string): ConditionState;
}

const unknown = (reason: string, message: string): ConditionState => ({ status: "Unknown", reason, message });

export const backupCheck = ({ plan }: Pick<DeployedSite, "plan">): PodCheck => ({
  type: "BackedUp",
  container: "backup",
  name: "backups",
  everyS: 60,
  argv: ["outlast", "backup", "status"],
  condition(code, output) {
    if (code === 0)
      return { status: "True", reason: "BackedUp", message: "the backups meet their objectives" };
    const next = `To see why a backup fails, run: kubectl outlast backup ${plan.name}`;
    return code === 1
      ? falseCondition("BackupProblem", `${output}. ${next}`)
      : unknown("CheckFailed", `outlast backup status exited with code ${code}: ${output}`);
  },
});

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
      if (code !== 0) return unknown("CheckFailed", `cannot query the database: ${output}`);
      return output === ""
        ? { status: "True", reason: "NoRoles", message: `to create roles, add their passwords to ${secret}` }
        : { status: "True", reason: "RolesCreated", message: `these roles exist: ${output}` };
    },
  };
}

async function runCheck(
  { cluster, signal }: PlanTurn,
  of: DeployedSite,
  check: PodCheck,
): Promise<ConditionState> {
  const { namespace } = of.placement;
  const { container } = check;
  const pod = cluster.objectsIn(namespace).pods.get(`${placementKey(of.placement)}-0`);
  if (pod === undefined || !observePod(pod, 4).running.includes(container))
    return unknown("NotChecked", `the ${container} container is not running; see the condition Applied`);
  const target = { namespace, pod: pod.metadata.name, container };
  const result = await cluster.api.exec(target, periodicArgv(check), signal).catch((cause: Error) => cause);
  if (result instanceof Error)
    return unknown("NotChecked", `pod ${target.pod} does not respond: ${result.message}`);
  if ("status" in result)
    return { ...apiErrorCondition(`running a command in pod ${target.pod}`, result), status: "Unknown" };
  const state = result.failure === null ? parseDetachedState(result.stdout) : null;
  if (state === null)
    return unknown(
      "CheckFailed",
      `cannot run a command in pod ${target.pod}: ${result.failure ?? ""} ${result.stderr}`,
    );
  return state.kind === "exited"
    ? check.condition(state.code, state.output.replaceAll(/\s*\n\s*/g, "; "))
    : unknown("NotChecked", "the check is running");
}

/** The operator cannot enter a pod on the host network, which is in the plan's own namespace. */
const hostNetworkBackups = ({ placement }: DeployedSite): ConditionState =>
  unknown(
    "HostNetwork",
    `the operator does not check these backups. Run: kubectl exec ${placement.name}-0 -c backup -- outlast backup status`,
  );

export async function checkSitePod(turn: PlanTurn, of: DeployedSite): Promise<Conditions> {
  const { plan, site } = of;
  if (plan.eastWest === undefined)
    return plan.backup === undefined ? {} : { BackedUp: hostNetworkBackups(of) };
  const { memory, cluster, resource } = turn;
  const { generation = 0 } = resource.metadata;
  const nowMs = cluster.clock.nowMs();
  if (memory.podChecks?.generation === generation && nowMs < memory.podChecks.untilMs)
    return memory.podChecks.conditions;
  const checks = [
    ...(hasRolesSecret(plan, site) ? [rolesCheck(of)] : []),
    ...(plan.backup === undefined ? [] : [backupCheck(of)]),
  ];
  const conditions = Object.fromEntries(
    await Promise.all(checks.map(async (check) => [check.type, await runCheck(turn, of, check)] as const)),
  );
  const isHealthy = Object.values(conditions).every(({ status }) => status === "True");
  memory.podChecks = isHealthy ? { generation, untilMs: nowMs + HEALTHY_INTERVAL_MS, conditions } : null;
  return conditions;
}
