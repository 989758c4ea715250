// Defines how far the clocks of two hosts may differ.

/** A timestamp from another host may lie this far in the future before it is distrusted. */
export const CLOCK_SKEW_MS = 60_000;
