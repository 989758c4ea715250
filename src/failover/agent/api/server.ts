// Serves the agent's HTTP API, as defined by src/core/api/agent-routes.ts.
import { createHash, timingSafeEqual } from "node:crypto";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import type { AgentStatus } from "../../../core/api/agent.ts";
import { type ProbeReport, probeReportSchema, type ProbeTarget } from "../../../core/api/client-path.ts";
import {
  operationRequestSchema,
  settingName,
  type OperationResponse,
  type OperationRequestBody,
  type SettingsResponse,
  type PlanPreview,
  planPreviewRequestSchema,
} from "../../../core/api/operations.ts";
import { METRICS_CONTENT_TYPE } from "../../../core/api/metrics-text.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { newComponentServer } from "../../../platform/protocols/http/component-server.ts";
import { currentHost } from "../../host.ts";
import { securingSecret } from "../../../platform/certificates/join-token.ts";
import { securingRequestSchema } from "../../../core/api/tls-stage.ts";
import { currentAgentToken, type Securing } from "../securing.ts";
import { addDrillRoute, type AgentDrillOptions, startDrillSlot } from "./drills.ts";
import type { SiteCheck } from "../workflow/site-checks.ts";
import { listenAsAgent } from "./listen.ts";
import { agentMetrics } from "./metrics.ts";
import type { SiteHealthReport } from "../../../core/routing/health.ts";
import {
  formatRequester,
  type AccessDenial,
  checkMachineAccess,
  checkAccess,
  type UserRole,
  requiredRoles,
} from "../../../core/access-control.ts";
import { ownTlsIdentity, tlsStage } from "../../../platform/certificates/tls-identity.ts";
import {
  hasNamedUsers,
  readRefusal,
  requestPrincipal,
} from "../../../platform/certificates/client-authorization.ts";
import { creationValuesOf, type Plan } from "../../../core/plan/plan.ts";
import {
  AGENT_ROUTES,
  type GrantRequestBody,
  grantRequestSchema,
  peerReturnedSchema,
} from "../../../core/api/agent-routes.ts";
import {
  type AgentHistoryEntry,
  type LossReviewRequest,
  lossReviewRequestSchema,
  type LossReviewResponse,
  siteCheckRequestSchema,
  type StoreRebuildResponse,
  type StoreRebuildRequest,
  storeRebuildRequestSchema,
  type WorkflowResponse,
  type WorkflowRequestBody,
  workflowRequestSchema,
} from "../../../core/api/agent-workflows.ts";
import { type PlanSettings, NO_APPLY_MESSAGE } from "../../../core/api/applied-plan.ts";
import type { PlanFollower } from "../plan/follower.ts";

export interface AgentHandlers {
  readonly site: string;
  readonly plan?: Plan;
  status(): AgentStatus;
  report(): SiteHealthReport;
  /**
   * Handles a peer's restart notice. Returns the number of closed connections, or null if the sender is not that peer.
   */
  peerRestarted(site: string, address: string): Promise<number | null>;
  /** Returns whether this site gives the primary a grant. Present only on the data sites of single-primary strategies. */
  readonly grant?: (request: GrantRequestBody) => boolean;
  /** Records another host's probes of the client ports, and returns those to probe next. Absent on a witness. */
  readonly recordProbes?: (report: ProbeReport, sourceAddress: string) => Promise<readonly ProbeTarget[]>;
  /** Present only for single-primary strategies. */
  readonly workflows?: WorkflowHandlers;
  readonly drills?: AgentDrillOptions | undefined;
  /** What the site's notifier has told, or null if none is running. */
  readonly told?: (() => object | null) | undefined;
  /** Present only for single-primary strategies. */
  readonly securing?: Securing;
  /** Null or absent if the plan cannot be changed while the agent runs. */
  readonly planFollower?: PlanFollower | null;
  /** Whether an agent with another plan is taking over. It would not know what this one had promised meanwhile. */
  readonly isRetired?: () => boolean;
}

/** A request that was not accepted. */
export interface NotAccepted {
  readonly refused: string;
  /** The store has not confirmed the write, which may be applied all the same. */
  readonly isOutcomeUnknown?: true;
}

