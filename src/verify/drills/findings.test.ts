// Compares the findings from a file with those from the same history in memory.
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import fc from "fast-check";
import type { History, Operation } from "../../core/history.ts";
import { loadHistory } from "../../checkers/history/read.ts";
import { openLineWriter } from "../../platform/runtime/files/line-files.ts";
import { checkEpochs } from "../../checkers/epochs.ts";
import { checkJournal } from "../../checkers/journal/verdict.ts";
import { CHECKER_LIMITS } from "../../checkers/limits.ts";
import { checkLinearizableRegister } from "../../checkers/register/linearizable-register.ts";
import { type DrillFindings, type FindingsOptions, readDrillHistory } from "./findings.ts";
import { REPORTED_FINDINGS_MAX } from "./journal-summary.ts";
import {
  clientOperations,
  latencyAround,
  clientStreams,
  generatorLateness,
} from "../../../test/verify/drills/client-reference.ts";
import { countJournal, type ResolvedFindings } from "../../../test/checkers/journal/count-journal.ts";

const directory = await mkdtemp(join(tmpdir(), "outlast-findings-"));
after(() => rm(directory, { recursive: true }));

let files = 0;
async function written(operations: readonly Operation[], ending = "jsonl"): Promise<string> {
  const path = join(directory, `${(files += 1)}.${ending}`);
  await using writer = await openLineWriter(path);
  writer.write(`{"history":"outlast/v1","origin":"2026-01-01T00:00:00Z"}`);
  writer.write(`{"mark":"fault","at":0,"name":"lose-site"}`);
  for (const operation of operations) writer.write(JSON.stringify(operation));
  return path;
}

const SPAN = [0, 30e9] as const;

/** The parameters as a lab drill supplies them. */
interface DrillOptions extends FindingsOptions {
  readonly faultAtNs: number;
  readonly requiredReplicas: readonly string[];
  readonly termQuorum: number;
}

const findingsOf = async (path: string, options: DrillOptions) =>
  (await readDrillHistory(path)).findings(options);

/** Reduces each list to its length and first entries. */
const cutOff = (found: ResolvedFindings) =>
  Object.fromEntries(
    Object.entries(found).map(([name, value]: [string, unknown]) => [
      name,
      Array.isArray(value) && name !== "missing"
        ? { total: value.length, first: value.slice(0, REPORTED_FINDINGS_MAX) as unknown[] }
        : value,
    ]),
  );

function inMemory({ operations }: Pick<History, "operations">, options: DrillOptions) {
  const { faultAtNs, healAtNs, lastingFaultHealAtNs, deadlineMs, requiredReplicas, termQuorum } = options;
  const clients = clientOperations(operations);
  const journal = countJournal(operations, faultAtNs, requiredReplicas);
  return {
    clientStreams: clientStreams(clients, faultAtNs, deadlineMs, lastingFaultHealAtNs),
    latencyMs: latencyAround(clients, faultAtNs, healAtNs, deadlineMs),
    lateness: generatorLateness(operations, ...SPAN),
    journal: { ...cutOff(journal), lostOrVanished: new Set([...journal.lost, ...journal.vanished]).size },
    lost: journal.lost.map(({ input, outcome, completed }) => ({
      id: String(input),
      acknowledgedAtNs: outcome === "ok" ? completed : null,
    })),
    verdicts: [
      ...(operations.some(({ op }) => op === "write" || op === "cas")
        ? [checkLinearizableRegister(operations, CHECKER_LIMITS)]
        : []),
      checkJournal(operations, faultAtNs, requiredReplicas),
      checkEpochs(operations, termQuorum),
    ],
  };
}

function fromFile({
  generatorLatenessMs,
  journal,
  lostUpdateAcksNs: _updates,
  hasUnreadUpdates: _unread,
  ...found
}: DrillFindings) {
  const { writes, betweenWritesNs: _between, hasAcknowledgedBefore: _before, ...summary } = journal;
  return {
    ...found,
    lateness: generatorLatenessMs(...SPAN),
    journal: summary,
    lost: [...writes("lost")],
  };
}

