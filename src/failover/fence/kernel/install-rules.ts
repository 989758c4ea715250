// Loads a fence's nftables table into the kernel.
import { OutlastError } from "../../../core/outcome.ts";
import type { NetworkTools } from "../../../platform/linux/network-tools.ts";
import { applyNftScript } from "../../../platform/linux/nftables.ts";
import { isInitialUserNamespace } from "../../../platform/linux/real-root.ts";
import { fenceRules } from "./rules.ts";
import type { FenceSpec, FenceState } from "./spec.ts";

/** A network namespace has only one fence, so this is the same for every plan. */
export const FIREWALL_COPY_OWNER = "site";

/** Replaces the table in one transaction. Throws PROGRAM_FAILED. */
export async function installFenceRules(
  tools: Pick<NetworkTools, "nft">,
  spec: FenceSpec,
  state: FenceState,
  options: {
    readonly sabotage: (commands: string) => string;
    readonly signal: AbortSignal | undefined;
    readonly clearing?: "flush";
  },
): Promise<void> {
  const apply = (variant: FenceSpec) =>
    applyNftScript(tools, options.sabotage(fenceRules(variant, state, options.clearing)), options.signal);
  try {
    await apply(spec);
  } catch (error) {
    const isRefused = error instanceof OutlastError && error.failure.code === "PROGRAM_FAILED";
    if (!isRefused || isInitialUserNamespace()) throw error;
    // If the cause is something else, this attempt fails too, and reports it.
    await apply({ ...spec, cannotRewriteHeaders: true });
  }
}
