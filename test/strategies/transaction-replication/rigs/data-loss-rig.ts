// Runs inside the namespaces of test/support/rig/run-rig.ts: three sites with an asynchronous plan, and a client that writes
// continuously. The primary is partitioned from the other sites but not from the client, so it acknowledges writes that
// are not replicated. Then its site fails. Prints one JSON line.
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { AgentHistoryEntry } from "../../../../src/core/api/agent-workflows.ts";
import { PORTS } from "../../../../src/core/plan/plan.ts";
import { systemClock as clock } from "../../../../src/platform/runtime/clock.ts";
import { outlastCommand, runCommand, runCommandOk } from "../../../../src/platform/runtime/process.ts";
import { type RigAgents } from "../../../support/rig/agents.ts";
import { startClientProcess } from "../../../support/rig/client-process.ts";
import { asynchronousAgents, logProgress, runRigDrill } from "../../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName, RIG_SITES } from "../../../support/rig/sites.ts";
import { type AcknowledgedWrite, printWrittenIds, runWriter } from "../../../support/rig/writer.ts";
import { until } from "../../../support/until.ts";

/** `allowedMs` is the plan's RPO. If it is shorter than the lease, an operator must accept the data loss. */
const [role = "main", directory = "", allowedMs = "5000"] = process.argv.slice(2);
const self = fileURLToPath(import.meta.url);
const acknowledged: AcknowledgedWrite[] = [];

/** Silently drops traffic between the site and the other sites, in both directions. The client is unaffected. */
async function cutFromSites(site: RigSiteName): Promise<void> {
  const drop = async (at: RigSiteName, from: readonly RigSiteName[]) => {
    const rules = `table inet drill {
  chain in {
    type filter hook prerouting priority -300
    ip saddr { ${from.map(rigAddressOf).join(", ")} } drop
  }
}
`;
    await runCommandOk(["ip", "netns", "exec", at, "nft", "-f", "-"], { input: rules });
  };
  const others = RIG_SITES.filter((other) => other !== site);
  await Promise.all([drop(site, others), ...others.map((other) => drop(other, [site]))]);
}
const healSites = () =>
  Promise.all(
    RIG_SITES.map((site) =>
      runCommandOk(["ip", "netns", "exec", site, "nft", "delete", "table", "inet", "drill"]),
    ),
  );

