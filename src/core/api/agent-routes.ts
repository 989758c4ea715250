// The routes of the agent's HTTP API, shared by the agent and its clients.
import * as z from "zod";
import { operationResponseSchema, settingsResponseSchema, planPreviewSchema } from "./operations.ts";
import { agentSiteReportSchema, agentStatusSchema } from "./agent.ts";
import { probeTargetsSchema } from "./client-path.ts";
import { securingProgressSchema, TLS_STAGE_PATH, tlsStageSchema } from "./tls-stage.ts";
import { agentDrillResponseSchema } from "./drill.ts";
import {
  lossReviewResponseSchema,
  siteCheckResponseSchema,
  workflowResponseSchema,
  storeRebuildResponseSchema,
  agentHistorySchema,
} from "./agent-workflows.ts";
import { publishedPlanSchema } from "./applied-plan.ts";
import { toldSchema } from "./told.ts";

/** `code` identifies the missing role or the certificate problem. Other refusals have only a message. */
const refusalSchema = z.object({ error: z.string(), code: z.string().optional() });

export const peerReturnedSchema = z.object({ site: z.string() });

export const grantRequestSchema = z.object({
  storeId: z.string(),
  epoch: z.int(),
  nonce: z.int(),
  isServing: z.boolean(),
});
export type GrantRequestBody = z.infer<typeof grantRequestSchema>;
export const grantResponseSchema = z.object({ site: z.string(), isGranted: z.boolean() });

interface AgentRoute {
  readonly method: "GET" | "POST";
  readonly path: string;
  readonly summary: string;
  /** The response body for each status code. */
  readonly responses: Readonly<Record<number, z.ZodType>>;
}

