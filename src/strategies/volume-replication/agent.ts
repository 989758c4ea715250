// Adapts the failover agent to an engine on a replicated volume.
import type { OutlastError } from "../../core/outcome.ts";
import type { Plan, VolumeReplication } from "../../core/plan/plan.ts";
import type { SiteAgentOptions } from "../contract.ts";
import { startFailoverSite } from "../shared/start-failover-agent.ts";
import type { FailoverPolicy } from "../../failover/agent/loop/policy.ts";
import { PERIODIC_LOG_SAMPLES_MAX } from "../../failover/state-machine/data-loss/primary-log.ts";
import { enginePasswordFile } from "../../platform/runtime/files/file-owner.ts";
import { promotionRefusal } from "../../failover/state-machine/workflows/switchover-target.ts";
import { openClaimsPolicy } from "./claims/policy.ts";

export async function startVolumeAgent(
  plan: Plan<VolumeReplication>,
  options: SiteAgentOptions,
  storageObstacle: () => Promise<OutlastError | null>,
  signal: AbortSignal,
): Promise<AsyncDisposable> {
  const { program } = plan.workload;
  const policy: FailoverPolicy = {
    ...(program?.claims &&
      (await openClaimsPolicy(
        {
          site: options.site,
          claims: program.claims,
          port: program.port,
          volumeBytes: plan.strategy.volume.bytes,
        },
        await storageObstacle(),
        options.clock,
      ))),
    // A volume may be shipped at intervals, and the handover itself ships its last changes.
    skipsCatchUp: true,
    handoverRefusal: promotionRefusal,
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