export interface WorkflowHandlers {
  /** The token that mutating requests must present. */
  readonly token: string;
  readonly operations?: OperationHandlers;
  readonly checkSite?: SiteCheck;
  /** `certifiedName` is the name in the requester's certificate, or null if it has none. */
  begin(request: WorkflowRequestBody, certifiedName: string | null): Promise<WorkflowResponse | NotAccepted>;
  read(id: string): Promise<WorkflowResponse | null>;
  /**
   * Rebuilds the store. The caller invokes `onResponseSent` after sending the response, to start the rebuild. Absent on a witness.
   */
  rebuildStore?(
    request: StoreRebuildRequest,
  ): Promise<
    RebuildRefusal | { readonly response: StoreRebuildResponse; readonly onResponseSent: () => void }
  >;
  /** Returns null if the store does not respond. */
  history(): Promise<readonly AgentHistoryEntry[] | null>;
  /** Absent on a witness. */
  readonly reviewLoss?: (
    request: LossReviewRequest,
    certifiedName: string | null,
  ) => Promise<LossReviewResponse | NotAccepted>;
}

export interface RebuildRefusal {
  readonly refused: string;
  /** Set if it is the failover that is refused, rather than the declaration of lost sites. */
  readonly code?: "WORKFLOW_REFUSED";
}

export interface OperationHandlers {
  /** `certifiedName` is the name in the requester's certificate, if it has one. */
  begin(
    request: OperationRequestBody,
    certifiedName: string | null,
  ): Promise<OperationResponse | NotAccepted>;
  read(id: string): Promise<OperationResponse | null>;
  /**
   * If `names` is empty, returns all that `outlast config set` has set. If `includeSecrets`, the requester may see every
   * value.
   */
  settings(
    names: readonly string[],
    includeSecrets: boolean,
  ): Promise<SettingsResponse | { readonly refused: string }>;
  previewRollout(settings: PlanSettings): Promise<NonNullable<PlanPreview["rollout"]>>;
  /** Adds operations and pending restarts. */
  addTo(status: AgentStatus): AgentStatus;
}

/** Enough for a plan with its DNS records. */
const OPERATION_BYTES_MAX = 256 * 1_024;
const PROBE_REPORT_BYTES_MAX = 8 * 1_024;
const TOKEN_REQUIRED = "this request requires the agent's token (authorization: Bearer …)";
const RETIRED = "the agent is changing to a new plan: try again in a few seconds";
const ONLY_A_WITNESS =
  "this site is a witness and has no data to recover: choose a data site with --to, or restore a backup";

/** Compares in constant time. */
function isSameToken(header: string | undefined, token: string): boolean {
  const digest = (text: string) => createHash("sha256").update(text).digest();
  return timingSafeEqual(digest(header ?? ""), digest(`Bearer ${token}`));
}

/**
 * Authorises a mutating request. Users are authorised by their certificate's roles, and all other clients need the
 * token.
 */
function authorisationFailure(
  { raw, headers }: FastifyRequest,
  roles: readonly UserRole[],
  token: string,
): { readonly status: 401 | 403; readonly body: Partial<AccessDenial> } | null {
  const principal = requestPrincipal(raw);
  const denial = checkAccess(principal, roles, hasNamedUsers());
  if (denial !== null) return { status: 403, body: denial };
  if (principal.kind === "person" || isSameToken(headers.authorization, currentAgentToken(token)))
    return null;
  return { status: 401, body: { error: TOKEN_REQUIRED } };
}

const send = (reply: FastifyReply, code: number, body: unknown) =>
  reply.code(code).header("cache-control", "no-store").send(body);

/** The options of a route that only the workload's own machines may call. */
const MACHINES_ONLY = {
  async onRequest({ raw }: FastifyRequest, reply: FastifyReply) {
    const denial = checkMachineAccess(requestPrincipal(raw));
    return denial === null ? undefined : await send(reply, 403, denial);
  },
};

