// Creates engine drivers for the commands, with this machine's directories and the plan's timings.
import { fencedEngineAddress } from "../../core/plan/site-address.ts";
import type { LevelClaims } from "../../core/results/partition-table.ts";
import type {
  ReadWriteClient,
  Engine,
  EngineClient,
  MakeEngineClient,
  MemberSpec,
} from "../../engines/contracts/engine.ts";
import { replicaQuorumOf } from "../../core/plan/consistency-level.ts";
import { type EngineKind, type Plan } from "../../core/plan/plan.ts";
import { type EngineDriverOptions, engineFacts } from "../../engines/table.ts";
import { etcdReleases } from "../../platform/runtime/directories.ts";
import { strategyOf } from "../table.ts";

/** `isLocal` marks the caller's own site, whose member is read without going through its fence. */
export type MemberClientFactory = (
  member: Pick<MemberSpec, "name" | "address">,
  isLocal?: boolean,
) => EngineClient;

/** Returns the file with the ledger's password for a site's member, if that needs one. */
export type PasswordFileOf = (site: string) => string | undefined;

export async function createEngine(kind: EngineKind, options: EngineDriverOptions): Promise<Engine> {
  const makeEngine = await engineFacts(kind).engine();
  return makeEngine({ releaseMirror: etcdReleases(), ...options });
}

/**
 * Returns the plan's engine, on a local disk or a replicated volume. Throws DISKS_NEED_ROOT if the volume cannot be
 * mounted.
 */
export async function createPlanEngine(plan: Plan, options: EngineDriverOptions): Promise<Engine> {
  const strategy = strategyOf(plan);
  const makeEngine = await strategy.engineFacts.engine();
  const engine = makeEngine({ releaseMirror: etcdReleases(), ...options, program: plan.workload.program });
  return await strategy.withStorage(engine, options);
}

/** Loads only the driver's client. `plan` supplies the consistency level for engines that have one. */
export async function loadMemberClient(
  kind: EngineKind,
  plan?: Pick<Plan, "strategy" | "sites">,
  passwordFileOf?: PasswordFileOf,
): Promise<MemberClientFactory> {
  return withLocalReads(
    await engineFacts(kind).client(),
    passwordFileOf,
    plan === undefined ? {} : { replicaQuorum: replicaQuorumOf(plan) },
  );
}

const withLocalReads =
  <Client extends ReadWriteClient>(
    makeClient: (...options: Parameters<MakeEngineClient>) => Client,
    passwordFileOf: PasswordFileOf | undefined,
    options: Parameters<MakeEngineClient>[1] = {},
  ) =>
  (member: Pick<MemberSpec, "name" | "address">, isLocal = false): Client =>
    makeClient(member, {
      ...options,
      passwordFile: passwordFileOf?.(member.name),
      ...(isLocal ? { unfencedReadAddress: fencedEngineAddress(member.address) } : {}),
    });

/**
 * Returns the engine's documented behaviour under partitions, with a client for each consistency level. Empty if none
 * is recorded.
 */
export async function loadConsistencyLevels(
  plan: Plan,
  passwordFileOf?: PasswordFileOf,
): Promise<
  readonly (LevelClaims & {
    readonly client: (...clientArguments: Parameters<MemberClientFactory>) => ReadWriteClient;
  })[]
> {
  const levels = (await engineFacts(plan.workload.engine).consistencyLevels?.())?.(plan) ?? [];
  const client = await loadMemberClient(plan.workload.engine, plan, passwordFileOf);
  return levels.map((level) => ({
    ...level,
    client: level.client === undefined ? client : withLocalReads(level.client, passwordFileOf),
  }));
}
