// What the client processes of a drill do: generate load, read it back, probe members and watch accounts. Each records
// its own history.
import { existsSync } from "node:fs";
import { readHistory } from "../../checkers/history/read.ts";
import { encodeLedgerValue, registerKey } from "../../core/api/ledger-keys.ts";
import { DRILL_ACCOUNT_COUNT } from "../../core/drill-accounts.ts";
import type { Plan } from "../../core/plan/plan.ts";
import type { ReadWriteClient } from "../../engines/contracts/engine.ts";
import { engineFacts } from "../../engines/table.ts";
import type { CertificatesOption } from "../../platform/certificates/load-identity.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { startLog } from "../../platform/runtime/log.ts";
import { newSeed } from "../../platform/runtime/random.ts";
import { loadConsistencyLevels, loadMemberClient } from "../../strategies/wiring/engine-drivers.ts";
import type { ClientProfile } from "./client-profile.ts";
import type { MemberClient, PartitionClientOptions } from "./partition-client.ts";
import { assertProfilesSupported, CLIENT_PROFILES, type ClientProfileName } from "./profiles.ts";
import { appendedValuesIn, readBackByCommand } from "./read-back/command.ts";
import { readBackLedger } from "./read-back/ledger.ts";
import { type HistoryDestination, recordHistory, recordLoad, recordPartitionClient } from "./record.ts";
import { watchReplicationBacklog } from "./replication-backlog.ts";
import { runTag } from "./schedule.ts";
import { openAccounts, watchAccounts } from "./watch-accounts.ts";
import { writeBenchmark } from "./write-benchmark.ts";
import { labPasswordFiles } from "../lab/ledger-password.ts";
import { strategyOf } from "../../strategies/table.ts";

export interface ClientProcessOptions extends CertificatesOption {
  readonly file: string;
  readonly region: string;
  readonly profiles: ClientProfileName[];
  readonly rate: number;
  readonly deadline: number;
  readonly seed?: number;
  readonly history: string;
  readonly originNs?: bigint;
  readonly maxDuration?: number;
  readonly ramp?: number;
  readonly healMarker?: string;
  readonly resolver?: string;
  readonly service?: string;
}

export interface ReadBackProcessOptions extends ClientProcessOptions {
  readonly keysOf: string[];
  readonly replicas?: string;
  readonly within: number;
}

export interface MemberProbeOptions extends ClientProcessOptions {
  readonly site: string;
  readonly every: number;
  readonly unsafeStaleReads?: boolean;
}

export interface BenchmarkProcessOptions extends ClientProcessOptions {
  readonly clients: number;
  readonly phase: number;
}

const READ_BACK_REQUEST_MS = 5_000;

const destinationOf = ({ history, originNs = clock.nowNs() }: ClientProcessOptions): HistoryDestination => ({
  file: history,
  originNs,
});

export async function generateLoad(plan: Plan, options: ClientProcessOptions, stop: AbortSignal) {
  const { region, service, healMarker } = options;
  assertProfilesSupported(plan, options.profiles);
  const destination = destinationOf(options);
  const { program } = plan.workload;
  const engineClient = await loadMemberClient(plan.workload.engine, plan, labPasswordFiles(plan));
  await using stack = new AsyncDisposableStack();
  const profiles = new Map<string, ClientProfile>();
  const resolver = options.resolver ?? null;
  for (const name of options.profiles)
    profiles.set(name, stack.use(CLIENT_PROFILES[name]({ plan, resolver, service, engineClient, clock })));
  const settings = {
    seed: options.seed ?? newSeed(),
    region,
    regions: plan.regions.length,
    ratePerSecond: options.rate,
    rampMs: options.ramp ?? 0,
    ...strategyOf(plan).drillRules.loadSettings,
    ...(program === undefined
      ? {}
      : program.clients === undefined
        ? { probesOnly: true }
        : { appendsOnly: true }),
  };
  const maxDurationMs = options.maxDuration === undefined ? null : options.maxDuration * 1000;
  const mayPurchase = () => healMarker === undefined || !existsSync(healMarker);
  return await recordLoad(
    destination,
    { settings, profiles, mayPurchase, deadlineMs: options.deadline, maxDurationMs },
    stop,
  );
}

export async function runWriteBenchmark(plan: Plan, options: BenchmarkProcessOptions, stop: AbortSignal) {
  const engineClient = await loadMemberClient(plan.workload.engine, plan, labPasswordFiles(plan));
  await using client = CLIENT_PROFILES.kernel({ plan, resolver: null, engineClient, clock });
  const settings = {
    clients: options.clients,
    phaseMs: options.phase,
    tag: runTag(options.originNs ?? clock.nowNs()),
  };
  return { load: "benchmark", ...(await writeBenchmark(client, settings, clock, stop)) };
}