/** Status 409 promises that nothing has happened. */
const sendAcceptance = (
  reply: FastifyReply,
  result: WorkflowResponse | OperationResponse | LossReviewResponse | NotAccepted,
) =>
  "refused" in result
    ? send(reply, result.isOutcomeUnknown === true ? 503 : 409, { error: result.refused })
    : send(reply, 202, result);

function addSiteCheckRoute(app: FastifyInstance, checkSite: SiteCheck): void {
  app.post(AGENT_ROUTES.checkSite.path, MACHINES_ONLY, async (request, reply) => {
    const parsed = siteCheckRequestSchema.safeParse(request.body);
    const check = parsed.success ? checkSite(parsed.data.site, parsed.data.databases) : null;
    return check === null
      ? send(reply, 400, { error: "the request must name a data site of the plan" })
      : send(reply, 200, { failure: await check });
  });
}

function addReviewRoute(app: FastifyInstance, { reviewLoss, token }: WorkflowHandlers): void {
  app.post(AGENT_ROUTES.reviewLoss.path, async (request, reply) => {
    const denial = authorisationFailure(request, ["accept-loss"], token);
    if (denial !== null) return send(reply, denial.status, denial.body);
    const parsed = lossReviewRequestSchema.safeParse(request.body);
    if (!parsed.success) return send(reply, 400, { error: parsed.error.message });
    const principal = requestPrincipal(request.raw);
    const reviewed = (await reviewLoss?.(
      { ...parsed.data, by: formatRequester(principal, parsed.data.by) },
      principal.kind === "person" ? principal.name : null,
    )) ?? { refused: "this site is a witness: send the request to a data site with --via" };
    return sendAcceptance(reply, reviewed);
  });
}

function addOperationRoutes(app: FastifyInstance, operations: OperationHandlers, token: string): void {
  app.post(AGENT_ROUTES.startOperation.path, { bodyLimit: OPERATION_BYTES_MAX }, async (request, reply) => {
    const parsed = operationRequestSchema.safeParse(request.body);
    const denial = authorisationFailure(request, requiredRoles(parsed.data?.request ?? { kind: "" }), token);
    if (denial !== null) return send(reply, denial.status, denial.body);
    if (!parsed.success) return send(reply, 400, { error: parsed.error.message });
    const principal = requestPrincipal(request.raw);
    const started = await operations.begin(
      { ...parsed.data, by: formatRequester(principal, parsed.data.by) },
      principal.kind === "person" ? principal.name : null,
    );
    return sendAcceptance(reply, started);
  });
  app.get<{ Params: { id: string } }>(AGENT_ROUTES.operation.path, async (request, reply) => {
    const operation = await operations.read(request.params.id);
    return operation === null
      ? send(reply, 404, { error: "no such operation" })
      : send(reply, 200, operation);
  });
  app.get<{ Querystring: { names?: string | string[] } }>(
    AGENT_ROUTES.settings.path,
    async (request, reply) => {
      const requestedNames = String(request.query.names ?? "").split(",");
      const names = settingName.array().safeParse(requestedNames.filter((name) => name !== ""));
      if (!names.success) return send(reply, 400, { error: names.error.message });
      const settings = await operations.settings(
        names.data,
        authorisationFailure(request, ["configure"], token) === null,
      );
      return "refused" in settings
        ? send(reply, 409, { error: settings.refused })
        : send(reply, 200, settings);
    },
  );
}

function addPlanRoutes(
  app: FastifyInstance,
  follower: PlanFollower | null,
  { token, operations }: WorkflowHandlers,
): void {
  app.get(AGENT_ROUTES.plan.path, (_request, reply) => {
    const running = follower?.running();
    return running?.revision == null
      ? send(reply, 404, { error: "this site has no applied plan" })
      : send(reply, 200, {
          workload: running.plan.name,
          revision: running.revision,
          settings: running.settings,
        });
  });
  app.post(AGENT_ROUTES.previewPlan.path, { bodyLimit: OPERATION_BYTES_MAX }, async (request, reply) => {
    const denial = authorisationFailure(request, ["apply"], token);
    if (denial !== null) return send(reply, denial.status, denial.body);
    const parsed = planPreviewRequestSchema.safeParse(request.body);
    if (!parsed.success) return send(reply, 400, { error: parsed.error.message });
    if (follower === null) return send(reply, 409, { error: NO_APPLY_MESSAGE });
    const comparison = await follower.file.compare(parsed.data.text);
    if ("refused" in comparison) return send(reply, 409, { error: comparison.refused });
    const rollout = await operations?.previewRollout(comparison.settings);
    return send(reply, 200, { ...comparison, revision: follower.running().revision, rollout });
  });
}

