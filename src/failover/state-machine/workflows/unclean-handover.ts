// Marks a switchover whose application, on a volume, is not known to have saved its state. Pure.

export const UNSAVED_STATE =
  "the application was not handed over cleanly, so it may lack what it saves at shutdown";

/** Follows the proof of a "release" step. */
export const UNCLEAN_HANDOVER = `; warning: ${UNSAVED_STATE}`;

export const hasUncleanHandover = (proofs: readonly { readonly what: string }[]): boolean =>
  proofs.some(({ what }) => what.endsWith(UNCLEAN_HANDOVER));
