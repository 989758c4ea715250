// The page of `outlast status --listen` in a real browser, with the real command and simulated agents on loopback addresses. Needs Chromium,
// as test/verify/evidence/slow/report-browser.test.ts does. OUTLAST_SCREENSHOTS names a directory for screenshots.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { siteProblemJson } from "../../../src/core/api/site-problem.ts";
import { externalCode } from "../../../src/core/outcome.ts";
import { PORTS } from "../../../src/core/plan/plan.ts";
import { failing, type Problem } from "../../../src/core/problem.ts";
import { formatPlan } from "../../../src/plan/format.ts";
import { loadPlan } from "../../../src/plan/load.ts";
import { removeTree } from "../../../src/platform/runtime/files/files.ts";
import {
  type ManagedProcess,
  outlastCommand,
  signalProcess,
  startProcess,
} from "../../../src/platform/runtime/process.ts";
import { until } from "../../support/until.ts";
import { sentStatusOf, siteResponse, EXAMPLE_SITES } from "../status/example-responses.ts";
import { launchBrowser } from "../../support/browser.ts";
import { NET } from "../../support/loopback.ts";
import { AGENT_ROUTES } from "../../../src/core/api/agent-routes.ts";
import type { AgentHistoryEntry } from "../../../src/core/api/agent-workflows.ts";

const LISTEN = `127.${NET}.9.1:7410`;
const URL = `http://${LISTEN}/`;
const MARKUP = '<img src="x" onerror="document.title=1"></div><script>document.title=2</script>';
const EVENT: AgentHistoryEntry = {
  at: "2026-01-01T09:30:00.000Z",
  kind: "switchover",
  by: "ada",
  why: MARKUP,
  from: "london",
  to: "paris",
  epoch: 7,
  outcome: "done",
  because: null,
  predictedLoss: null,
  reallyLost: null,
  steps: [],
};

const agents = { answer: true, problems: [] as Problem[], polls: 0 };
const addressOf = (name: string) => `127.${NET}.${EXAMPLE_SITES.findIndex((each) => each === name) + 1}.1`;

function answerOf(name: (typeof EXAMPLE_SITES)[number], path: string | undefined): unknown {
  if (path === AGENT_ROUTES.history.path) return { site: name, items: [EVENT] };
  const lags = ["frankfurt", "london"].map((standby, index) => {
    const lagMs = 5 + index * 12 + ((agents.polls * 7) % 11);
    return { site: standby, lagBytes: lagMs * 100, lagMs, caughtUpAgeMs: lagMs };
  });
  if (name === "paris") agents.polls += 1;
  const readiness = { ageMs: 100, problems: name === "london" ? agents.problems.map(siteProblemJson) : [] };
  const answer = siteResponse(name, { readiness, ...(name === "paris" ? { lags } : {}) });
  if (path === AGENT_ROUTES.status.path) return sentStatusOf(answer);
  return answer.report.kind === "known" ? answer.report.value : null;
}

const stack = new AsyncDisposableStack();
let browser: Browser;
let server: ManagedProcess;
let directory = "";

async function startServer(): Promise<void> {
  const args = ["-f", join(directory, "plan.yaml"), "--evidence", directory, "--timeout", "2500"];
  server = stack.use(await startProcess(outlastCommand("status", ...args, "--listen", LISTEN)));
  await until("the page is served", 60_000, () => fetch(URL).catch(() => null));
}

before(async () => {
  directory = await mkdtemp(join(tmpdir(), "outlast-status-page-"));
  stack.defer(() => removeTree(directory));
  const plan = await loadPlan("examples/postgresql-synchronous.yaml");
  const sites = plan.sites.map((each) => ({ ...each, address: addressOf(each.name) }));
  await writeFile(join(directory, "plan.yaml"), formatPlan({ ...plan, sites }));
  for (const name of EXAMPLE_SITES) {
    const agent = createServer(({ url }, response) => {
      if (agents.answer) response.end(JSON.stringify(answerOf(name, url)));
    });
    await once(agent.listen(PORTS.agent, addressOf(name)), "listening");
    stack.defer(() => agent.close().closeAllConnections());
  }
  await startServer();
  browser = stack.use(await launchBrowser());
});
after(() => stack.disposeAsync());

