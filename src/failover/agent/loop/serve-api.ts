// Starts the agent's HTTP API, with each request routed to the part of the agent that handles it.
import type { ClientPath } from "../../client-path/client-path.ts";
import { startAgentServer } from "../api/server.ts";
import { engineSecuring } from "../member/securing.ts";
import type { ReadinessChecks } from "../readiness/readiness.ts";
import { siteSecuring } from "../securing.ts";
import { storeForSecuring } from "../store/local-member.ts";
import type { StoreServices } from "../store/services.ts";
import type { WorkflowServices } from "../workflow/workflows.ts";
import type { FailoverAgentOptions } from "./options.ts";
import type { AgentContext } from "./site-resources.ts";
import type { StatusProvider } from "./status-provider.ts";
import type { PlanFollower } from "../plan/follower.ts";

interface RequestHandlers {
  readonly statusProvider: StatusProvider;
  readonly store: StoreServices;
  readonly clientPath: ClientPath;
  readonly readiness: ReadinessChecks;
  readonly workflows: WorkflowServices;
  readonly planFollower: PlanFollower | null;
}

export function serveAgentApi(
  options: FailoverAgentOptions,
  context: AgentContext,
  { statusProvider, store, clientPath, readiness, workflows, planFollower }: RequestHandlers,
): Promise<AsyncDisposable> {
  const { dataDirectory, engine } = options;
  const { site, plan, spec, storeMember } = context;
  return startAgentServer(spec.address, {
    site,
    plan: options.plan,
    status: statusProvider.status,
    report: statusProvider.report,
    peerRestarted: async (sender, address) => (store.receiveNotice(sender, address) ? 0 : null),
    grant: context.grantor.grant,
    recordProbes: clientPath.receive,
    drills: options.drills,
    told: options.told,
    planFollower,
    isRetired: () => context.signal.aborted,
    securing: siteSecuring({
      ...options,
      self: plan.self,
      voters: plan.voters,
      etcd: storeForSecuring(storeMember, dataDirectory),
      engine: engineSecuring({
        ...context,
        fullPlan: options.plan,
        engine,
        readiness,
        workflows: workflows.handlers,
      }),
    }),
    workflows: { ...workflows.handlers, rebuildStore: store.rebuildStore },
  });
}
