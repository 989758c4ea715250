// Defines the resources through which a team requests an operation on its plan. They are separate kinds, so that RBAC
// can grant each operation separately. The schemas generate the CRDs, and validate what the operator reads.
import * as z from "zod";

const text = (description: string, max = 1_024) => z.string().min(1).max(max).describe(description);
const planName = z
  .string()
  .max(32)
  .regex(/^[a-z](?:[a-z0-9-]*[a-z0-9])?$/);
const plan = planName.describe("The RecoveryPlan, in the same namespace.");
const texts = (description: string) => z.array(z.string().min(1).max(4_096)).max(32).describe(description);

const switchover = z.object({
  plan,
  to: planName
    .describe("The new primary. The default is the eligible standby with the least lag.")
    .optional(),
  reason: text("The reason to record in the history.").optional(),
});

const failover = z.object({
  plan,
  to: planName
    .describe("This cluster's site. If it is set, the request fails in any other cluster.")
    .optional(),
  lost: z
    .array(planName)
    .min(1)
    .max(50)
    .describe("Confirms that these sites are shut down: one of two, or a majority. Requires reason.")
    .optional(),
  allowDataLoss: z
    .boolean()
    .describe("Proceed even if the data loss may exceed the RPO objective. Requires reason.")
    .optional(),
  deposePrimary: z.boolean().describe("Proceed even if the primary is serving. Requires reason.").optional(),
  // An agent accepts requests of up to 1 KiB.
  reason: text("The reason to record in the history.", 256).optional(),
  dryRun: z.boolean().describe("Only report the expected data loss.").optional(),
});

const backup = z.object({
  plan,
  name: text("A label for the backup, such as before-migration.", 63).optional(),
});

const rows = z
  .object({
    database: text("The live database that receives the rows.", 64),
    user: text("A database user who may write to the tables.", 80),
    passwordSecret: z
      .object({ name: text("The Secret's name.", 253), key: text("The key in the Secret.", 253) })
      .describe("The Secret, in the same namespace, that has the user's password."),
    tables: texts(
      'The tables, each with an optional condition: "orders: customer = 17". The default is all tables that differ.',
    ).optional(),
    changedBy: texts(
      'Also revert the rows that these transactions last modified; "all" reverts every changed row.',
    ).optional(),
    assumeUpdated: texts(
      "Treat the changed rows of these tables as updated, not replaced, so that restored rows may reference them.",
    ).optional(),
    triggers: z.enum(["run", "off"]).describe("Whether to fire user-defined triggers.").optional(),
    dryRun: z.boolean().describe("Only list the differences.").optional(),
  })
  .describe(
    "Copy the rows that the live database lacks from the restored one, as 'outlast restore-rows' does.",
  );

const restore = z.object({
  plan,
  targetTime: text(
    "Restore to this time, such as 2026-01-31T14:05:00Z. The default is the last archived commit.",
    64,
  )
    .regex(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/)
    .optional(),
  targetQuery: text(
    'Restore to the last point at which this query returned true: "DATABASE: QUERY".',
    4_096,
  ).optional(),
  exhaustive: z
    .boolean()
    .describe("Make targetQuery check every commit or backup instead of a sample.")
    .optional(),
  backup: text("Restore this base backup (ID or label) or, with a target, start from it.", 128).optional(),
  timeline: text(
    "Follow this timeline. The default is the one that was primary at the target.",
    32,
  ).optional(),
  queries: texts('Validation queries to run on the restored database: "DATABASE: QUERY".').optional(),
  storage: text(
    "The size of the claim that receives the data. The default is that of the site's volume.",
    32,
  ).optional(),
  rows: rows.optional(),
});

const restart = z.object({
  plan,
  force: z
    .boolean()
    .describe("Do not wait until the workload can tolerate the loss of this site.")
    .optional(),
});

const review = z.object({
  plan,
  reason: text("What was done about the lost writes, to record in the history.", 256),
});

export const REQUEST_KINDS = {
  SwitchoverRequest: {
    spec: switchover,
    description: "Moves the primary to another site without data loss.",
  },
  FailoverRequest: {
    spec: failover,
    description:
      "Promotes a standby after the primary has failed, through this cluster's site. It reports the expected data loss in its status, and then waits to be confirmed with its own UID.",
  },
  BackupRequest: { spec: backup, description: "Takes a full backup now." },
  RestoreRequest: {
    spec: restore,
    description:
      "Restores a backup into a new claim in this namespace, and optionally copies lost rows from it into the live database. Deleting the request deletes the claim.",
  },
  RestartRequest: {
    spec: restart,
    description: "Replaces this cluster's pod of the plan, which applies a changed plan or image.",
  },
  ReviewRequest: {
    spec: review,
    description:
      "Records that a data loss beyond the RPO objective was reviewed, so that the plan is ready again.",
  },
  SecureRequest: {
    spec: z.object({ plan }),
    description:
      "Moves a running workload of release 0.1.0 to TLS, and replaces the secrets that were exposed.",
  },
} as const;

export type RequestKind = keyof typeof REQUEST_KINDS;
export type RequestSpec<Kind extends RequestKind> = z.infer<(typeof REQUEST_KINDS)[Kind]["spec"]>;

export const REQUEST_KIND_NAMES = Object.keys(REQUEST_KINDS) as readonly RequestKind[];
export const requestPlural = (kind: RequestKind): string => `${kind.toLowerCase()}s`;
