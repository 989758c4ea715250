// A cheaper AbortController for long runs. Node's pays for weak references, events and stack traces, which a run that drops
// all its objects at the end does not need. Listeners are called in the same order, so a seed's trace does not change.
const ABORTED = new DOMException("This operation was aborted", "AbortError");

class PlainSignal {
  aborted = false;
  reason: unknown = undefined;
  #listeners: Set<() => void> | null = null;
  /** For a result of `any`: the controllers' signals that it follows. */
  #sources: PlainSignal[] | null = null;
  #dependants: Set<PlainSignal> | null = null;

  static any(signals: readonly PlainSignal[]): PlainSignal {
    const signal = new PlainSignal();
    const first = signals.find(({ aborted }) => aborted);
    if (first !== undefined) signal.#mark(first.reason);
    else signal.#sources = signals.flatMap((each) => each.#sources ?? each);
    for (const source of signal.#sources ?? []) (source.#dependants ??= new Set()).add(signal);
    return signal;
  }

  #mark(reason: unknown): void {
    this.aborted = true;
    this.reason = reason;
    for (const source of this.#sources ?? []) source.#dependants?.delete(this);
  }

  abort(reason: unknown): void {
    if (this.aborted) return;
    const signals = [this, ...(this.#dependants ?? [])];
    for (const signal of signals) signal.#mark(reason);
    for (const signal of signals) for (const listener of signal.#listeners ?? []) listener();
  }

  addEventListener(_type: "abort", listener: () => void): void {
    (this.#listeners ??= new Set()).add(listener);
  }

  removeEventListener(_type: "abort", listener: () => void): void {
    this.#listeners?.delete(listener);
  }
}

class PlainController {
  readonly signal = new PlainSignal();

  abort(reason: unknown = ABORTED): void {
    this.signal.abort(reason);
  }
}

/** Replaces the globals until the result is disposed of. Meanwhile, the process must run nothing but simulations. */
export function usePlainAbortSignals(): Disposable {
  const originals = { AbortController, AbortSignal };
  Object.assign(globalThis, { AbortController: PlainController, AbortSignal: PlainSignal });
  return { [Symbol.dispose]: () => void Object.assign(globalThis, originals) };
}
