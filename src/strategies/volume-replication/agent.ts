// Adapts the failover agent to an engine on a replicated volume.
import { join } from "node:path";
import { failing, impairmentProblem, type Problem } from "../../core/problem.ts";
import type { OutlastError } from "../../core/outcome.ts";
import type { Plan, VolumeReplication } from "../../core/plan/plan.ts";
import { programUserProblems } from "../../engines/program/program-user.ts";
import type { SiteAgentOptions } from "../contract.ts";
import { startFailoverSite } from "../shared/start-failover-agent.ts";
import type { FailoverPolicy } from "../../failover/agent/loop/policy.ts";
import { PERIODIC_LOG_SAMPLES_MAX } from "../../failover/state-machine/data-loss/primary-log.ts";
import { enginePasswordFile } from "../../platform/runtime/files/file-owner.ts";
import { handoverRefusal } from "../../failover/state-machine/workflows/switchover-target.ts";
import { openClaimsPolicy } from "./claims/policy.ts";
import { trackPromotionFailures } from "./promotion-failures.ts";

/** Only the primary has the volume mounted, so only it can find any. */
async function externalDataProblems({ engine, dataDirectory }: SiteAgentOptions): Promise<Problem[]> {
  const locations = (await engine.externalLocations?.(join(dataDirectory, "member"))) ?? [];
  if (locations.length === 0) return [];
  return [
    failing(
      "DATA_OUTSIDE_VOLUME",
      `the database keeps data outside its data directory, where a failover would lose it: ${locations.join(", ")}`,
      "move those tables to the default location, and drop the tablespace",
    ),
  ];
}

export async function startVolumeAgent(
  plan: Plan<VolumeReplication>,
  options: SiteAgentOptions,
  storageObstacle: () => Promise<OutlastError | null>,
  signal: AbortSignal,
): Promise<AsyncDisposable> {
  const { program } = plan.workload;
  const claimsPolicy =
    program?.claims &&
    (await openClaimsPolicy(
      {
        site: options.site,
        claims: program.claims,
        port: program.port,
        volumeBytes: plan.strategy.volume.bytes,
      },
      await storageObstacle(),
      options.clock,
    ));
  const claimsCheck = claimsPolicy?.readinessCheck;
  const policy: FailoverPolicy = {
    ...claimsPolicy,
    readinessCheck: {
      name: claimsCheck?.name ?? "the volume",
      async run(checkSignal, siteProblems) {
        const obstacle = (await storageObstacle())?.failure;
        const ofWorkload =
          claimsCheck === undefined
            ? [...programUserProblems(plan), ...(await externalDataProblems(options))]
            : await claimsCheck.run(checkSignal, siteProblems);
        return obstacle === undefined
          ? ofWorkload
          : [impairmentProblem(obstacle.code, obstacle.what, obstacle.next), ...(ofWorkload ?? [])];
      },
    },
    // A volume may be shipped at intervals, and the handover itself ships its last changes.
    skipsCatchUp: true,
    handoverRefusal: (target) => handoverRefusal({ ...target, lagBytes: target.lagBytes ?? 0 }),
    trackPromotionFailures,
    // The position of a snapshot advances in steps.
    ...(plan.strategy.volume.everyMs === undefined ? {} : { logSamplesMax: PERIODIC_LOG_SAMPLES_MAX }),
    operationRefusal: (kind) =>
      kind === "scheduled-switchover"
        ? null
        : "this command does not support a database on a replicated volume",
    completeMember: (member) => ({ ...member, passwordFile: enginePasswordFile(member.memberDirectory) }),
  };
  return await startFailoverSite(plan, policy, options, signal);
}
