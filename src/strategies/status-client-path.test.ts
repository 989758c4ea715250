import assert from "node:assert/strict";
import { test } from "node:test";
import { siteProblemJson } from "../core/api/site-problem.ts";
import {
  EXAMPLE_SITES,
  examplePostgresPlan,
  siteResponse,
} from "../../test/failover/status/example-responses.ts";
import type { ServedPort } from "../core/api/client-path.ts";
import { failing, type Problem } from "../core/problem.ts";
import { statusLines } from "../failover/status/status-lines.ts";
import { problemSamples } from "../core/problem.ts";
import { workloadProblems } from "../failover/status/problems.ts";
import { aggregateStatus } from "./status.ts";

const PORT: ServedPort = {
  service: "read-write",
  port: 5432,
  localAgeMs: 900,
  isHandshakeOnly: false,
  reachedFrom: [],
  blockedFrom: [],
  notAdmitted: [],
};
const BLOCKED = failing("CLIENT_PORT_BLOCKED", "cannot be reached", "open it");

/** With null, the primary's agent reports no probes. */
function statusWith(port: Partial<ServedPort> | null, problems: readonly Problem[] = []) {
  const responses = EXAMPLE_SITES.map((site) => {
    const answer = siteResponse(site);
    if (site !== "paris" || port === null || answer.status.kind !== "known") return answer;
    const value = {
      ...answer.status.value,
      clientPath: { ports: [{ ...PORT, ...port }], problems: problems.map(siteProblemJson) },
    };
    return { ...answer, status: { ...answer.status, value } };
  });
  const status = aggregateStatus(examplePostgresPlan(), responses, { wall: "2026-11-22T10:00:00.000Z" });
  const [available] = status.conditions;
  const line = statusLines(status).find((each) => each.startsWith("  client path: "));
  return {
    status,
    line,
    summary: [status.asPromised, available?.status, available?.reason, status.clientPath?.checked],
  };
}

test("the status names the hosts from which the client port was reached", () => {
  const { summary, line } = statusWith({ reachedFrom: ["gateway/eu-west", "london"] });
  assert.deepEqual(summary, [true, "True", "PrimaryServes", "outside"]);
  assert.equal(
    line,
    "  client path: paris reached from gateway/eu-west, london; not checked: the virtual IP",
  );
});

test("if only the local path was checked, the status is healthy and says so", () => {
  const { summary, line } = statusWith({ notAdmitted: ["frankfurt", "london"], isHandshakeOnly: true });
  assert.deepEqual(summary, [true, "True", "PrimaryServes", "local"]);
  assert.match(
    line ?? "",
    /only locally \(TCP handshake only\), not from another host .*not admit frankfurt, london/,
  );
});

test("without a recent reply, availability is unknown", () => {
  for (const localAgeMs of [null, 10_001])
    assert.deepEqual(statusWith({ localAgeMs }).summary, [null, "Unknown", "NotVerified", "none"]);
});

test("a blocked port is a problem in the metrics too, and availability is unknown unless another probe gets through", () => {
  const { summary, status } = statusWith({ blockedFrom: ["london"] }, [BLOCKED]);
  assert.deepEqual(summary, [false, "Unknown", "ClientPortBlocked", "local"]);
  assert.deepEqual(
    problemSamples("workload", workloadProblems(status)).flatMap(({ labels }) =>
      labels?.["place"] === undefined ? [] : [labels],
    ),
    [{ subject: "workload", place: "paris", code: "CLIENT_PORT_BLOCKED", severity: "failing" }],
  );
  const partly = statusWith({ blockedFrom: ["london"], reachedFrom: ["frankfurt"] }, [BLOCKED]);
  assert.deepEqual(partly.summary, [false, "True", "PrimaryServes", "outside"]);
});

test("a primary that reports no probes stays available, and is shown as not checked", () => {
  assert.deepEqual(statusWith(null).summary, [true, "True", "PrimaryServes", "none"]);
});

test("a standby that no other host has reached is named as not checked", () => {
  const responses = EXAMPLE_SITES.map((site) => {
    const answer = siteResponse(site);
    if (site === "paris" || answer.status.kind !== "known") return answer;
    const clientPath = { ports: [], problems: [], standbyReachedFrom: site === "london" ? [] : ["paris"] };
    return { ...answer, status: { ...answer.status, value: { ...answer.status.value, clientPath } } };
  });
  const status = aggregateStatus(examplePostgresPlan(), responses, { wall: "2026-11-22T10:00:00.000Z" });
  assert.deepEqual(status.clientPath?.notChecked, ["standby london"]);
});

test("the status fails while the routing policy omits the primary or a promotable standby", () => {
  const statusFor = (order: readonly string[], neverPromoted?: string) => {
    const example = examplePostgresPlan();
    const sites = example.sites.map((site) =>
      site.name === neverPromoted ? { ...site, promote: "never" as const } : site,
    );
    const plan = { ...example, sites };
    const balancer = { ...plan.balancer, policy: { kind: "primary-secondary" as const, order } };
    const responses = EXAMPLE_SITES.map((site) => siteResponse(site));
    const status = aggregateStatus({ ...plan, balancer }, responses, { wall: "2026-11-22T10:00:00.000Z" });
    const problems = status.sites.flatMap(({ site, problems }) =>
      problems.map(({ code }) => `${site} ${code}`),
    );
    return [status.asPromised, ...problems];
  };
  assert.deepEqual(statusFor(["frankfurt", "london"]), [false, "paris PRIMARY_NOT_ROUTED"]);
  assert.deepEqual(statusFor(["london", "paris"]), [false, "frankfurt STANDBY_NOT_ROUTED"]);
  assert.deepEqual(statusFor(["london", "paris"], "frankfurt").slice(1), []);
  assert.deepEqual(statusFor(["london", "paris", "frankfurt"]), [true]);
});
