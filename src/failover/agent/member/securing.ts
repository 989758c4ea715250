// The database's part in 'outlast secure' (../securing.ts): it replaces the sites' password, restarts a server that needs it, and reports
// whether the database is in working order.
import {
  isStageBefore,
  SECURING_STEP_MS,
  type SecuringRequest,
  type TlsStage,
} from "../../../core/api/tls-stage.ts";
import { orThrow } from "../../../core/outcome.ts";
import { type Plan, usesEnginePassword } from "../../../core/plan/plan.ts";
import type { Engine } from "../../../engines/contracts/engine.ts";
import type { WorkflowHandlers } from "../api/server.ts";
import { requireReplication } from "../loop/options.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import type { ReadinessChecks } from "../readiness/readiness.ts";
import type { EngineSecuring } from "../securing.ts";
import { readNextPassword, replaceExposedPassword, writeEnginePassword } from "../store/engine-password.ts";
import { CLEAN_SHUTDOWN_MS } from "./data-member.ts";

export interface EngineSecuringOptions extends AgentContext {
  readonly fullPlan: Plan;
  readonly engine: Engine;
  readonly readiness: Pick<ReadinessChecks, "passwordRevision" | "verifiedAtMs">;
  readonly workflows: Pick<WorkflowHandlers, "begin" | "read">;
}

const REFUSAL_PAUSE_MS = 15_000;

export function engineSecuring(options: EngineSecuringOptions): EngineSecuring {
  const { site, plan, spec, member, engine, storeClient, storeMember, decisions, readiness, clock } = options;
  const replication = requireReplication(engine);
  const { passwordFile: file } = spec;
  let passwordRevision = 0;
  let lastSwitchover: { readonly id: string; readonly atMs: number } | null = null;

  const isPrimary = (): boolean => decisions.state().view?.epoch?.value.primary === site;
  const isCold = (): boolean => !plan.hasStandbys && !isPrimary();

  /** Every server accepts the new password one stage before any site uses it. */
  async function prepare(stage: TlsStage, signal: AbortSignal): Promise<void> {
    const { formatPasswordFile: formatFile } = replication;
    if (file === undefined || formatFile === undefined) return;
    if (member.securing !== undefined && !isStageBefore(stage, "connect")) {
      const password = await readNextPassword(storeClient, signal);
      if (!isCold()) orThrow(await member.securing.acceptPassword(password, signal));
      if (stage !== "connect")
        await writeEnginePassword({ file, formatFile, dataDirectory: spec.memberDirectory }, password);
    }
    if (stage !== "secured") return;
    const revision = await replaceExposedPassword({ storeClient, author: `${site}/securing` }, signal);
    if (replication.rotatesPassword === true) passwordRevision = revision;
    // `status` passes as soon as the site has recorded this stage.
    if (member.securing !== undefined && !isCold()) orThrow(await member.securing.dropOldPassword(signal));
  }

  function clusterObstacle(): string | null {
    const { view } = decisions.state();
    if (view?.epoch?.value.phase !== "opened") return "no site is the primary";
    if (view.runningWorkflow !== undefined) return "a workflow is running";
    const { observed } = storeMember.status();
    if (
      plan.isSingleVoter &&
      observed.kind === "known" &&
      (observed.value.role === "learner") === isPrimary()
    )
      return "the store's vote has not followed the primary yet";
    const hasTriedPassword =
      (readiness.passwordRevision() ?? 0) >= passwordRevision && readiness.verifiedAtMs() !== null;
    if (passwordRevision > 0 && !hasTriedPassword) return "the site has not tried the new password yet";
    const failedLogin = options.problems
      .all()
      .find(({ code, peer }) => code === "PEER_LOGIN_FAILS" || peer?.part === "engine");
    return failedLogin?.what ?? null;
  }

  /** Only a refusal, which changes nothing, is retried within the time that the command waits for a step. */
  async function switchOver(): Promise<string> {
    if (lastSwitchover !== null) {
      const last = await options.workflows.read(lastSwitchover.id);
      const pauseMs = last?.ended === "refused" ? REFUSAL_PAUSE_MS : SECURING_STEP_MS;
      if (clock.nowMs() - lastSwitchover.atMs < pauseMs)
        return `the switchover has not moved the primary: ${last?.endedBecause ?? "see 'outlast history'"}`;
    }
    const reason = "the database must restart to enable TLS";
    const workflow = await options.workflows.begin(
      { kind: "switchover", by: "outlast secure", reason },
      null,
    );
    if ("refused" in workflow) return `${reason}, but a switchover is refused: ${workflow.refused}`;
    lastSwitchover = { id: workflow.id, atMs: clock.nowMs() };
    return "a switchover is running";
  }

  async function obstacle(request: SecuringRequest, signal: AbortSignal): Promise<string | null> {
    const found = clusterObstacle();
    if (found !== null || isCold()) return found;
    if (member.securing === undefined) return (await replication.securingObstacle?.(spec, signal)) ?? null;
    const step = await member.securing.nextStep(signal);
    if (step?.perform === undefined || request.stage === undefined) return step?.obstacle ?? null;
    if (step.needsRestart === true && request.keepsPrimary === true && isPrimary()) return null;
    orThrow(await step.perform());
    if (step.needsRestart !== true) return step.obstacle;
    if (isPrimary()) return await switchOver();
    await member.restart(CLEAN_SHUTDOWN_MS);
    return step.obstacle;
  }

  // A running ledger does not change its TLS settings. One of release 0.1.0 has none, because it has no password.
  const hasLedgerPassword = usesEnginePassword(options.fullPlan) && spec.hasUserDatabases !== true;
  const replacesPassword =
    !hasLedgerPassword && (member.securing !== undefined || replication.rotatesPassword === true);
  return {
    // A single etcd member would have to restart, and no other site could serve meanwhile.
    isSupported: engine.kind !== "etcd" && (file === undefined || replacesPassword),
    isPrimary,
    prepare,
    obstacle,
  };
}