async function readProgramBack(plan: Plan, options: ReadBackProcessOptions, stop: AbortSignal) {
  const { file, originNs } = destinationOf(options);
  const ids = await appendedValuesIn(options.keysOf);
  return await recordHistory({ file, originNs }, { readBack: true }, (history) =>
    readBackByCommand(
      { plan, service: options.service, originNs, ids, history, withinMs: options.within * 1000, clock },
      stop,
    ),
  );
}

export async function readBackAll(plan: Plan, options: ReadBackProcessOptions, stop: AbortSignal) {
  if (plan.workload.program !== undefined) return await readProgramBack(plan, options, stop);
  const { drillRules } = strategyOf(plan);
  const registers = new Set<string>();
  let originNs = options.originNs;
  for (const source of options.keysOf)
    for await (const { header, operations } of readHistory(source)) {
      const origin = header.meta?.["monotonicOriginNs"];
      originNs ??= typeof origin === "string" ? BigInt(origin) : clock.nowNs();
      for (const { op, key } of operations)
        if (op !== "append" && key !== undefined && key !== "journal" && drillRules.hasSingleValue(key))
          registers.add(key);
    }
  const readBack = {
    plan,
    originNs: originNs ?? clock.nowNs(),
    registers,
    ...(options.replicas === undefined ? {} : { replicas: options.replicas.split(",") }),
    requestMs: READ_BACK_REQUEST_MS,
    withinMs: options.within * 1000,
    clock,
  };
  return await recordHistory(
    { file: options.history, originNs: readBack.originNs },
    { readBack: true },
    (history) => readBackLedger({ ...readBack, history }, stop),
  );
}

const ledgerMemberClient = (client: ReadWriteClient): Required<MemberClient> => ({
  write: (key, value, signal) => client.write(registerKey(key), encodeLedgerValue(value), signal),
  read: (key, mode, signal) => client.read(registerKey(key), mode, signal),
  [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
});

const withReplicaReads = (client: Required<MemberClient>, replica: Required<MemberClient>): MemberClient => ({
  ...client,
  read: (key, mode, signal) => (mode === "replica" ? replica : client).read(key, mode, signal),
  async [Symbol.asyncDispose]() {
    await Promise.all([client[Symbol.asyncDispose](), replica[Symbol.asyncDispose]()]);
  },
});

export async function probeMembers(
  plan: Plan,
  options: MemberProbeOptions,
  stop: AbortSignal,
): Promise<void> {
  const { site, every: everyMs, deadline: deadlineMs, unsafeStaleReads: staleReads = false } = options;
  const destination = destinationOf(options);
  const usesReadOnlyPorts = plan.strategy.readOnlyWithoutQuorumMs !== undefined;
  const makeClient = await engineFacts(plan.workload.engine).client();
  const levels = (await loadConsistencyLevels(plan, labPasswordFiles(plan))).map(
    ({ name, client }): PartitionClientOptions["levels"][number] => ({
      name,
      client(member) {
        const own = ledgerMemberClient(client(member, member.name === site));
        return usesReadOnlyPorts
          ? withReplicaReads(
              own,
              ledgerMemberClient(
                makeClient(member, {
                  usesReadOnlyPort: true,
                  passwordFile: labPasswordFiles(plan)(member.name),
                }),
              ),
            )
          : own;
      },
    }),
  );
  await recordPartitionClient(
    destination,
    { plan, site, levels, everyMs, deadlineMs, staleReads, usesReadOnlyPorts },
    stop,
  );
}

function recordAccounts<Result>(
  plan: Plan,
  options: ClientProcessOptions,
  record: (context: Parameters<typeof openAccounts>[0]) => Promise<Result>,
): Promise<Result> {
  const { file, originNs } = destinationOf(options);
  const accounts = DRILL_ACCOUNT_COUNT;
  return recordHistory({ file, originNs }, { accounts }, (history) =>
    record({ plan, originNs, tag: runTag(originNs), accounts, history, clock }),
  );
}

export const createDrillAccounts = (plan: Plan, options: ClientProcessOptions, stop: AbortSignal) =>
  recordAccounts(plan, options, (context) => openAccounts(context, stop));

export const watchDrillAccounts = (
  plan: Plan,
  options: ClientProcessOptions & { readonly settle: number },
  stop: AbortSignal,
) =>
  recordAccounts(plan, options, async (context) => {
    const settled = new AbortController();
    const backlogWatch = watchReplicationBacklog(
      context,
      startLog("load", `clients/${options.region}`),
      settled.signal,
    );
    const summary = await watchAccounts({ ...context, settleMs: options.settle * 1000 }, stop).finally(() =>
      settled.abort(),
    );
    await backlogWatch;
    return summary;
  });
