// Defines the settings of a measurement. Everything but the password is saved as the evidence's plan.yaml, so that a
// killed run can be finished from it.
import type { Operation } from "../../../core/history.ts";
import type { MeasurementTarget } from "../../../engines/contracts/engine.ts";
import type { NamedTarget } from "../../load/read-back/target.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { DrillObjectives, DrillProgress } from "../contract.ts";
import type { Exercise } from "./exercise.ts";
import { type ScheduleSettings } from "../../load/schedule.ts";

/** docs/how-to/measure.md describes each kind. */
export const MEASUREMENT_CLIENT_KINDS = ["new-connection", "pool", "pool-no-timeout"] as const;
/** Users cannot choose `driver`: it replaces the other kinds if the target's driver manages the connections. */
export const ALL_CLIENT_KINDS = [...MEASUREMENT_CLIENT_KINDS, "driver"] as const;
export type MeasurementClientKind = (typeof ALL_CLIENT_KINDS)[number];

export interface MeasureSettings {
  /** The target's URL without its password. */
  readonly target: string;
  /** Part of the name of everything that the run creates in the target. */
  readonly run: string;
  /** The name of these clients' location. */
  readonly location: string;
  readonly clients: readonly MeasurementClientKind[];
  readonly ratePerSecond: number;
  readonly deadlineMs: number;
  readonly seed: number;
  readonly replicas: readonly { readonly name: string; readonly target: string }[];
  /** The text of the application file for an HTTP target, or null for a database. */
  readonly application: string | null;
  readonly asked: DrillObjectives;
  /** Present if one URL was given for each site. `target` then lists them all. */
  readonly activeActive?: {
    readonly accounts: number;
    /** How long the sites may take to receive each other's writes, before the load and after it. */
    readonly settleMs: number;
  };
}

/** The settings as evidence stores them. ../../sessions/find-measurements.ts reads them back. */
export const storedMeasureSettings = ({ target, run, location, ...fields }: MeasureSettings) => ({
  measure: { target, run, place: location, ...fields },
});

export interface Measurement {
  readonly settings: MeasureSettings;
  readonly settingsText: string;
  readonly target: MeasurementTarget;
  readonly replicas: readonly NamedTarget[];
  readonly machine: {
    readonly versions: Readonly<Record<string, string>>;
    readonly cores: number;
    readonly kernel: string;
  };
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly onProgress: (progress: DrillProgress) => void;
}

/** The clients in other locations, as the measurement sees them. */
export interface OtherLocations {
  /** Allows other machines to join from now on. */
  openForJoining(run: {
    readonly historyPath: string;
    /** Time 0 of the history, on this machine's monotonic clock. */
    readonly originNs: bigint;
  }): Promise<void>;
  /**
   * Announces the end, and waits up to the configured time for their histories. Returns whether any machine joined, in
   * which case histories must be merged.
   */
  collectHistories(signal: AbortSignal): Promise<boolean>;
}

/** A measurement that has not started yet. */
export interface NewMeasurement extends Measurement {
  readonly exercise: Exercise;
  /** The target ends with the measurement, so its test data need not be removed. */
  readonly isDisposable?: boolean;
  readonly onOperation?: (operation: Operation) => void;
  /** Null if all clients are on this machine. */
  readonly otherLocations: OtherLocations | null;
  /** Shows where the measurement will write before it does, and resolves once it may proceed. */
  readonly announce: (lines: readonly string[]) => Promise<void>;
}

/** The same settings always yield the same operations. */
export const measurementSchedule = (
  settings: Pick<MeasureSettings, "seed" | "location" | "clients" | "ratePerSecond" | "run">,
  appendsOnly: boolean,
): ScheduleSettings => ({
  seed: settings.seed,
  region: settings.location,
  regions: 1,
  profiles: settings.clients.length,
  ratePerSecond: settings.ratePerSecond,
  rampMs: 0,
  startNs: 0,
  appendsOnly,
  tag: settings.run,
});
