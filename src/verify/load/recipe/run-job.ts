// What the client processes of a recipe's drill do. Each opens the measurement target at the recipe's client URL, as an
// application in its region would.
import { readHistory } from "../../../checkers/history/read.ts";
import { definiteError } from "../../../core/outcome.ts";
import type { RecipePlan } from "../../../core/plan/recipe-plan.ts";
import { BANK_KEY, BANK_RULES, OPENING_BALANCE } from "../../../core/results/shards.ts";
import { parseTargetUrl } from "../../../engines/connection-string/target-url.ts";
import type { ClientWrite, MeasurementTarget } from "../../../engines/contracts/engine.ts";
import { clientUrl } from "../../../engines/recipe/render.ts";
import { openTargetFor } from "../../../engines/table.ts";
import { parseApplication } from "../../../plan/application/parse.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { startLog } from "../../../platform/runtime/log.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import { recipeScope, siteOfRegion } from "../../lab/recipe/setup.ts";
import { startMeasurementClients } from "../../sites/external/start-clients.ts";
import { allAccounts } from "../bank/plan.ts";
import { readBackBank } from "../bank/read-back.ts";
import { bankWorkloads } from "../bank/workloads.ts";
import type { ClientProfile } from "../client-profile.ts";
import type { MemberClient } from "../partition-client.ts";
import { startPooledProfile } from "../profiles/pooled.ts";
import { readBackTarget } from "../read-back/target.ts";
import { recordHistory, recordLoad, recordPartitionClient } from "../record.ts";
import { runTag } from "../schedule.ts";
import { writeBenchmark } from "../write-benchmark.ts";
import { copyWithout } from "./copy-without.ts";
import type { PreparedRun, RecipeJob } from "./jobs.ts";
import { targetMemberClient } from "./member-client.ts";
import { waitUntilWritable, PREPARE_WITHIN_MS, prepareRun, retryRequest } from "./prepare-run.ts";

const LEADER_POLL_MS = 500;
const LEADER_WITHIN_MS = 3_000;
const READ_BACK_WITHIN_MS = 60_000;

interface JobContext {
  readonly plan: RecipePlan;
  readonly originNs: bigint;
  readonly run: string;
  /** At the region's client URL. */
  readonly target: MeasurementTarget;
  /** Opens another target, which is disposed of when the job ends. */
  readonly open: (url: string, run: string, isReplica?: boolean) => Promise<MeasurementTarget>;
  /** Creates a second namespace beside the run's. */
  readonly prepareAnother: (suffix: string) => Promise<MeasurementTarget>;
  readonly stop: AbortSignal;
}

async function openClientUrl(
  { recipe, applicationText }: RecipePlan,
  text: string,
  run: string,
  isReplica: boolean,
): Promise<MeasurementTarget> {
  const url = parseTargetUrl(text, `${recipe.file}: client`);
  const open = await openTargetFor(url.scheme);
  if (open === null) throw new RangeError(`the recipe's parser accepted the scheme ${url.scheme}://`);
  const application =
    applicationText === null ? {} : { application: parseApplication(applicationText, recipe.file) };
  // The user's own credentials and settings, such as ~/.pgpass or PGSSLMODE, are not meant for the lab.
  return await open({ url, run, isReplica, env: {}, home: "/nonexistent", ...application });
}

/** Returns the summary that the process prints as its last line, if the job has one. */
export async function runRecipeJob(
  plan: RecipePlan,
  job: RecipeJob,
  stop: AbortSignal,
): Promise<object | null> {
  await using targets = new AsyncDisposableStack();
  const originNs = BigInt(job.originNs);
  const run = runTag(originNs);
  const url = clientUrl(recipeScope(plan, siteOfRegion(plan, job.region)), "url");
  const open = async (targetUrl: string, name: string, isReplica = false) =>
    targets.use(await openClientUrl(plan, targetUrl, name, isReplica));
  const prepareAnother = async (suffix: string) => {
    const another = await open(url, `${run}${suffix}`);
    await prepareRun(another, `${run}${suffix}`, clock, stop);
    return another;
  };
  const context = { plan, originNs, run, target: await open(url, run), open, prepareAnother, stop };
  switch (job.kind) {
    case "prepare":
      return await prepare(context);
    case "open-bank":
      return await openBank(job, context);
    case "watch-leader":
      return await watchLeader(job, context);
    case "benchmark":
      return await benchmark(job, context);
    case "load":
      return await generateLoad(job, context);
    case "read-back":
      return await readBack(job, context);
    case "ask-members":
      return await probeMembers(job, context);
    default:
      return job satisfies never;
  }
}

async function prepare({ plan, target, run, stop }: JobContext): Promise<PreparedRun> {
  if (plan.recipe.leader === "target" && target.leader === undefined)
    throw definiteError(
      "RECIPE_INVALID",
      2,
      `the recipe has "leader: target", but Outlast's client for ${target.displayUrl} cannot find a leader`,
      plan.recipe.file,
      "give leader a probe that passes only at the leader's site",
    );
  const facts = await prepareRun(target, run, clock, stop);
  const { supportsRegisters, driverManaged } = target;
  return {
    load: "prepared",
    facts,
    registers: supportsRegisters,
    ...(driverManaged ? { driverManaged } : {}),
  };
}

async function openBank(job: RecipeJob<"open-bank">, { target: { bank }, stop }: JobContext) {
  if (bank === undefined) return { load: "bank", opened: false };
  const create = (timeoutSignal: AbortSignal) =>
    bank.create(allAccounts(job.bank), OPENING_BALANCE, timeoutSignal);
  await retryRequest(() => withTimeout(PREPARE_WITHIN_MS, stop, create), clock, stop);
  return { load: "bank", opened: true };
}