function addTlsStageRoutes(app: FastifyInstance, securing: Securing | undefined): void {
  app.get(AGENT_ROUTES.tlsStage.path, (_request, reply) => send(reply, 200, { stage: tlsStage() }));
  app.post(AGENT_ROUTES.advanceTlsStage.path, async ({ headers, body }, reply) => {
    const secret = securingSecret();
    if (secret === null || !isSameToken(headers.authorization, secret))
      return send(reply, 401, { error: "this request requires the same join token as the agent has" });
    const parsed = securingRequestSchema.safeParse(body);
    if (!parsed.success) return send(reply, 400, { error: parsed.error.message });
    if (securing?.isSupported !== true)
      return tlsStage() === "secured"
        ? send(reply, 200, { stage: "secured", obstacle: null })
        : send(reply, 409, { error: "this kind of workload cannot change to TLS while it runs" });
    return await securing.advance(parsed.data).then(
      (progress) => send(reply, 200, progress),
      (cause: unknown) => send(reply, 503, { error: errorMessage(cause) }),
    );
  });
}

/** Listens on the site's address; throws OutlastError (PORT_IN_USE, LISTEN_REFUSED). */
export async function startAgentServer(address: string, handlers: AgentHandlers): Promise<AsyncDisposable> {
  const app = (currentHost().newServer ?? newComponentServer)(1_024);
  const { drills } = handlers;
  const drillSlot = drills === undefined ? null : startDrillSlot(drills);
  const status = (): AgentStatus => {
    const identity = ownTlsIdentity();
    const drill = drillSlot?.reservation() ?? null;
    const baseStatus = handlers.status();
    return {
      ...(handlers.workflows?.operations?.addTo(baseStatus) ?? baseStatus),
      ...(drill === null ? {} : { drill }),
      ...(handlers.plan === undefined ? {} : { creationValues: creationValuesOf(handlers.plan) }),
      ...(handlers.planFollower == null ? {} : { plan: handlers.planFollower.status() }),
      tlsStage: tlsStage(),
      ...(identity === null || identity.isFromToken === true
        ? {}
        : { certificate: { endsAt: identity.endsAt } }),
    };
  };
  app.addHook("onRequest", async ({ raw, method, url }, reply) => {
    const denial = readRefusal(raw);
    if (denial !== null) return send(reply, 403, denial);
    if (method !== "POST" || handlers.isRetired?.() !== true) return undefined;
    // A preview is optional for each site, so it counts as unanswered.
    return send(reply, url === AGENT_ROUTES.previewPlan.path ? 503 : 409, { error: RETIRED });
  });
  if (drills !== undefined && drillSlot !== null)
    addDrillRoute(app, handlers.site, drillSlot, {
      authorisationFailure: (request) => authorisationFailure(request, ["operate"], drills.token),
      requesterOf: ({ raw }, suppliedName) => formatRequester(requestPrincipal(raw), suppliedName),
    });
  app.get(AGENT_ROUTES.status.path, (_request, reply) => send(reply, 200, status()));
  addTlsStageRoutes(app, handlers.securing);
  app.get(AGENT_ROUTES.notifications.path, (_request, reply) => {
    const told = handlers.told?.() ?? null;
    return told === null ? send(reply, 404, { error: "no notifier is running" }) : send(reply, 200, told);
  });
  app.get(AGENT_ROUTES.live.path, (_request, reply) => send(reply, 200, { site: handlers.site }));
  app.post(AGENT_ROUTES.peerRestarted.path, MACHINES_ONLY, async (request, reply) => {
    const parsed = peerReturnedSchema.safeParse(request.body);
    const closedConnections = parsed.success
      ? await handlers.peerRestarted(parsed.data.site, request.ip)
      : null;
    return closedConnections === null
      ? send(reply, 403, {
          error: "a restart can be reported only by the restarted site, from its own address",
        })
      : send(reply, 200, { ended: closedConnections });
  });
  app.post(AGENT_ROUTES.grant.path, MACHINES_ONLY, (request, reply) => {
    const parsed = grantRequestSchema.safeParse(request.body);
    if (!parsed.success) return send(reply, 400, { error: parsed.error.message });
    return send(reply, 200, { site: handlers.site, isGranted: handlers.grant?.(parsed.data) ?? false });
  });
  app.post(
    AGENT_ROUTES.probes.path,
    { ...MACHINES_ONLY, bodyLimit: PROBE_REPORT_BYTES_MAX },
    async (request, reply) => {
      const report = probeReportSchema.safeParse(request.body);
      if (!report.success) return send(reply, 400, { error: report.error.message });
      return send(reply, 200, { targets: (await handlers.recordProbes?.(report.data, request.ip)) ?? [] });
    },
  );
  for (const { path } of [AGENT_ROUTES.ready, AGENT_ROUTES.readyz])
    app.get(path, (_request, reply) => {
      const report = handlers.report();
      return send(reply, report.ableToCommit ? 200 : 503, report);
    });
  app.get(AGENT_ROUTES.metrics.path, (_request, reply) =>
    reply.type(METRICS_CONTENT_TYPE).send(agentMetrics(status(), handlers.report())),
  );
  const { workflows } = handlers;
  if (workflows !== undefined) {
    if (workflows.operations !== undefined) addOperationRoutes(app, workflows.operations, workflows.token);
    if (workflows.checkSite !== undefined) addSiteCheckRoute(app, workflows.checkSite);
    addReviewRoute(app, workflows);
    addPlanRoutes(app, handlers.planFollower ?? null, workflows);
    app.post(AGENT_ROUTES.startWorkflow.path, async (request, reply) => {
      const parsed = workflowRequestSchema.safeParse(request.body);
      // Authorise first, so that an unauthorised client learns nothing from validation errors.
      const denial = authorisationFailure(
        request,
        requiredRoles(parsed.data ?? { kind: "" }),
        workflows.token,
      );
      if (denial !== null) return send(reply, denial.status, denial.body);
      if (!parsed.success) return send(reply, 400, { error: parsed.error.message });
      const principal = requestPrincipal(request.raw);
      const by = formatRequester(principal, parsed.data.by);
      const started = await workflows.begin(
        { ...parsed.data, by },
        principal.kind === "person" ? principal.name : null,
      );
      return sendAcceptance(reply, started);
    });
    app.post(AGENT_ROUTES.rebuildStore.path, async (request, reply) => {
      const denial = authorisationFailure(request, ["accept-loss"], workflows.token);
      if (denial !== null) return send(reply, denial.status, denial.body);
      const parsed = storeRebuildRequestSchema.safeParse(request.body);
      if (!parsed.success) return send(reply, 400, { error: parsed.error.message });
      const by = formatRequester(requestPrincipal(request.raw), parsed.data.by);
      const started = (await workflows.rebuildStore?.({ ...parsed.data, by })) ?? { refused: ONLY_A_WITNESS };
      if ("refused" in started) return send(reply, 409, { error: started.refused, code: started.code });
      // The client may have gone while the request was checked, and the rebuild must start all the same.
      if (reply.raw.closed) started.onResponseSent();
      else reply.raw.once("close", started.onResponseSent);
      return send(reply, 202, started.response);
    });
    app.get<{ Params: { id: string } }>(AGENT_ROUTES.workflow.path, async (request, reply) => {
      const workflow = await workflows.read(request.params.id);
      return workflow === null ? send(reply, 404, { error: "no such workflow" }) : send(reply, 200, workflow);
    });
    app.get(AGENT_ROUTES.history.path, async (_request, reply) => {
      const items = await workflows.history();
      return items === null
        ? send(reply, 503, { error: "the consensus store does not answer" })
        : send(reply, 200, { site: handlers.site, items });
    });
  }
  return await listenAsAgent(app, { name: handlers.site, address });
}