async function visit(options: BrowserContextOptions, body: (page: Page) => Promise<void>): Promise<void> {
  await using context = await browser.newContext({ viewport: { width: 1_280, height: 900 }, ...options });
  const page = await context.newPage();
  page.setDefaultTimeout(60_000);
  const unexpected: string[] = [];
  page.on("pageerror", (error) => unexpected.push(error.message));
  page.on("request", (request) => {
    if (request.url() !== URL && !request.url().startsWith("data:")) unexpected.push(request.url());
  });
  await page.goto(URL);
  await body(page);
  assert.deepEqual(unexpected, []);
}

const headline = (page: Page, name: string) => page.getByRole("heading", { level: 1, name }).waitFor();
const healthy = (page: Page) => headline(page, "All objectives are met");
const cells = (page: Page, name: string) => page.locator(`td[data-name="${name}"]`).allTextContents();

async function screenshot(page: Page, name: string): Promise<void> {
  const target = process.env["OUTLAST_SCREENSHOTS"];
  if (target !== undefined) await page.screenshot({ path: join(target, `${name}.png`), fullPage: true });
}

async function turnsStale(page: Page): Promise<void> {
  await page.locator("#stale").waitFor({ state: "visible" });
  assert.equal(
    await page.evaluate('getComputedStyle(document.getElementById("content")).filter'),
    "grayscale(1)",
  );
}

test("a healthy workload: roles, readiness, a growing lag chart, and events whose text stays text", () =>
  visit({}, async (page) => {
    await healthy(page);
    assert.deepEqual(await cells(page, "Role"), ["primary", "standby", "standby"]);
    assert.deepEqual(await cells(page, "Can take over"), ["–", "yes", "yes"]);
    await page.locator('#lag path.s2[d*="L"]').waitFor({ state: "attached" });
    await page.locator("#history", { hasText: MARKUP }).waitFor();
    assert.equal(await page.locator("#live img, #live script").count(), 0);
    await screenshot(page, "healthy");
  }));

test("/metrics is served as before, and nothing accepts a POST", async () => {
  assert.match(await (await fetch(`${URL}metrics`)).text(), /^outlast_workload_epoch 7$/m);
  assert.equal((await fetch(URL, { method: "POST" })).status, 404);
});

test("a problem takes the headline without a reload, also on a phone in dark mode", () =>
  visit({ viewport: { width: 360, height: 740 }, colorScheme: "dark" }, async (page) => {
    await healthy(page);
    const cause = `/usr/lib/postgresql/${"15/".repeat(20)}pg_rewind is missing ${MARKUP}`;
    agents.problems = [failing(externalCode("PROGRAM_MISSING"), cause, "install postgresql-15")];
    await headline(page, "Problem at london");
    assert.match((await page.locator(".lead").textContent()) ?? "", /onerror.*Remedy: install postgresql-15/);
    assert.deepEqual(await cells(page, "Can take over"), ["–", "yes", "no"]);
    assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 360);
    assert.equal(await page.evaluate("getComputedStyle(document.body).backgroundColor"), "rgb(15, 18, 22)");
    await screenshot(page, "problem-phone-dark");
    agents.problems = [];
    await healthy(page);
  }));

test("nothing stays green when the agents stop answering", () =>
  visit({}, async (page) => {
    await healthy(page);
    agents.answer = false;
    await headline(page, "No agent answers");
    assert.equal(await page.locator(".good, .met").count(), 0);
    await screenshot(page, "silent");
    agents.answer = true;
    await healthy(page);
  }));

test("the page turns stale when its server hangs or exits, and recovers", () =>
  visit({}, async (page) => {
    const recovers = () => page.locator("#stale").waitFor({ state: "hidden" });
    await healthy(page);
    await recovers();
    signalProcess(server.pid, "SIGSTOP");
    await turnsStale(page).finally(() => signalProcess(server.pid, "SIGCONT"));
    await recovers();
    await server.stop();
    await turnsStale(page);
    await page.locator("#live.stale").waitFor();
    assert.match(await page.title(), /^Stale/);
    await screenshot(page, "stale");
    await startServer();
    await recovers();
  }));

test("without JavaScript the page is complete, and turns stale by itself", () =>
  visit({ javaScriptEnabled: false }, async (page) => {
    assert.equal(await page.locator("#sites tbody tr").count(), 3);
    await until(
      "the page is stale",
      60_000,
      async () => (await page.locator("#stale").isVisible()) || null,
      500,
    );
  }));
