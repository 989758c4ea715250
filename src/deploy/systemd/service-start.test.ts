import assert from "node:assert/strict";
import { test } from "node:test";
import { advanceServiceStart, beginServiceStart, type ServiceStatus } from "./service-start.ts";

/** Parses "ACTIVE/SUB INVOCATION [job]", where "-" is no invocation. */
function status(text: string): ServiceStatus {
  const [activeState = "", subState = "", invocation = "", job] = text.split(/[/ ]/);
  return {
    activeState,
    subState,
    invocationId: invocation === "-" ? "" : invocation,
    hasJob: job !== undefined,
  };
}

/** The statuses are two seconds apart. Returns the first verdict, with the invocation that it concerns. */
function verdict(before: string, ...polls: string[]): string {
  let start = beginServiceStart(status(before));
  for (const [at, poll] of polls.entries())
    if (start.kind === "starting") start = advanceServiceStart(start, status(poll), at * 2_000);
  return `${start.kind} ${start.invocation ?? "-"}`;
}

const NEW = "inactive/dead -";
const thrice = (poll: string) => [poll, poll, poll];

test("a service runs once it has stayed active, however long its start took", () => {
  const downloading = Array.from({ length: 100 }, () => "activating/start a job");
  assert.equal(verdict(NEW, "inactive/dead - job", ...downloading), "starting a");
  assert.equal(verdict(NEW, ...downloading, "active/running a", "active/running a"), "starting a");
  assert.equal(verdict(NEW, ...downloading, ...thrice("active/running a")), "running a");
  assert.equal(verdict("active/running a", ...thrice("active/running a")), "running a");
});

test("a service that exits has failed, although systemd restarts it", () => {
  assert.equal(verdict(NEW, "activating/start a job", "activating/auto-restart a"), "failed a");
  assert.equal(verdict(NEW, "activating/start a job", "activating/start b job"), "failed a");
  assert.equal(verdict(NEW, "active/running a", "active/running b", "active/running b"), "failed a");
  assert.equal(verdict(NEW, "failed/failed a"), "failed a");
  assert.equal(verdict(NEW, "inactive/dead -"), "failed -");
});

test("a service that was already restarting is judged by its next attempt", () => {
  const looping = "activating/auto-restart a";
  assert.equal(verdict(looping, looping, "activating/start b job", "activating/auto-restart b"), "failed b");
  assert.equal(verdict(looping, looping, ...thrice("active/running b")), "running b");
  assert.equal(verdict("activating/start a job", looping, ...thrice("active/running b")), "running b");
  assert.equal(verdict("activating/start a job", ...thrice("active/running a")), "running a");
  assert.equal(verdict("failed/failed a", "failed/failed a job", ...thrice("active/running b")), "running b");
});
