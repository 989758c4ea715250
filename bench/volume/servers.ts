// Runs the application of ../replicated-claims.ts with the same volume and timings, in a lab without Kubernetes.
import { dirname, join } from "node:path";
import { loadPlan } from "../../src/plan/load.ts";
import { asUnprivilegedUser } from "../../src/platform/linux/unprivileged-user.ts";
import { outlastCommand, runCommand } from "../../src/platform/runtime/process.ts";
import { newId } from "../../src/platform/runtime/random.ts";
import type { LabChange } from "../../src/verify/lab/changes.ts";
import type { LabSupervisorClient } from "../../src/verify/lab/supervisor-client.ts";
import { LAB_PLAN_FILE } from "../../src/verify/lab/supervisor/supervisor.ts";
import { newLabName } from "../../src/verify/sessions/lab-drill.ts";
import { LAB_CERTIFICATES, openLab, provisionLab } from "../../src/verify/sessions/open-lab.ts";
import { commandOnLabHost } from "../../src/verify/sessions/running-lab.ts";
import { eventually } from "../../test/support/until.ts";
import { planOf, psqlCommand, startPostgresql } from "../../test/verify/kubernetes/claims/application.ts";

/** PostgreSQL takes this time before its crash recovery. */
export const STARTED_AT_SQL = "SELECT 1000 * extract(epoch FROM pg_postmaster_start_time())";
const WITHIN_MS = 180_000;

export async function injectFault(lab: LabSupervisorClient, change: LabChange, deadlineMs: number) {
  const [id, atMs] = [newId(), Date.now()];
  await lab.call("apply", { id, fault: change.kind, target: "primary", changes: [change], deadlineMs });
  return { atMs, heal: () => lab.call("heal", { id, because: "the failover has finished" }) };
}

export async function startVolumeServers(mode: string, signal: AbortSignal) {
  const { engine } = await provisionLab(await loadPlan("examples/east-west.yaml"), signal);
  const programs = dirname(engine.programs["postgres"] ?? "");
  const plan = planOf(
    mode,
    asUnprivilegedUser(["sh", "-ec", startPostgresql(programs, "{data}", "{address}")]),
  );
  const options = { name: newLabName(plan), seed: 1, detached: false, signal, agentArguments: [] };
  const { lab, topology } = await openLab(plan, await provisionLab(plan, signal), options);
  const run = async (host: string, argv: readonly string[]) =>
    await runCommand(await commandOnLabHost(lab, host, argv));
  async function query(...statements: string[]): Promise<string | null> {
    const { code, stdout } = await run(
      "clients/paris",
      psqlCommand(join(programs, "psql"), topology.plan.balancer.virtualAddress, statements),
    );
    return code === 0 ? stdout.trim() : null;
  }
  async function healthyPrimary(): Promise<string> {
    const { code, stdout, stderr } = await run(
      "london",
      outlastCommand("status", "-f", LAB_PLAN_FILE, "--certificates", LAB_CERTIFICATES, "-o", "json"),
    );
    if (code !== 0) throw new Error(stdout + stderr);
    return JSON.parse(stdout).status.primary;
  }
  const untilHealthy = () => eventually("the servers are healthy", WITHIN_MS, healthyPrimary, 1_000);
  return {
    query,
    untilHealthy,
    /** Returns the time until the application was started at the other site. */
    async losePrimary(): Promise<number> {
      const { atMs, heal } = await injectFault(
        lab,
        { kind: "lose-host", host: await untilHealthy(), wipeDisks: false },
        WITHIN_MS,
      );
      const startedAt = await eventually(
        "the other site serves",
        WITHIN_MS,
        async () => (await query(STARTED_AT_SQL)) ?? false,
        1_000,
      );
      await heal();
      await untilHealthy();
      return Math.round(Number(startedAt) - atMs);
    },
    [Symbol.asyncDispose]: () => lab[Symbol.asyncDispose](),
  };
}