async function watchLeader(
  { region }: RecipeJob<"watch-leader">,
  { plan, target, stop }: JobContext,
): Promise<null> {
  const log = startLog("load", region);
  let currentLeader: string | null = null;
  while (!stop.aborted) {
    const leaderQuery = await withTimeout(
      LEADER_WITHIN_MS,
      stop,
      async (timeoutSignal) => await target.leader?.(timeoutSignal),
    );
    const host = leaderQuery?.kind === "done" ? leaderQuery.value?.host : undefined;
    const site = plan.sites.find(({ address }) => address === host)?.name ?? null;
    if (stop.aborted) break;
    if (leaderQuery !== undefined && leaderQuery.kind !== "done")
      log.info(`the leader is unknown: ${leaderQuery.failure.what}`);
    if (site !== currentLeader && currentLeader !== null)
      log.emit({ event: "leadership-changed", site: currentLeader, process: null, leads: false });
    if (site !== currentLeader && site !== null)
      log.emit({ event: "leadership-changed", site, process: null, leads: true });
    currentLeader = site;
    await clock.sleep(LEADER_POLL_MS, stop);
  }
  return null;
}

/** Uses a namespace of its own, so that the run's read-back does not find its writes. */
async function benchmark(
  { clients, phaseMs }: RecipeJob<"benchmark">,
  { run, prepareAnother, stop }: JobContext,
) {
  const target = await prepareAnother("b");
  await using pool = startPooledProfile(target, { queryTimeout: true }, clock);
  const send: ClientProfile["send"] = (request, deadlineAtMs) =>
    pool.send(
      request.op === "write" && !target.supportsRegisters ? { op: "append", id: request.value } : request,
      deadlineAtMs,
    );
  return {
    load: "benchmark",
    ...(await writeBenchmark({ send }, { clients, phaseMs, tag: run }, clock, stop)),
  };
}

async function generateLoad(job: RecipeJob<"load">, { plan, target, originNs, run, stop }: JobContext) {
  const { seed, region, ratePerSecond, deadlineMs, rampMs, maxDurationMs } = job;
  await waitUntilWritable(target, clock, stop);
  await using clients = startMeasurementClients(job.profiles, target, clock);
  const appendsOnly = !target.supportsRegisters;
  const settings = { seed, region, regions: plan.regions.length, ratePerSecond, rampMs, appendsOnly };
  const meta = { run, ...(job.bank === null ? {} : BANK_RULES) };
  const { bank } = target;
  const workloads =
    job.bank === null || bank === undefined
      ? new Map()
      : bankWorkloads({ bank, plan: job.bank, region, splitTransfers: job.splitTransfers, clock });
  const load = { settings, profiles: clients.profiles, workloads, deadlineMs, maxDurationMs, meta };
  return await recordLoad({ file: job.history, originNs }, load, stop);
}

async function readBack(job: RecipeJob<"read-back">, context: JobContext) {
  const { originNs, stop } = context;
  const registers = new Set<string>();
  const writes: ClientWrite[] = [];
  for (const file of job.histories)
    for await (const { operations } of readHistory(file))
      for (const { op, key, input, invoked, outcome } of operations)
        if (op === "append")
          writes.push({ id: String(input), invokedNs: invoked, acknowledged: outcome === "ok" });
        else if (key !== undefined && key !== BANK_KEY) registers.add(key);
  let { target } = context;
  if (job.omittedId !== null) {
    target = await context.prepareAnother("c");
    await copyWithout({ from: context.target, to: target, registers, omittedId: job.omittedId }, stop);
  }
  return await recordHistory({ file: job.history, originNs }, { readBack: true }, async (history) => {
    const nowNs = () => Number(clock.nowNs() - originNs);
    const reading = { history, nowNs, withinMs: READ_BACK_WITHIN_MS, clock };
    const { missing } = await readBackTarget({ target, replicas: [], registers, writes, ...reading }, stop);
    const { bank } = context.target;
    const missingOfBank =
      job.bank === null || bank === undefined
        ? []
        : await readBackBank({ bank, shards: job.bank.shards, ...reading }, stop);
    return { load: "read-back", missing: [...missing, ...missingOfBank] };
  });
}

async function probeMembers(
  job: RecipeJob<"ask-members">,
  { plan, originNs, run, open, stop }: JobContext,
): Promise<null> {
  const { site, level, everyMs, deadlineMs } = job;
  const clients = new Map<string, MemberClient>();
  for (const { name } of plan.sites) {
    const scope = recipeScope(plan, name);
    const [memberUrl, localUrl] = [clientUrl(scope, "member"), clientUrl(scope, "local")];
    if (memberUrl === null)
      throw new RangeError("the recipe's parser accepted a partition without client.member");
    const member = await open(memberUrl, run);
    // Only registers are read locally, and a queue may refuse to be opened as a replica.
    const local =
      name === site && member.supportsRegisters ? await open(localUrl ?? memberUrl, run, true) : member;
    clients.set(name, targetMemberClient({ member, local }, deadlineMs, clock));
  }
  const client = ({ name }: { readonly name: string }): MemberClient => {
    const memberClient = clients.get(name);
    if (memberClient === undefined) throw new RangeError(`no site ${name}`);
    return memberClient;
  };
  const options = { plan, site, levels: [{ name: level, client }], everyMs, deadlineMs, staleReads: false };
  await recordPartitionClient({ file: job.history, originNs }, options, stop);
  return null;
}
