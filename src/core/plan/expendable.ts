// Matches the entries of spec.workload.expendable, which name the writes that a failover may lose. Pure.

/** For example "role reports", "table shop.public.carts" or "column shop.orders.share". */
export const EXPENDABLE_PATTERN = /^(?:role|database|subscription|table|column) .+$/;

/** An entry that ends in `*` matches every name with that prefix. */
export const isExpendable = (expendable: readonly string[], name: string): boolean =>
  expendable.some((entry) => (entry.endsWith("*") ? name.startsWith(entry.slice(0, -1)) : name === entry));

/** Prints the plan's line that adds `names` to its present entries. */
export const expendableAdvice = (expendable: readonly string[], names: readonly string[]): string =>
  `to accept the loss, put this line under spec.workload in the plan at every site, and reload any running agent: expendable: [${[...new Set([...expendable, ...names])].map((name) => JSON.stringify(name)).join(", ")}]`;