export const AGENT_ROUTES = {
  status: {
    method: "GET",
    path: "/v1/status",
    summary: "Get the status of this site's database and front-end",
    responses: { 200: agentStatusSchema },
  },
  ready: {
    method: "GET",
    path: "/health/ready",
    summary: "Check whether this site can commit; 503 with the reason if it cannot",
    responses: { 200: agentSiteReportSchema, 503: agentSiteReportSchema },
  },
  peerRestarted: {
    method: "POST",
    path: "/v1/peers/returned",
    summary:
      "Report that a peer site has restarted, so that stale connections to it are closed and its consensus store is compared. Accepted only from that site's own address",
    responses: { 200: z.object({ ended: z.int() }), 403: refusalSchema },
  },
  grant: {
    method: "POST",
    path: "/v1/peers/grant",
    summary:
      "Ask this site not to take over for one more lease, because the consensus store does not answer. For the primary's agent",
    responses: { 200: grantResponseSchema, 400: refusalSchema, 403: refusalSchema },
  },
  probes: {
    method: "POST",
    path: "/v1/probes",
    summary:
      "Report the results of probing this site's client ports from another site or a gateway, and get the ports to probe next",
    responses: { 200: probeTargetsSchema, 400: refusalSchema, 403: refusalSchema },
  },
  checkSite: {
    method: "POST",
    path: "/v1/peers/check",
    summary:
      "Before a switchover, connect to another site's replication port, or open this site's own databases. For other agents",
    responses: { 200: siteCheckResponseSchema, 400: refusalSchema, 403: refusalSchema },
  },
  startWorkflow: {
    method: "POST",
    path: "/v1/workflows",
    summary:
      "Start a workflow, or join an identical running one. Requires a user certificate with the necessary role, or the agent's token",
    responses: {
      202: workflowResponseSchema,
      400: refusalSchema,
      401: refusalSchema,
      403: refusalSchema,
      409: refusalSchema,
      503: refusalSchema,
    },
  },
  workflow: {
    method: "GET",
    path: "/v1/workflows/:id",
    summary: "Get the progress of a workflow",
    responses: { 200: workflowResponseSchema, 404: refusalSchema },
  },
  startOperation: {
    method: "POST",
    path: "/v1/operations",
    summary:
      "Start a restart, a reload or a change of the configuration or the plan, or schedule or cancel a switchover. Authorised like a workflow",
    responses: {
      202: operationResponseSchema,
      400: refusalSchema,
      401: refusalSchema,
      403: refusalSchema,
      409: refusalSchema,
      503: refusalSchema,
    },
  },
  operation: {
    method: "GET",
    path: "/v1/operations/:id",
    summary: "Get the progress of an operation",
    responses: { 200: operationResponseSchema, 404: refusalSchema },
  },
  settings: {
    method: "GET",
    path: "/v1/settings",
    summary:
      "Get this site's values of the settings in ?names=a,b. Values that may be secret require the token or the role configure",
    responses: { 200: settingsResponseSchema, 400: refusalSchema, 409: refusalSchema },
  },
  plan: {
    method: "GET",
    path: "/v1/plan",
    summary: "Get the keys of this site's plan that 'outlast apply' can change. Balancers follow them",
    responses: { 200: publishedPlanSchema, 404: refusalSchema },
  },
  previewPlan: {
    method: "POST",
    path: "/v1/plan/preview",
    summary:
      "Validate a plan, and describe what applying it would do. Requires a user certificate with the role apply, or the agent's token",
    responses: {
      200: planPreviewSchema,
      400: refusalSchema,
      401: refusalSchema,
      403: refusalSchema,
      409: refusalSchema,
    },
  },
  rebuildStore: {
    method: "POST",
    path: "/v1/store",
    summary:
      "Bootstrap a new consensus store from this site's replica, after the other of two sites or a majority is lost. Authorised like a workflow",
    responses: {
      202: storeRebuildResponseSchema,
      400: refusalSchema,
      401: refusalSchema,
      403: refusalSchema,
      409: refusalSchema,
    },
  },
  history: {
    method: "GET",
    path: "/v1/history",
    summary: "List the workload's failovers, switchovers and other operations, oldest first",
    responses: { 200: agentHistorySchema, 503: refusalSchema },
  },
  notifications: {
    method: "GET",
    path: "/v1/peers/notifications",
    summary: "Get what this site's notifier has told, or 404 if none is running. For other sites' notifiers",
    responses: { 200: toldSchema, 404: refusalSchema },
  },
  reviewLoss: {
    method: "POST",
    path: "/v1/history/reviews",
    summary:
      "Record a review of the data losses that exceed the RPO objective. Requires a user certificate with the role accept-loss, or the agent's token",
    responses: {
      202: lossReviewResponseSchema,
      400: refusalSchema,
      401: refusalSchema,
      403: refusalSchema,
      409: refusalSchema,
      503: refusalSchema,
    },
  },
  tlsStage: {
    method: "GET",
    path: TLS_STAGE_PATH,
    summary: "Get this site's stage on the way from clear text to TLS",
    responses: { 200: tlsStageSchema },
  },
  advanceTlsStage: {
    method: "POST",
    path: TLS_STAGE_PATH,
    summary:
      "Move this site to the next TLS stage, or check its progress. For 'outlast secure', which needs the join token",
    responses: {
      200: securingProgressSchema,
      400: refusalSchema,
      401: refusalSchema,
      409: refusalSchema,
      503: refusalSchema,
    },
  },
  readyz: {
    method: "GET",
    path: "/readyz",
    summary: "Alias of /health/ready",
    responses: { 200: agentSiteReportSchema, 503: agentSiteReportSchema },
  },
  metrics: {
    method: "GET",
    path: "/metrics",
    summary: "Get this site's metrics in the Prometheus text format",
    responses: { 200: z.string() },
  },
  live: {
    method: "GET",
    path: "/livez",
    summary: "Check that the agent process is alive",
    responses: { 200: z.object({ site: z.string() }) },
  },
} as const satisfies Record<string, AgentRoute>;

export const DRILL_ROUTE = {
  method: "POST",
  path: "/v1/drill",
  summary:
    "Reserve this site for a drill, isolate it and end the network partition, all on one connection. Requires the agent's token",
  responses: {
    200: agentDrillResponseSchema,
    400: refusalSchema.pick({ error: true }),
    401: refusalSchema.pick({ error: true }),
    403: refusalSchema,
    409: refusalSchema.pick({ error: true }),
  },
} as const satisfies AgentRoute;
