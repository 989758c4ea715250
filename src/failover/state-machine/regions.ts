// The rules for `acknowledgeFrom: other-regions`, under which the loss of a region loses no acknowledged write
// (docs/adr/0071). Pure.
//
// Only standbys outside the primary's region are voters. Commits and seals are then counted as without regions
// (quorum.ts), and the voters that a failover needs are all outside the failed region.

/** Site → region. Undefined if any standby may acknowledge commits. */
export type EnforcedRegions = Readonly<Record<string, string>> | undefined;

export const enforcedRegionsOf = (plan: {
  readonly sites: readonly { readonly name: string; readonly region: string }[];
  readonly strategy: { readonly acknowledgeFrom?: "other-regions" | undefined };
}): EnforcedRegions =>
  plan.strategy.acknowledgeFrom === undefined
    ? undefined
    : Object.fromEntries(plan.sites.map(({ name, region }) => [name, region]));

/** Whether the two sites fail together in a plan that must survive that. */
export const sharesRegion = (regions: EnforcedRegions, a: string, b: string): boolean =>
  regions !== undefined && regions[a] === regions[b];

/** Returns the other `sites` in the region of `site`. */
export const neighboursOf = (regions: EnforcedRegions, site: string, sites: readonly string[]): string[] =>
  sites.filter((other) => other !== site && sharesRegion(regions, site, other));

/** Returns those of `sites` whose acknowledgements may complete a commit of `primary`. */
export const eligibleVoters = (
  regions: EnforcedRegions,
  primary: string,
  sites: readonly string[],
): string[] => sites.filter((site) => site !== primary && !sharesRegion(regions, primary, site));

/**
 * Returns how many of `sites` can acknowledge commits if no other site is left. If `primary` is not among them, any of
 * them may be promoted, so the worst choice counts.
 */
export function availableVoterCount(
  regions: EnforcedRegions,
  primary: string | null,
  sites: readonly string[],
): number {
  if (regions === undefined) return Math.max(0, sites.length - 1);
  const primaries = primary !== null && sites.includes(primary) ? [primary] : sites;
  return Math.min(sites.length, ...primaries.map((each) => eligibleVoters(regions, each, sites).length));
}
