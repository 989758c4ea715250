// The bounds within which the model checker tries every interleaving. Each has three sites, one message per link, and time in units of P/2.
import { type Bounds, NO_FAULTS } from "./model.ts";

export interface SearchStage {
  readonly name: string;
  readonly bounds: Bounds;
}

const stage = (name: string, faults: Partial<Bounds>): SearchStage => ({
  name,
  bounds: { ...NO_FAULTS, ...faults },
});

export const SEARCH_STAGES: readonly SearchStage[] = [
  stage("no fault", { writes: 2 }),
  stage("1 change of the voters", { writes: 2, changes: 1 }),
  stage("1 switchover", { writes: 1, releases: 1 }),
  stage("1 tick of drift, 1 partition", { drifts: 1, cuts: 1 }),
  stage("1 partition", { writes: 1, cuts: 1 }),
  stage("1 partition, 1 round of grants", { writes: 1, cuts: 1, grants: 1 }),
  stage("1 thaw", { writes: 1, thaws: 1 }),
  stage("1 crash", { writes: 1, crashes: 1 }),
  stage("1 lost message, 1 late one", { writes: 1, losses: 1, delays: 1 }),
  stage("1 switchover, 1 crash", { writes: 1, releases: 1, crashes: 1 }),
  stage("1 crash, 1 change of the voters", { writes: 1, crashes: 1, changes: 1 }),
  stage("2 failovers, 1 crash", { takeovers: 2, writes: 1, crashes: 1 }),
  stage("2 failovers, 1 thaw, 1 tick of drift", { takeovers: 2, thaws: 1, drifts: 1 }),
  stage("1 crash, 1 thaw", { writes: 1, crashes: 1, thaws: 1 }),
];

export const DEEP_STAGE = stage("2 failovers, 2 crashes", { takeovers: 2, writes: 1, crashes: 2 });
