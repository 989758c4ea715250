// Drills an example recipe plan in a real lab, beside an independent client (clients/NAME.ts), and asserts that:
//
//   the writes that Outlast lists as lost = the acknowledged ids in its history − the independent read-back
//   |Outlast's write gap − the independent client's| <= 200 ms, in the same region and with the same deadline
//
// If the machine was too slow to compare times, the second check is reported as a skipped test.
// OUTLAST_TEST_EVIDENCE=DIRECTORY keeps the evidence and the logs.
import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { DrillResult, DrillStatus } from "../../src/core/results/drill-result.ts";
import { loadRecipePlan } from "../../src/plan/recipe/load.ts";
import * as recipeLab from "../../src/verify/sessions/recipe-lab.ts";
import type { MeasurementClientKind } from "../../src/verify/sites/external/measurement.ts";
import type { PositiveControl } from "../../src/verify/sites/lab/positive-controls.ts";
import { scenarioNamed } from "../../src/verify/sites/lab/scenarios.ts";
import { readRecordedWrites, type RecordedWrites } from "./evidence.ts";
import type { IndependentRecord } from "./independent-client.ts";
import { type RunningIndependentClient, startIndependentClient } from "./start-client.ts";
import { compareWriteGaps, TOLERANCE_MS } from "./write-gap.ts";

export interface RecipeDrillOptions {
  /** The plan is examples/recipes/NAME.yaml. */
  readonly recipe: string;
  readonly scenario: string;
  readonly preset?: "default" | "tuned";
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
  /** By default, the fault is held until the leader has moved and the clients are served again. */
  readonly holdSeconds?: number;
  /** By default, the leader's site. */
  readonly site?: string;
  /** Requests per second of each client. A gap is resolved to a few intervals, so a low rate cannot meet the tolerance. */
  readonly rate?: number;
  readonly deadlineMs?: number;
  /** The kind of Outlast's clients. By default, the target's kinds run, and the first is compared. */
  readonly profile?: MeasurementClientKind;
  /** `name` is the module in clients/, by default the recipe's name. `region` is by default the first site's. */
  readonly client?: {
    readonly name?: string;
    readonly region?: string;
    readonly options?: Readonly<Record<string, string>>;
  };
  /** The recipe's process that the fault hits. */
  readonly process?: string;
  readonly controls?: readonly PositiveControl[];
  /** False if the fault causes no write gap, so that the longest one is only the clients' start. */
  readonly compareGaps?: false;
  readonly toleranceMs?: number;
  readonly editPlan?: (text: string) => string;
}

export interface RecipeDrill {
  readonly result: DrillResult;
  readonly status: DrillStatus;
  /** The acknowledged ids that the independent read-back lacks, sorted. */
  readonly lost: readonly string[];
  /** What the independent read-back returned, in its order. */
  readonly stored: readonly string[];
  readonly independentGapMs: number;
  /** The drill's evidence directory, which exists until the test ends. */
  readonly evidence: string;
}

const SEED = 7;
const RATE = 40;
const DEADLINE_MS = 1_000;
const ACKNOWLEDGED_MIN = 50;

export async function drillRecipe(t: TestContext, options: RecipeDrillOptions): Promise<RecipeDrill> {
  const evidenceDirectory = process.env["OUTLAST_TEST_EVIDENCE"];
  if (evidenceDirectory !== undefined) await mkdir(evidenceDirectory, { recursive: true });
  const directory = await mkdtemp(join(evidenceDirectory ?? tmpdir(), `outlast-${options.recipe}-drill-`));
  if (evidenceDirectory === undefined) t.after(() => rm(directory, { recursive: true, force: true }));

  const { result, record, region } = await runBesideClient(options, directory, t.signal);
  const { status } = result;
  await writeFile(join(directory, "independent.json"), JSON.stringify(record));
  assert.equal(status.phase, "complete", status.reasons.join("; "));
  const evidence = join(directory, result.metadata.id);
  const profile = options.profile ?? result.spec.load.profiles[0] ?? "";
  const recorded = readRecordedWrites(evidence, region, profile);
  const lost = assertLostWrites(status, recorded, record);

  const compared = status.clients?.find((client) => client.region === region && client.profile === profile);
  const reportedMs = compared?.writeGapMs ?? null;
  assert.ok(reportedMs !== null, `no write gap is reported for ${region}`);
  const { toleranceMs = TOLERANCE_MS } = options;
  const gaps = compareWriteGaps({
    toleranceMs,
    record,
    load: recorded.load,
    idleMs: recorded.idleMs,
    reportedMs,
    generatorLateMs: status.environment?.generatorLatenessMs?.max ?? 0,
    reasons: [...status.reasons, ...(status.imprecision ?? [])],
  });
  t.diagnostic(`${lost.length} of ${recorded.acknowledged.length} acknowledged writes lost. ${gaps.summary}`);
  if (options.compareGaps !== false)
    await t.test(`the write gap is within ${toleranceMs} ms of the independent client's`, (check) => {
      if (gaps.verdict === "inconclusive") return check.skip(gaps.summary);
      assert.ok(status.conclusive, `the drill is inconclusive: ${status.reasons.join("; ")}`);
      assert.equal(gaps.verdict, "agrees", gaps.summary);
    });
  return { result, status, lost, stored: record.stored, independentGapMs: gaps.independentMs, evidence };
}