const second = fc.integer({ min: 0, max: 20 }).map((at) => at * 1e9);
const id = fc.constantFrom("a", "b", "c", "d", "e", "f", "7", "é");
const key = fc.constantFrom("x", "y");
const request = fc.oneof(
  fc.record({ op: fc.constant("append"), key: fc.constant("journal"), input: fc.oneof(id, fc.constant(7)) }),
  fc.record({
    op: fc.constant("read"),
    key: fc.constant("journal"),
    output: fc.option(fc.array(id, { maxLength: 5 }), { freq: 9 }),
  }),
  fc.record({ op: fc.constant("write"), key }),
  fc.record({ op: fc.constant("read"), key, output: fc.option(fc.nat(40)) }),
  fc.record({ op: fc.constant("cas"), key, output: fc.boolean(), seen: fc.option(fc.nat(40)) }),
);
const about = fc.record(
  {
    region: fc.constantFrom("north", "south"),
    profile: fc.constantFrom("kernel", "dns", "read-back"),
    site: fc.constantFrom("paris", "london", "oslo"),
    scheduled: second,
    epoch: fc.integer({ min: 1, max: 3 }),
    error: fc.constant("TIMEOUT"),
  },
  { requiredKeys: [] },
);
const operation = fc
  .tuple(
    request,
    about,
    second,
    fc.constantFrom(0, 1e8, 1e9, 2e9),
    fc.constantFrom("ok", "ok", "ok", "ok", "ok", "ok", "fail", "unknown"),
    fc.option(fc.constantFrom("paris", "london"), { nil: undefined, freq: 2 }),
  )
  .map(([what, more, invoked, duration, outcome, from]) => ({
    ...what,
    ...more,
    invoked,
    outcome,
    ...(what.op === "read" && from !== undefined ? { from } : {}),
    ...(outcome === "unknown" ? {} : { completed: invoked + duration }),
  }));
const histories = fc.array(operation, { maxLength: 40 }).map((all) =>
  all.map((each, process) => {
    // Clients never write a value twice.
    const input =
      each.op === "write" ? { input: process } : "seen" in each ? { input: [each.seen, process] } : {};
    return { process, ...each, ...input } as Operation;
  }),
);
const drillOptions: fc.Arbitrary<DrillOptions> = fc.record({
  faultAtNs: second,
  healAtNs: fc.option(second),
  lastingFaultHealAtNs: fc.option(second),
  deadlineMs: fc.constantFrom(500, 1_000),
  requiredReplicas: fc.subarray(["paris", "london", "oslo"]),
  termQuorum: fc.constantFrom(1, 2),
});

const OPTIONS: DrillOptions = {
  faultAtNs: 5e9,
  healAtNs: null,
  lastingFaultHealAtNs: null,
  deadlineMs: 1_000,
  requiredReplicas: ["paris"],
  termQuorum: 1,
};

const EVERY_NS = 1e8;
const COUNT = 200;

/** Clients that write every 100 ms, with one outage. One write may vanish from the journal after it was read. */
function outage(from: number, to: number, lostCount: number): Operation[] {
  const sent = Array.from({ length: COUNT }, (_, number): Operation => {
    const at = number * EVERY_NS;
    const outcome = number < from || number >= to ? "ok" : number % 2 === 0 ? "unknown" : "fail";
    return {
      process: number,
      ...(number % 3 === 0 ? { op: "write", key: "x" } : { op: "append", key: "journal" }),
      input: `id ${number}`,
      region: "north",
      profile: number % 5 === 0 ? "dns" : "kernel",
      scheduled: at,
      invoked: at,
      outcome,
      ...(outcome === "unknown" ? {} : { completed: at + EVERY_NS }),
    };
  });
  const ids = sent
    .filter(({ op, outcome }) => op === "append" && outcome !== "fail")
    .map(({ input }) => input);
  const read = { op: "read", key: "journal", outcome: "ok" } as const;
  const end = (COUNT + 10) * EVERY_NS;
  return [
    ...sent,
    { process: COUNT, ...read, output: ids, invoked: end, completed: end + 1 },
    {
      process: COUNT + 1,
      ...read,
      output: ids.filter((one) => one !== `id ${lostCount}`),
      invoked: end + 2,
      completed: end + 3,
    },
  ];
}

