// A watcher and a measurement, which are told of no fault, run beside a drill of each product's recipe.
import assert from "node:assert/strict";
import { mkdir, mkdtempDisposable, readFile, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { loadRecipePlan } from "../../../src/plan/recipe/load.ts";
import { outlastCommand, runCommandOk, startProcess } from "../../../src/platform/runtime/process.ts";
import { readProofs } from "../../../src/storage/proof/store.ts";
import * as recipeLab from "../../../src/verify/sessions/recipe-lab.ts";
import { scenarioNamed } from "../../../src/verify/sites/lab/scenarios.ts";
import { until } from "../../support/until.ts";

const RESOLUTION_MS = 2_000;
const RATE = 10;
const CASES = [
  { recipe: "patroni", preset: "tuned", scenario: "lose-site", losesWrites: false },
  { recipe: "patroni", preset: "default", scenario: "isolate-site", losesWrites: true },
  { recipe: "mongodb", preset: "default", scenario: "lose-site", losesWrites: false },
  { recipe: "kafka", preset: "default", scenario: "lose-site", losesWrites: false },
] as const;

for (const { recipe, preset, scenario, losesWrites } of CASES)
  test(`${recipe}, ${preset}, ${scenario}: the watcher's incident agrees with a measurement`, async (t) => {
    await using root = await mkdtempDisposable(join(tmpdir(), "outlast-watch-"));
    const [file, records] = [join(root.path, "plan.yaml"), join(root.path, "records")];
    await mkdir(records);
    const example = await readFile(`examples/recipes/${recipe}.yaml`, "utf8");
    await writeFile(
      file,
      example.replaceAll(/\brto: \w+/g, "rto: 5m").replaceAll(/region: [\w-]+/g, "region: europe"),
    );
    const plan = await loadRecipePlan(file, { preset });
    const session = await recipeLab.prepareRecipeSession(plan, { evidence: root.path }, t.signal);
    await using lab = await recipeLab.openRecipeLab(session, { seed: 7 });
    await using running = new AsyncDisposableStack();
    const onClient = (...argv: string[]) => lab.commandOn("clients/europe", argv);
    /** Returns a function that ends it as Ctrl-C does. A signal from here would reach only nsenter. */
    async function start(verb: string, started: RegExp, ...args: string[]) {
      const pidFile = join(root.path, `${verb}.pid`);
      const command = outlastCommand(
        verb,
        lab.clientUrl("europe"),
        "--name",
        "shop",
        "--records",
        records,
        ...args,
      );
      const script =
        'echo $$ >"$0"; export OUTLAST_STATE="$0.state" OUTLAST_EVIDENCE="$0.evidence"; exec "$@"';
      const child = running.use(
        await startProcess(await onClient("sh", "-c", script, pidFile, ...command), {
          stdio: ["ignore", "ignore", "pipe"],
        }),
      );
      let log = "";
      child.process.stderr?.on("data", (data) => (log += data));
      t.after(() => t.diagnostic(log));
      await until(`${verb} has started`, 120_000, () => started.test(log));
      return async () => {
        await runCommandOk(await onClient("sh", "-c", 'kill -INT "$(cat "$0")"', pidFile));
        await child.exited;
      };
    }
    const stops: (() => Promise<void>)[] = [];
    await recipeLab.drillRecipe(lab, {
      fault: scenarioNamed(scenario),
      seed: 7,
      load: { ratePerSecond: 2 },
      async onPrepared() {
        stops.push(await start("watch", /watching/));
        stops.push(await start("measure", /requests are succeeding/, "--rate", String(RATE)));
      },
    });
    const read = async (type: string) =>
      (await readProofs({ kind: "folder", path: records }, t.signal)).records.filter(
        (each) => each.type === type,
      );
    await until("the incident is recorded", 120_000, async () => (await read("incident")).length > 0);
    for (const stop of stops) await stop();
    const [[watched], [measured]] = [await read("incident"), await read("measurement")];
    const [ours, theirs] = [
      watched?.result ?? assert.fail(),
      measured?.result ?? assert.fail("no measurement"),
    ];
    t.diagnostic(`watched ${JSON.stringify(ours)}, measured ${JSON.stringify(theirs)}`);
    assert.ok(
      ours.rtoMs !== null && theirs.rtoMs !== null && Math.abs(ours.rtoMs - theirs.rtoMs) <= RESOLUTION_MS,
    );
    assert.ok(
      ours.rpoMs !== null && theirs.rpoMs !== null && Math.abs(ours.rpoMs - theirs.rpoMs) <= RESOLUTION_MS,
    );
    assert.deepEqual([ours.lostWrites !== 0, theirs.lostWrites !== 0], [losesWrites, losesWrites]);
  });
