// The overview's page in Chromium. With OUTLAST_SCREENSHOTS=DIRECTORY, it also saves what it shows.
import assert from "node:assert/strict";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { outlastCommand, startProcess } from "../../../../src/platform/runtime/process.ts";
import { writeProof } from "../../../../src/storage/proof/store.ts";
import { freePort } from "../../../storage/volumes/free-port.ts";
import { launchBrowser } from "../../../support/browser.ts";
import { DAY_MS, exampleProof } from "../../../support/example-proofs.ts";
import { until } from "../../../support/until.ts";

const MARKUP = '<img src=x onerror="document.title=1">';

test("the worst name is first, a row opens its history, and both fit a desktop and a phone", async () => {
  await using root = await mkdtempDisposable(join(tmpdir(), "outlast-overview-"));
  await using cache = await mkdtempDisposable(join(tmpdir(), "outlast-overview-"));
  for (const [name, growthMs] of [
    ["billing", 0],
    ["shop", 2_500],
    ["wiki", 500],
  ] as const)
    for (let day = 1; day <= 20; day += 1) {
      const rtoMs = 15_000 + day * growthMs + (day % 3) * 2_000;
      const [met, rpoMs] = [rtoMs <= 60_000, (5 + (day % 4)) * 3_600_000];
      const outcome = met ? "passed" : "failed";
      const record = exampleProof(new Date(Date.now() - (21 - day) * DAY_MS).toISOString(), outcome, {
        objectives: [
          { name: "RTO", unit: "ms", limit: 60_000, measured: rtoMs, met },
          { name: "RPO", unit: "ms", limit: DAY_MS, measured: rpoMs, met: true },
        ],
        result: {
          outcome,
          rtoMs,
          rpoMs,
          lostWrites: null,
          reasons: met ? [] : [{ code: null, message: MARKUP }],
        },
      });
      await writeProof(
        { kind: "folder", path: root.path },
        { ...record, scope: { ...record.scope, name } },
        AbortSignal.timeout(10_000),
      );
    }
  const address = `127.0.0.1:${await freePort()}`;
  const argv = outlastCommand("status", "--records", root.path, "--listen", address);
  await using _server = await startProcess(argv, {
    env: { OUTLAST_CACHE: cache.path },
    stdio: ["ignore", "ignore", "inherit"],
  });
  await until("the page is served", 60_000, () =>
    fetch(`http://${address}`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  await using browser = await launchBrowser();
  for (const width of [1280, 375]) {
    const page = await browser.newPage({ viewport: { width, height: 800 } });
    async function check(name: string): Promise<void> {
      assert.ok(
        await page.evaluate("document.documentElement.scrollWidth <= innerWidth"),
        `${name} at ${width}`,
      );
      const directory = process.env["OUTLAST_SCREENSHOTS"];
      if (directory !== undefined) await page.screenshot({ path: join(directory, `${name}-${width}.png`) });
    }
    await page.goto(`http://${address}`);
    assert.deepEqual(await page.locator("tbody th").allTextContents(), ["shop", "billing", "wiki"]);
    assert.equal(await page.locator("svg").count(), 6);
    await check("overview");
    await page.getByRole("link", { name: "shop" }).click();
    await page.getByText(MARKUP).first().waitFor();
    assert.equal(await page.locator("img").count(), 0);
    await check("history");
  }
});
