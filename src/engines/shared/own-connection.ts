// Runs infrequent requests on a connection of their own.
import type { Outcome } from "../../core/outcome.ts";

export const withOwnConnection =
  <Connection>(
    open: (signal: AbortSignal) => Promise<Outcome<Connection>>,
    close: (connection: Connection) => void,
  ) =>
  async <T>(
    signal: AbortSignal,
    use: (connection: Connection) => Promise<Outcome<T>>,
  ): Promise<Outcome<T>> => {
    const opened = await open(signal);
    if (opened.kind !== "done") return opened;
    return await use(opened.value).finally(() => close(opened.value));
  };
