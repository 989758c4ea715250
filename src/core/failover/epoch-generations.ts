// Numbers the epochs that follow a forced recovery (docs/adr/0072). The lost sites may return and elect further epochs in the
// old store. Each generation therefore has its own range of epochs, and whatever compares two epochs, in any release, orders
// them by generation first.
//
//   generation 1: 1, 2, 3 …      generation 2, forced at the plan's third site: 1020001, 1020002 …

const EPOCHS_PER_GENERATION = 1_000_000;
/** Two operators may force the same generation at different sites. Logs identify a branch by its epoch, so theirs must differ. */
const EPOCHS_PER_SITE = 10_000;

export const generationOfEpoch = (epoch: number): number => Math.floor(epoch / EPOCHS_PER_GENERATION) + 1;

/** `siteIndex` is the surviving site's position in the plan. */
export const firstEpochOfGeneration = (generation: number, siteIndex = 0): number =>
  (generation - 1) * EPOCHS_PER_GENERATION + ((siteIndex * EPOCHS_PER_SITE) % EPOCHS_PER_GENERATION) + 1;