/** Returns the lost ids. */
function assertLostWrites(
  status: DrillStatus,
  recorded: RecordedWrites,
  record: IndependentRecord,
): string[] {
  const { acknowledged, refused, listedAsLost } = recorded;
  const stored = new Set(record.stored);
  const lost = acknowledged.filter((id) => !stored.has(id)).sort();
  assert.ok(acknowledged.length >= ACKNOWLEDGED_MIN, `only ${acknowledged.length} writes were acknowledged`);
  assert.equal(status.acknowledgedWrites, acknowledged.length);
  assert.notEqual(status.lostAcknowledgedWrites, null, `the RPO is unknown: ${status.reasons.join("; ")}`);
  assert.deepEqual(listedAsLost, lost, "writes.csv differs from the independent read-back");
  assert.equal(status.lostAcknowledgedWrites, lost.length);
  assert.deepEqual(
    refused.filter((id) => stored.has(id)),
    [],
    "writes that were reported as certainly failed are stored",
  );
  return lost;
}

async function runBesideClient(options: RecipeDrillOptions, directory: string, signal: AbortSignal) {
  const { recipe, preset, settings, site, holdSeconds, profile } = options;
  const { rate: ratePerSecond = RATE, deadlineMs = DEADLINE_MS, editPlan = (text: string) => text } = options;
  const file = join(directory, "plan.yaml");
  const example = await readFile(`examples/recipes/${recipe}.yaml`, "utf8");
  // Relax the RTO objective: this machine may be slow, and speed is measured in bench/.
  await writeFile(file, editPlan(example.replaceAll(/\brto: \w+/g, "rto: 5m")));
  const plan = await loadRecipePlan(file, {
    ...(preset === undefined ? {} : { preset }),
    ...(settings === undefined ? {} : { settings }),
  });
  const region = options.client?.region ?? plan.sites[0]?.region ?? "";
  const session = await recipeLab.prepareRecipeSession(plan, { evidence: directory }, signal);
  await using stack = new AsyncDisposableStack();
  const lab = stack.use(await recipeLab.openRecipeLab(session, { seed: SEED }));
  let started = null as { readonly client: RunningIndependentClient; readonly run: string } | null;
  const result = await recipeLab.drillRecipe(lab, {
    fault: scenarioNamed(options.scenario),
    seed: SEED,
    process: options.process ?? null,
    controls: options.controls ?? [],
    ...(site === undefined ? {} : { site }),
    load: { ratePerSecond, deadlineMs, ...(profile === undefined ? {} : { profiles: [profile] }) },
    phasesMs: {
      before: 3_000,
      after: 3_000,
      ...(holdSeconds === undefined ? {} : { hold: holdSeconds * 1_000 }),
    },
    async onPrepared({ run }) {
      const client = await startIndependentClient(
        {
          name: options.client?.name ?? recipe,
          addresses: plan.sites.map(({ name }) => lab.addresses[name] ?? ""),
          run,
          options: options.client?.options ?? {},
          ratePerSecond,
          deadlineMs,
        },
        (argv) => lab.commandOn(`clients/${region}`, argv),
      );
      started = { client: stack.use(client), run };
    },
  });
  assert.ok(started !== null, "the drill did not announce its run");
  return { result, region, record: await started.client.finish(started.run) };
}
