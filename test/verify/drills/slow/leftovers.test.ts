// Checks that nothing is left behind by consecutive drills, or by drills whose processes are killed at random times.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { systemClock } from "../../../../src/platform/runtime/clock.ts";
import { waitUntil } from "../../../../src/platform/runtime/poll.ts";
import { newSeed, seededRandom } from "../../../../src/platform/runtime/random.ts";
import {
  outlastCommand,
  runCommand,
  signalProcess,
  startProcess,
} from "../../../../src/platform/runtime/process.ts";
import { until } from "../../../support/until.ts";
import { machineState } from "../../lab/leftovers.ts";

/** A leak shows after one drill, and an accumulating leak after the next. */
const DRILLS = 3;
const KILLED = 3;
/** The time limit for a drill whose lab was disturbed. The drill's own timeouts are far shorter. */
const ENDS_WITHIN_MS = 180_000;
const PLAN_NAME = `leftovers-${process.pid}`;
let evidence: string;

before(() => {
  evidence = mkdtempSync(join(tmpdir(), "outlast-lab-soak-"));
  const example = readFileSync("examples/etcd.yaml", "utf8");
  writeFileSync(join(evidence, "plan.yaml"), example.replace(/^ {2}name: .*$/m, `  name: ${PLAN_NAME}`));
});
after(() => rmSync(evidence, { recursive: true, force: true }));

const drillCommand = (seed: number) =>
  outlastCommand(
    ..."drill run lose-site --before 1 --hold 2 --after 2 --rate 10 -o json --evidence".split(" "),
    join(evidence, "drills"),
    "-f",
    join(evidence, "plan.yaml"),
    "--seed",
    String(seed),
  );

/** Lists the live processes of this test's labs, which have the lab's name in their environment. Other labs are left alone. */
function living(): string[] {
  return readdirSync("/proc")
    .filter((entry) => /^\d+$/.test(entry))
    .flatMap((pid) => {
      try {
        const name = /OUTLAST_LAB=([^\0]*)\0/.exec(readFileSync(`/proc/${pid}/environ`, "utf8"))?.[1];
        const state = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.charAt(0);
        return name?.startsWith(`${PLAN_NAME}-`) === true && state !== "Z" ? [`${pid} of ${name}`] : [];
      } catch {
        return []; // the process exited meanwhile
      }
    });
}

const commandLine = (pid: number): string => {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ");
  } catch {
    return "a process that had just ended";
  }
};

async function untilNothingLives(): Promise<void> {
  await waitUntil(() => living().length === 0, { clock: systemClock, intervalMs: 50, timeoutMs: 10_000 });
  assert.deepEqual(living(), []);
}

test(`${DRILLS} drills in a row leave no process, interface, mount, rule or file`, async () => {
  const clean = await machineState();
  for (let count = 0; count < DRILLS; count += 1) {
    const running = runCommand(drillCommand(count + 1), { timeoutMs: 180_000 });
    await until("the lab's processes", 60_000, async () => living().length > 0);
    const finished = await running;
    assert.ok([0, 1, 5].includes(finished.code ?? 9), `drill ${count + 1}: ${finished.stderr.slice(-2_000)}`);
    const { items } = JSON.parse(finished.stdout) as {
      items: { status: { lostAcknowledgedWrites: number | null } }[];
    };
    assert.equal(items[0]?.status.lostAcknowledgedWrites, 0, `drill ${count + 1}`);
  }
  await untilNothingLives();
  assert.deepEqual(await machineState(), clean);
});

test(`${KILLED} drills with a process killed at a random time leave nothing behind either`, async (t) => {
  const seed = newSeed();
  t.diagnostic(`seed ${seed}`);
  const random = seededRandom(seed);
  const clean = await machineState();
  for (let count = 0; count < KILLED; count += 1) {
    const drill = await startProcess(drillCommand(1_000 + count), { stdio: ["ignore", "ignore", "ignore"] });
    const over = new AbortController();
    await systemClock.sleep(500 + random.below(9_000));
    // Alternately kill the drill itself and a random process of its lab. In the second case the drill must exit by
    // itself.
    const victims = count % 2 === 0 ? [] : living();
    const victim = victims.length === 0 ? drill.pid : Number(random.pick(victims).split(" ")[0]);
    const program = commandLine(victim);
    signalProcess(victim, "SIGKILL");
    const hangs = await Promise.race([
      drill.exited.then(() => null),
      systemClock.sleep(ENDS_WITHIN_MS, over.signal).then(() => living()),
    ]);
    over.abort();
    drill.process.kill("SIGKILL"); // otherwise a hung drill would hang this file too
    assert.equal(hangs, null, `the drill did not end by itself after this was killed: ${program}`);
    await untilNothingLives();
  }
  assert.deepEqual(await machineState(), clean);
});
