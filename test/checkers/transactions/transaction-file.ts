// Writes seeded, strictly serializable list-append transactions directly to a file. As in Elle's
// generator, a few keys are active at a time, and each is retired after `appendsEach` appends. A transaction has 1 to 4
// steps, half of them reads. With `planted`, one read near the end returns a stale prefix of its list.
import { closeSync, openSync, writeSync } from "node:fs";
import { seededRandom } from "../../../src/platform/runtime/random.ts";

export interface TransactionSpec {
  readonly transactions: number;
  readonly clients: number;
  readonly keys: number;
  readonly appendsEach: number;
  readonly seed: number;
  readonly planted: boolean;
}

export function writeTransactionFile(path: string, spec: TransactionSpec): void {
  const random = seededRandom(spec.seed);
  let nextKey = spec.keys;
  const active = Array.from({ length: spec.keys }, (_, key) => ({ key, list: [] as number[] }));
  const clocks = Array.from({ length: spec.clients }, () => random.below(1000));
  const file = openSync(path, "w");
  let text = `{"history":"outlast/v1","origin":"2026-01-01T00:00:00Z","uncertaintyNs":0}\n`;
  let value = 0;
  let lies = spec.planted ? 1 : 0;
  // Transactions take effect in loop order, 100 time units apart, with up to `clients` in flight.
  for (let index = 0; index < spec.transactions; index += 1) {
    const process = index % spec.clients;
    const effect = 100 * (index + 2 * spec.clients);
    const invoked = Math.max((clocks[process] as number) + 1, effect - random.below(50 * spec.clients));
    const completed = effect + 1 + random.below(40 * spec.clients);
    clocks[process] = completed;
    const input: unknown[] = [];
    const output: unknown[] = [];
    for (let step = 1 + random.below(4); step > 0; step -= 1) {
      const slot = random.below(spec.keys);
      const { key, list } = active[slot] as (typeof active)[number];
      if (random.next() < 0.5) {
        const lie = lies > 0 && index > spec.transactions * 0.9 && list.length > 10;
        if (lie) lies -= 1;
        input.push(["r", `k${key}`, null]);
        output.push(["r", `k${key}`, lie ? list.slice(0, 3) : [...list]]);
        continue;
      }
      value += 1;
      list.push(value);
      input.push(["append", `k${key}`, value]);
      output.push(["append", `k${key}`, value]);
      if (list.length < spec.appendsEach) continue;
      active[slot] = { key: nextKey, list: [] };
      nextKey += 1;
    }
    text += `${JSON.stringify({ process, op: "txn", input, invoked, outcome: "ok", output, completed })}\n`;
    if (text.length > 1 << 20) {
      writeSync(file, text);
      text = "";
    }
  }
  writeSync(file, text);
  closeSync(file);
}
