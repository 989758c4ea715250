// Runs an action for each item of a list, several at a time.
const CONCURRENCY = 16;

/** After a failure, it starts no further action, waits for those in progress, and throws. */
export async function forEachConcurrently<T>(
  items: readonly T[],
  action: (item: T) => Promise<void>,
  concurrency = CONCURRENCY,
): Promise<void> {
  const next = items.values();
  let hasFailed = false;
  const work = async (): Promise<void> => {
    for (const item of next) {
      if (hasFailed) return;
      await action(item).catch((cause: unknown) => {
        hasFailed = true;
        throw cause;
      });
    }
  };
  for (const result of await Promise.allSettled(Array.from({ length: concurrency }, work)))
    if (result.status === "rejected") throw result.reason;
}
