/** Returns the message of a caught value, which need not be an Error. */
export function errorMessage(cause: unknown): string {
  // If all of a host's addresses fail, Node.js reports them in an error with an empty message.
  if (cause instanceof AggregateError && cause.message === "")
    return cause.errors.map(errorMessage).join("; ");
  return cause instanceof Error ? cause.message : String(cause);
}
