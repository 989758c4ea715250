// Rules that need only the plan and its text.
import { type Plan, PORTS } from "../../core/plan/plan.ts";
import type { PlanPath, PlanRemark } from "../../core/plan/violation.ts";
import { REMARK_RULES } from "../../core/plan/remarks.ts";
import { strategyOf } from "../../strategies/table.ts";
import { missingBackup } from "../missing-backup.ts";
import type { BackupDocument } from "../schema/backup.ts";
import type { PlanDocument } from "../schema/document.ts";
import { UNNAMED_ZONE_RULE } from "./dns-zone-rule.ts";
import { PRIVATE_NAME_SERVER_RULE } from "./name-server-rule.ts";
import type { Rule, RuleMatch } from "./rule.ts";

interface Input {
  readonly plan: Plan;
  readonly document: PlanDocument;
  /** From validation and from the strategy. */
  readonly remarks: readonly PlanRemark[];
}

const ignoredInterval = (
  { every, schedule }: Pick<BackupDocument, "every" | "schedule">,
  at: PlanPath,
): RuleMatch[] =>
  every === undefined || schedule === undefined
    ? []
    : [
        {
          path: [...at, "every"],
          reason: `every: ${every} is ignored, because backups follow the schedule "${schedule.cron}"`,
          remedy: "remove either every or schedule",
        },
      ];

export const NO_CERTIFICATES = {
  id: "no-certificates",
  severity: "note",
  remedy: "unless the network is trusted, use TLS: see docs/how-to/security.md",
} as const;

export const PLAN_RULES: readonly Rule<Input>[] = [
  ...Object.entries(REMARK_RULES).map(
    ([id, { severity, summary, remedy }]): Rule<Input> => ({
      id,
      severity,
      summary,
      check: ({ remarks }) =>
        remarks
          .filter(({ rule }) => rule === id)
          .map(({ path, message }) => ({ path, reason: message, remedy })),
    }),
  ),
  UNNAMED_ZONE_RULE,
  PRIVATE_NAME_SERVER_RULE,
  {
    id: "clients-need-gateway",
    severity: "note",
    summary:
      "With a tunnel, DNS answers hold overlay addresses, which only members and their clients can reach.",
    check: ({ plan: { eastWest, balancer } }) =>
      eastWest === undefined
        ? []
        : [
            {
              path: ["spec", "eastWest"],
              reason: `the sites and their DNS servers listen only in the overlay network ${eastWest.network}, and ${balancer.hostname} resolves to it`,
              remedy: `on servers, route ${balancer.virtualAddress} or ${eastWest.network} through a gateway, or add the clients to spec.eastWest.hosts; in Kubernetes, use the plan's Services`,
            },
          ],
  },
  {
    id: "no-backup",
    severity: "warning",
    summary: "A plan for servers or clusters holds your own data, but has no `spec.backup`.",
    check({ plan }) {
      const gap = missingBackup(plan);
      const isForLabs = plan.sites.every(
        ({ address, endpoint }) => address === null && endpoint === undefined,
      );
      return gap === null || isForLabs
        ? []
        : [{ path: ["spec", "backup"], reason: gap.what, remedy: gap.next }];
    },
  },
  {
    id: "backup-interval-ignored",
    severity: "warning",
    summary: "A backup has both `every` and `schedule`, so `every` is ignored.",
    check: ({ document: { spec } }) =>
      spec.backup === undefined
        ? []
        : [
            ...ignoredInterval(spec.backup, ["spec", "backup"]),
            ...spec.backup.with.flatMap((each, index) =>
              ignoredInterval(each, ["spec", "backup", "with", index]),
            ),
          ],
  },
  {
    id: NO_CERTIFICATES.id,
    severity: NO_CERTIFICATES.severity,
    summary:
      "With `certificates: none`, sites with addresses accept unauthenticated, unencrypted connections.",
    check({ plan }) {
      const { sites, regions, certificates, eastWest } = plan;
      // A plan without addresses is only for labs.
      if (certificates !== "none" || sites.some(({ address }) => address === null)) return [];
      const gateways = regions.some(({ gateway }) => gateway !== null) ? ", also on gateways" : "";
      const reason = [
        `with certificates: none, ${sites.map(({ name }) => name).join(", ")} accept ${eastWest === undefined ? "unauthenticated, unencrypted connections" : "connections from every user on every member of the tunnel"}:`,
        strategyOf(plan).ports.unauthenticatedRisk,
        `port ${PORTS.balancer}${gateways}: anyone who can connect can redirect clients to another site`,
        `port ${PORTS.agent}: anyone who can connect can read status and history, and tokens can be intercepted`,
      ].join("\n");
      return [{ path: ["spec", "certificates"], reason, remedy: NO_CERTIFICATES.remedy }];
    },
  },
];