test("the findings from a file match those in memory for any outage end and heal time", async () => {
  const position = fc.nat(COUNT);
  await fc.assert(
    fc.asyncProperty(position, position, position, position, async (fault, length, lostCount, heal) => {
      const path = await written(outage(fault, fault + length, lostCount));
      const healAtNs = heal * EVERY_NS;
      const options = {
        ...OPTIONS,
        faultAtNs: fault * EVERY_NS,
        healAtNs,
        lastingFaultHealAtNs: healAtNs,
        requiredReplicas: [],
      };
      const expected = inMemory(await loadHistory(path), options);
      assert.deepEqual(fromFile(await findingsOf(path, options)), expected);
    }),
    {
      seed: 20_261_220,
      numRuns: 50,
      // Recovery exactly at or before the heal, and a vanished write that was never acknowledged.
      examples: [
        [50, 40, 60, 91],
        [50, 40, 60, 92],
        [50, 40, 70, 90],
      ],
    },
  );
});

test("a counterexample keeps only the relevant ids of a long read, and all lost writes are listed", async () => {
  const sent = Array.from(
    { length: 3_000 },
    (_, number): Operation => ({
      process: number,
      op: "append",
      key: "journal",
      input: `id ${number}`,
      invoked: number,
      outcome: "ok",
      completed: number + 1,
    }),
  );
  const ids = sent.map(({ input }) => input);
  const read = { op: "read", key: "journal", invoked: 9e9, outcome: "ok", completed: 9e9 + 1 } as const;
  const readBack = [
    { process: 3_000, ...read, output: ids.slice(0, -100) },
    { process: 3_001, ...read, from: "paris", output: [...ids, "nobody's"] },
  ];
  const path = await written([...sent, ...readBack], "jsonl.gz");
  const { journal, verdicts } = await findingsOf(path, OPTIONS);
  assert.deepEqual(
    [...journal.writes("lost")],
    ids.slice(-100).map((id, index) => ({ id, acknowledgedAtNs: 2_901 + index })),
  );
  assert.equal(journal.lost.total, 100);
  assert.deepEqual(journal.lost.first, sent.slice(-100, -100 + REPORTED_FINDINGS_MAX));
  const verdict = verdicts.find(({ model }) => model === "journal");
  assert.ok(verdict !== undefined);
  assert.equal(verdict.reason, checkJournal([...sent, ...readBack], 5e9, ["paris"]).reason);
  const outputs = verdict.witness.flatMap(({ output }) => (output === undefined ? [] : [output]));
  assert.deepEqual(outputs, [[], [...ids.slice(-100, -100 + REPORTED_FINDINGS_MAX), "nobody's"]]);
  assert.equal(checkJournal(verdict.witness, 5e9, ["paris"]).verdict, "invalid");
});

test("a file has the same findings as its history in memory", async () => {
  await fc.assert(
    fc.asyncProperty(histories, drillOptions, async (operations, options) => {
      const path = await written(operations);
      const expected = inMemory(await loadHistory(path), options);
      assert.deepEqual(fromFile(await findingsOf(path, options)), expected);
    }),
    { seed: 20_261_220, numRuns: 150 },
  );
});

test("without a fault the RTO is 0, however late the clients started", async () => {
  const sent = outage(0, 0, 0).map((each) =>
    each.scheduled === undefined
      ? each
      : {
          ...each,
          scheduled: each.scheduled + 3e8,
          invoked: each.invoked + 3e8,
          completed: (each.completed ?? 0) + 3e8,
        },
  );
  const history = await readDrillHistory(await written(sent));
  const options = { ...OPTIONS, faultAtNs: null, requiredReplicas: [], termQuorum: null };
  const { clientStreams } = await history.findings(options);
  assert.deepEqual(
    clientStreams.map(({ recoveryTimeMs, outages }) => [recoveryTimeMs, outages.length]),
    clientStreams.map(() => [0, 0]),
  );
  assert.ok(clientStreams.length > 0);
});