async function drill(agents: RigAgents): Promise<unknown> {
  /** Runs a command as a named operator. */
  const ask = (site: RigSiteName, verb: string, ...args: string[]) =>
    agents.runCli(site, verb, "--by", "ada", ...args);
  const { primary } = await agents.untilHealthy(240_000);
  const other = RIG_SITES.find((site) => site !== primary) ?? "london";
  await startClientProcess<AcknowledgedWrite>([process.execPath, self, "write"], (one) => {
    acknowledged.push(one);
  });
  await until("writes are acknowledged", 60_000, () => acknowledged[0] ?? null);
  await clock.sleep(3_000);

  const atMs = clock.nowMs();
  await cutFromSites(primary);
  await until("it has stopped", 5_000, () => {
    const last = acknowledged.findLast(({ site }) => site === primary);
    return last !== undefined && clock.nowMs() - last.atMs > 1_000 ? last : null;
  });
  await agents.lose(primary);

  const refusals: { exit: number | null; told: string; serving: boolean }[] = [];
  const within = Number(allowedMs) >= 2_000;
  if (!within) {
    const seen = await until(
      "the loss is shown",
      10_000,
      async () => (await agents.status(other))?.recovery?.loss ?? null,
    );
    logProgress(`shown: ${seen.words}`);
    await clock.sleep(3_000); // long enough for an automatic failover
    const serving = acknowledged.some(({ site, atMs: then }) => site !== primary && then > atMs);
    const refused = await ask(other, "failover");
    refusals.push({ exit: refused.code, told: refused.stderr, serving });
    const nameless = await ask(other, "failover", "--allow-data-loss");
    refusals.push({ exit: nameless.code, told: nameless.stderr, serving: false });
  }
  const accepted = within
    ? null
    : await ask(other, "failover", "--allow-data-loss", "--reason", "paris is under water");
  if (accepted !== null) logProgress(`${accepted.code} ${accepted.stdout} ${accepted.stderr}`);
  const first = await until(
    "another site acknowledges",
    60_000,
    () => acknowledged.find(({ site, atMs: then }) => site !== primary && then > atMs) ?? null,
  );
  const next = first.site as RigSiteName;
  const record = await until("the failover has ended", 20_000, async () => {
    const last = (await agents.status(other))?.recovery?.workflows?.last ?? null;
    return last?.ended === "done" ? last : null;
  });
  const epoch = (await agents.status(next))?.recovery?.primaryship?.epoch ?? 0;
  const upToNow = [...acknowledged];
  const survivingKeys = await agents.keys(next);
  const lost = upToNow.filter(({ id }) => !survivingKeys.has(id));
  const ofOld = acknowledged.filter(({ site }) => site === primary);
  const oldest = Math.min(...lost.map((each) => each.atMs));
  const latest = Math.max(atMs, ...lost.map((each) => each.atMs));
  const report = {
    primary,
    next,
    epoch,
    first: record.proofs[0]?.what ?? "",
    printed: accepted?.stdout ?? null,
    exit: accepted?.code ?? null,
    refusals,
    acknowledged: acknowledged.length,
    lost: lost.length,
    lostElsewhere: lost.filter(({ site }) => site !== primary).length,
    lostMs: lost.length === 0 ? 0 : latest - oldest,
    overlapMs: Math.max(0, (ofOld.at(-1)?.atMs ?? 0) - first.atMs),
    recoveryMs: first.atMs - atMs,
  };
  logProgress(JSON.stringify(report));

  await healSites();
  await agents.comeBack(primary);
  const { primary: back } = await agents.untilHealthy(120_000);
  const lostIds = new Set(lost.map(({ id }) => id));
  /** Returns the writes acknowledged so far, except those lost in the failover. */
  const survivingIds = () => acknowledged.flatMap(({ id }) => (lostIds.has(id) ? [] : [id]));
  const counts = survivingIds();
  const missing = await Promise.all(RIG_SITES.map((site) => agents.missing(site, counts)));
  const returned = await agents.keys(primary);
  const alike = missing.flat().length === 0 && ![...lostIds].some((id) => returned.has(id));
  const past = await until("the return is written down", 10_000, async () => {
    const result = await runCommand(
      outlastCommand("history", "-f", join(directory, "plan.yaml"), "-o", "json"),
    );
    if (result.code !== 0) throw new Error(result.stderr);
    const { items } = (JSON.parse(result.stdout) as { status: { items: AgentHistoryEntry[] } }).status;
    const failover = items.find(
      ({ kind, reallyLost, steps }) =>
        kind === "failover" && (reallyLost !== null || steps.at(-1)?.step === "rejoin"),
    );
    return failover === undefined ? null : items;
  });
  logProgress((await runCommand(outlastCommand("history", "-f", join(directory, "plan.yaml")))).stdout);

  async function awaitsReview(): Promise<boolean> {
    const status = ["status", "-f", join(directory, "plan.yaml"), "--timeout", "10000"];
    const { code, stdout } = await runCommand(outlastCommand(...status));
    const isAwaited = code === 1 && stdout.includes("DATA_LOSS_UNREVIEWED");
    await until("the agents' metrics agree with status", 20_000, async () => {
      const pages = await Promise.all(
        RIG_SITES.map(async (site) =>
          (await fetch(`http://${rigAddressOf(site)}:${PORTS.agent}/metrics`)).text(),
        ),
      );
      const series = /^outlast_problem\{.*code="DATA_LOSS_UNREVIEWED".*severity="failing".*\} 1$/m;
      return pages.filter((page) => series.test(page)).length === Number(isAwaited);
    });
    return isAwaited;
  }
  const review = {
    wasAwaited: await awaitsReview(),
    printed: (await ask(other, "review", "--reason", "orders entered again")).stdout,
    isAwaited: await awaitsReview(),
  };

  const countsNow = survivingIds();
  const switchover = await ask(primary, "switchover", "--to", primary);
  logProgress(`switchover: ${switchover.code} ${switchover.stdout} ${switchover.stderr}`);
  const { primary: again } = await agents.untilHealthy(60_000);
  const switched = {
    exit: switchover.code,
    primary: again,
    lost: (await agents.missing(again, countsNow)).length,
  };
  return { ...report, back, alike, past, review, switched };
}

const main = () =>
  runRigDrill(directory, asynchronousAgents(self, Number(allowedMs), { trigger: "automatic" }), drill);

const ROLES: Readonly<Record<string, () => Promise<void>>> = {
  main,
  write: () => runWriter("postgresql"),
  list: () => printWrittenIds("postgresql", directory),
};
await ROLES[role]?.();
