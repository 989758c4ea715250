// The schemas with which a plan is changed in a running cluster (docs/adr/0097-applying-a-plan.md).
import * as z from "zod";

/** The keys of a plan that `outlast apply` may change, by their path under `spec`, with their values as written. */
export const planSettingsSchema = z.record(z.string(), z.unknown());
export type PlanSettings = Readonly<z.infer<typeof planSettingsSchema>>;

/** A site that gets another address is another site, with the same name. */
export const siteIdentitySchema = z.object({ name: z.string(), address: z.string() });
export type SiteIdentity = z.infer<typeof siteIdentitySchema>;

export const includesSite = (
  sites: readonly { readonly name: string; readonly address: string | null }[],
  { name, address }: SiteIdentity,
): boolean => sites.some((site) => site.name === name && site.address === address);

/** The revision counts the plans that have been applied. */
export const appliedPlanSchema = z.object({ revision: z.int(), settings: planSettingsSchema });
export type AppliedPlan = z.infer<typeof appliedPlanSchema>;

export const publishedPlanSchema = appliedPlanSchema.extend({ workload: z.string() });

export const planStatusSchema = z.object({
  /** Null until a newly installed site has read the store. */
  revision: z.int().nullable(),
  /** Equal at sites whose plans mean the same. */
  digest: z.string(),
  sites: z.array(siteIdentitySchema).readonly(),
});
export type PlanStatus = z.infer<typeof planStatusSchema>;

/** What a change involves besides new settings. */
export const rolloutSchema = z.object({
  revision: z.int(),
  added: z.array(siteIdentitySchema).readonly(),
  removed: z.array(siteIdentitySchema).readonly(),
  /** The sites that may be the primary when the plan is stored, the preferred one first. */
  primaries: z.array(z.string()).readonly(),
  /** The sites whose database must restart. */
  restarts: z.array(z.string()).readonly(),
  /** The primary's database must restart, wherever it then is. */
  restartsPrimary: z.boolean(),
});
export type Rollout = z.infer<typeof rolloutSchema>;

export const storedPlanSchema = appliedPlanSchema.extend({
  /** The store refuses the swaps of these sites: the removed ones, and added ones until every site knows them. */
  barred: z.array(siteIdentitySchema).readonly(),
  /** Null once the rollout has finished. */
  rollout: rolloutSchema.nullable(),
});
export type StoredPlan = z.infer<typeof storedPlanSchema>;

export const NO_APPLY_MESSAGE =
  "'apply' needs transaction replication on servers; under the Kubernetes operator, change the RecoveryPlan object instead";
