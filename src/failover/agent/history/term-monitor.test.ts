import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { currentHost, type Host, withHost } from "../../host.ts";
import type { DecisionRecord } from "../../state-machine/history/decision-record.ts";
import { startDataMember } from "../member/data-member.ts";
import type { MemberProcessOptions } from "../member/process.ts";
import type { SupervisedExit } from "../member/supervise.ts";
import { startTermMonitor, type TermMonitorOptions } from "./term-monitor.ts";

const SILENCE_MS = 1_000;

function decisionAt(nowMs: number, pendingAttempts: object[] = [], before = pendingAttempts): DecisionRecord {
  const holder = { kind: "holding", epoch: 1, nextRenewalAtMs: 0, lastCommitAtMs: null, pendingAttempts };
  const state = {
    site: "paris",
    holder,
    distrustReason: null,
    view: { epoch: { value: { epoch: 1, phase: "opened" } } },
    settings: { timings: { silenceMs: SILENCE_MS, renewalMs: 200 } },
  };
  const previous = { ...state, holder: { ...holder, pendingAttempts: before } };
  return { previous, state, event: { kind: "tick" }, nowMs, lateMs: 0 } as unknown as DecisionRecord;
}

/** Runs `action` at a site whose primary serves epoch 1. */
async function atPrimary(action: (site: Awaited<ReturnType<typeof startSite>>) => Promise<void>) {
  const machine = { bootId: "first", file: null as string | null, isDiskHung: false };
  const exit = Promise.withResolvers<SupervisedExit>();
  const server = {
    pid: 1,
    exited: exit.promise,
    stop: async () => exit.resolve({ code: null, signal: "SIGKILL" }),
  };
  const host = {
    ...currentHost(),
    readText: async (path: string) => (path.endsWith(".json") ? machine.file : machine.bootId),
    async writeFileAtomic(_path: string, text: string) {
      if (machine.isDiskHung) await new Promise(() => {});
      machine.file = text;
    },
    memberProcess: () => ({ attach: async () => server, lastOutput: async () => null }),
  } as unknown as Host;
  await withHost(host, async () => {
    const site = await startSite(machine);
    await action(site);
    await site.member.detach();
  });
}

async function startSite(machine: { bootId: string; file: string | null; isDiskHung: boolean }) {
  const shared = { clock: { ...systemClock, nowMs: () => 0 }, log: { emit: () => {} }, spec: {} };
  const engine = { replication: { attach: () => ({ perform: async () => ({ kind: "unknown" }) }) } };
  const member = await startDataMember({ ...shared, engine } as unknown as MemberProcessOptions);
  member.start();
  const startAgent = () =>
    startTermMonitor({
      ...shared,
      site: "paris",
      plan: { voters: [] },
      dataDirectory: "/agent",
      member,
      metadataFile: { current: () => ({ fencedBecause: null }) },
      signal: new AbortController().signal,
    } as unknown as TermMonitorOptions);
  const term = await startAgent();
  term.observe(decisionAt(0));
  async function savedCauses(): Promise<string[]> {
    await setImmediate();
    const { causes } = JSON.parse(machine.file ?? "") as { causes: { words: string }[] };
    return causes.map(({ words }) => words);
  }
  return { machine, member, term, startAgent, savedCauses };
}

test("what happens after a cause has let the lease lapse is no cause", () =>
  atPrimary(async ({ machine, term, startAgent, savedCauses }) => {
    term.reportCause("isolated", "cut off");
    term.observe(decisionAt(SILENCE_MS + 1));
    await term.stop(false);
    machine.bootId = "second";
    await (await startAgent()).stop(true);
    assert.deepEqual(await savedCauses(), ["cut off"]);
  }));

test("a reboot is no cause if the agent had been stopped before", () =>
  atPrimary(async ({ machine, term, startAgent, savedCauses }) => {
    await term.stop(false);
    machine.bootId = "second";
    await (await startAgent()).stop(true);
    assert.deepEqual(await savedCauses(), ["the agent of paris was stopped"]);
  }));

test("a lapsed term gains causes again after a renewal", () =>
  atPrimary(async ({ term, savedCauses }) => {
    term.reportCause("isolated", "cut off");
    term.observe(decisionAt(SILENCE_MS + 1));
    term.observe(decisionAt(2 * SILENCE_MS, [], [{ sentAtMs: 2 * SILENCE_MS }]));
    term.reportCause("fenced", "fenced");
    assert.deepEqual(await savedCauses(), ["fenced"]);
  }));

test("the agent's own restart of the database is not reported as a kill", () =>
  atPrimary(async ({ member, savedCauses }) => {
    await member.restart(1, "it hung");
    assert.deepEqual(await savedCauses(), ["the agent of paris restarted its database: it hung"]);
  }));

test("a hung disk does not hold up the agent's replacement", () =>
  atPrimary(async ({ machine, term }) => {
    machine.isDiskHung = true;
    await term.stop(true);
    assert.doesNotMatch(machine.file ?? "", /released/);
  }));

test("a shutdown that a hung disk has not recorded is not reported as a kill", () =>
  atPrimary(async ({ machine, term, startAgent, savedCauses }) => {
    await savedCauses();
    machine.isDiskHung = true;
    await term.stop(false);
    machine.isDiskHung = false;
    await (await startAgent()).stop(true);
    assert.deepEqual(await savedCauses(), ["the agent of paris ended without recording a shutdown"]);
  }));
