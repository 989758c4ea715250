// Lists what each side of every two-sided network partition can do. Pure.
//
// A side's capability depends only on its own sites, so the table also covers partitions into three or more sides. Sites
// of the same kind are interchangeable, so each row stands for all partitions with the same number of each kind.
import { isPromotable, type Site } from "../../../core/plan/plan.ts";
import type { GroupCapability, SiteGroup } from "../../../strategies/availability.ts";
import { countSitesByKind, type SiteCounts, type SiteLayout } from "./layout.ts";

/** Up to this many rows are listed. That is all of them for up to seven sites, unless their regions matter. */
export const PARTITION_ROWS_MAX = 48;

export interface PartitionSide extends GroupCapability {
  readonly sites: readonly string[];
}

export interface PartitionRow {
  /** The primary, if there is one, is on the first side. */
  readonly sides: readonly [PartitionSide, PartitionSide];
  /** Whether the operator's command would create a second primary while the first still writes. */
  readonly risksSplitBrain: boolean;
}

export interface PartitionAnalysis {
  /** Each set lists sites that can be exchanged in any row. */
  readonly interchangeable: readonly (readonly string[])[];
  /** One row for each distinct outcome comes first. */
  readonly rows: readonly PartitionRow[];
  readonly omittedRows: number;
}

interface SiteKind {
  readonly names: readonly string[];
  /** The counts of one such site. */
  readonly countsPerSite: SiteCounts;
  readonly isPrimary: boolean;
  readonly holdsRepository: boolean;
}

function siteKinds({ plan, strategy, repository }: SiteLayout, primary: string | null): SiteKind[] {
  // Sites that are alone in their regions can be exchanged with each other.
  const regionOf = (site: Site) =>
    strategy.distinguishesRegions === true &&
    strategy.primaryCandidates.includes(site.name) &&
    plan.sites.some(
      (other) =>
        other !== site && other.region === site.region && strategy.primaryCandidates.includes(other.name),
    ) &&
    site.region;
  const kindOf = (site: Site) =>
    [
      site.name === primary,
      site.name === repository?.site,
      site.witness,
      isPromotable(site),
      regionOf(site),
    ].join();
  return [...Map.groupBy(plan.sites, kindOf).values()]
    .map((sites) => ({
      names: sites.map(({ name }) => name),
      countsPerSite: countSitesByKind(sites.slice(0, 1)),
      isPrimary: sites[0]?.name === primary,
      holdsRepository: sites[0]?.name === repository?.site,
    }))
    .sort((a, b) => Number(b.isPrimary) - Number(a.isPrimary));
}

/** Yields how many sites of each kind are on the first side. */
function* splits(sizes: readonly number[], chosen: readonly number[] = []): Generator<readonly number[]> {
  const size = sizes[chosen.length];
  if (size === undefined) yield chosen;
  else for (let count = 0; count <= size; count += 1) yield* splits(sizes, [...chosen, count]);
}

const outcomeOf = ({ writes, reads, dataLoss, limit }: GroupCapability): string =>
  `${writes} ${reads} ${dataLoss} ${limit}`;

export function analysePartitions(layout: SiteLayout, primary: string | null): PartitionAnalysis {
  const { plan, strategy, repository } = layout;
  const kinds = siteKinds(layout, primary);
  const sizes = kinds.map(({ names }) => names.length);

  function groupOf(counts: readonly number[]): SiteGroup {
    const sum = (countOf: (kind: SiteKind) => number | boolean) =>
      kinds.reduce((total, kind, index) => total + Number(countOf(kind)) * (counts[index] ?? 0), 0);
    const sites = kinds.flatMap(({ names }, index) => names.slice(0, counts[index]));
    return {
      ...(strategy.distinguishesRegions === true && primary !== null ? { named: { sites, primary } } : {}),
      siteCount: sum(({ countsPerSite }) => countsPerSite.siteCount),
      dataSiteCount: sum(({ countsPerSite }) => countsPerSite.dataSiteCount),
      promotableCount: sum(({ countsPerSite }) => countsPerSite.promotableCount),
      hasPrimary: sum(({ isPrimary }) => isPrimary) > 0,
      // A repository at none of the sites is assumed to be reachable from every side.
      reachesBackups:
        plan.backup !== undefined && (repository?.site == null || sum((kind) => kind.holdsRepository) > 0),
    };
  }

  function rowOf(counts: readonly number[], first: GroupCapability, second: GroupCapability): PartitionRow {
    const firstSide = new Set(kinds.flatMap(({ names }, index) => names.slice(0, counts[index])));
    const names = plan.sites.map(({ name }) => name);
    const risksSplitBrain = first.writes === "continue" && second.writes === "operator";
    return {
      sides: [
        { sites: names.filter((name) => firstSide.has(name)), ...first },
        { sites: names.filter((name) => !firstSide.has(name)), ...second },
      ],
      risksSplitBrain,
    };
  }

  const distinct = new Map<string, PartitionRow>();
  const others: PartitionRow[] = [];
  let rowCount = 0;
  for (const counts of splits(sizes)) {
    const rest = sizes.map((size, index) => size - (counts[index] ?? 0));
    // Of a split and its mirror image, keep the one that is larger in lexicographic order.
    const index = counts.findIndex((count, kind) => count !== rest[kind]);
    if ((counts[index] ?? 0) < (rest[index] ?? 0) || rest.every((count) => count === 0)) continue;
    rowCount += 1;
    const first = strategy.capabilityOf(groupOf(counts));
    const second = strategy.capabilityOf(groupOf(rest));
    const outcome = `${outcomeOf(first)}, ${outcomeOf(second)}`;
    if (!distinct.has(outcome)) distinct.set(outcome, rowOf(counts, first, second));
    else if (others.length < PARTITION_ROWS_MAX) others.push(rowOf(counts, first, second));
  }
  const rows = [...distinct.values(), ...others].slice(0, PARTITION_ROWS_MAX);
  const interchangeable = kinds.map(({ names }) => names).filter((names) => names.length > 1);
  return { interchangeable, rows, omittedRows: rowCount - rows.length };
}
