// Builds the problem of a site whose database files are damaged. `outlast status` replaces its remedy with one that fits the
// state of all sites (src/failover/status/remedies.ts). Pure.
import { impairmentProblem, type Problem } from "../problem.ts";

export interface StorageDamage {
  readonly cause: string;
  /** Files are missing or corrupt, and not merely inaccessible. */
  readonly hasLostFiles: boolean;
}

export interface StorageDamageProblem extends Problem, Pick<StorageDamage, "hasLostFiles"> {}

export const storageDamageProblem = ({ cause, hasLostFiles }: StorageDamage): StorageDamageProblem => ({
  ...impairmentProblem("STORAGE_DAMAGED", cause, "make the files readable and writable again"),
  hasLostFiles,
});

export const isStorageDamageProblem = (problem: Problem): problem is StorageDamageProblem =>
  "hasLostFiles" in problem;
