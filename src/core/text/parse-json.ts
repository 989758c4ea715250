// Parses JSON that a schema validates next, so that a syntax error fails in the same way as a wrong shape.
export function parseJsonOrNull(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    return null;
  }
}
