import assert from "node:assert/strict";
import { test } from "node:test";
import { stringify } from "yaml";
import { seededRandom } from "../../../../platform/runtime/random.ts";
import { analyseApplications } from "./analyse.ts";
import { hasApplicationBackups } from "./detect.ts";
import { predictRecoveries } from "./recovery-time.ts";

const application = (name: string, spec: object = {}, fields: object = {}) => ({
  apiVersion: "outlast.dev/v1alpha1",
  kind: "ApplicationBackup",
  metadata: { name },
  spec: {
    selector: {},
    repository: `s3:https://s3.test/${name}`,
    secretName: "s",
    rpo: "2d",
    job: { runAsUser: 0 },
    estimate: { dataSize: "5GB" },
    ...spec,
  },
  ...fields,
});

test("cycles, impossible objectives and misspellings are found in documents and in lists", async () => {
  const after = [{ name: "a" }];
  const cases: [RegExp, object[]][] = [
    [
      /^$/,
      [application("a"), application("b", { after, rto: "145s" }), { apiVersion: "v1", kind: "Secret" }],
    ],
    [
      /error.*a → ApplicationBackup b takes/,
      [application("a"), application("b", { after, rto: "144s", standby: "Warm" })],
    ],
    [/error.*cycle/, [application("a", { after: [{ name: "b" }] }), application("b", { after })]],
    [/error.*not in this file/, [application("b", { after })]],
    [/^warning.*a is unknown/, [application("a", { estimate: {} }), application("b", { after, rto: "1h" })]],
    [/error.*spec.RTO unknown key/, [application("a", { RTO: "1s" })]],
    [/error.*rto unknown key/, [application("a", {}, { rto: "1s" })]],
    [/error.*kind/, [application("a"), application("b", {}, { kind: "Applicationbackup" })]],
    [/error.*twice/, [application("a"), application("a")]],
    [/error.*own repository/, [application("a"), application("b", { repository: "s3:https://s3.test/a" })]],
  ];
  for (const [expected, items] of cases)
    for (const text of [
      items.map((item) => stringify(item)).join("---\n"),
      JSON.stringify({ kind: "List", items }),
    ]) {
      assert.ok(hasApplicationBackups(text));
      const { findings } = await analyseApplications(text, "f");
      assert.match(
        findings.map(({ severity, path, reason }) => `${severity} ${path} ${reason}`).join("\n"),
        expected,
      );
    }
});

test("a finding in a later document has its line in the file", async () => {
  const text = `# ApplicationBackup\n---\n${stringify(application("a"))}---\n${stringify(application("b", { rto: "1s" }))}`;
  const [finding] = (await analyseApplications(text, "f")).findings;
  assert.equal(text.split("\n")[(finding?.line ?? 0) - 1], "  rto: 1s");
});

test("the prediction agrees with a simulation of random dependencies", () => {
  const random = seededRandom(1);
  const titles = ["a", "b", "c", "d", "e", "f"];
  for (let run = 0; run < 100; run += 1) {
    const steps = titles.map((title, index) => ({
      title,
      restoreMs: random.below(20),
      startupMs: 1 + random.below(9),
      after: titles.slice(index + 1).filter(() => random.below(3) === 0),
    }));
    const ready = new Map<string, number>();
    for (let now = 0; ready.size < steps.length; now += 1)
      for (const { title, restoreMs, startupMs, after } of steps)
        if (
          !ready.has(title) &&
          now >= restoreMs &&
          after.every((other) => (ready.get(other) ?? Infinity) <= now)
        )
          ready.set(title, now + startupMs);
    assert.deepEqual(
      new Map([...predictRecoveries(steps)].map(([title, { rtoMs }]) => [title, rtoMs])),
      ready,
    );
  }
});
