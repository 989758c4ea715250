// Acquires a site's resources before the agent makes any decision, in the safe order: the directory lock, the closed
// fence, the store member, and then the engine.
import { join } from "node:path";
import { fencedEngineAddress } from "../../../core/plan/site-address.ts";
import { fenceHoldMs } from "../../../core/failover/lease-timings.ts";
import type { MemberSpec } from "../../../engines/contracts/engine.ts";
import type { Fence, FenceTimings } from "../../fence/contract.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import type { PrimaryCauseKind } from "../../state-machine/history/primary-term.ts";
import { type DataMember, startDataMember } from "../member/data-member.ts";
import {
  type AgentMetadataFile,
  isNewlyAdopted,
  openAgentMetadata,
  type AgentMetadata,
} from "../member/metadata.ts";
import type { ProblemBoard } from "../readiness/problem-board.ts";
import { startStoreAccess, type StoreAccess } from "../store/access.ts";
import type { StoreReplacement } from "../store-rebuild/replacement.ts";
import type { Grantor } from "../lease/grantor.ts";
import type { DecisionLoop } from "./decision-loop.ts";
import {
  sitePortsOf,
  dataDirectoryLocked,
  type FailoverAgentOptions,
  type FailoverPlan,
  dataMemberSpec,
} from "./options.ts";
import { currentHost } from "../../host.ts";
import { orThrow } from "../../../core/outcome.ts";
import { type FenceLoan, type Inheritance, lendFence, type ProcessResources } from "../plan/succession.ts";

/** This site's swap authors, each with its own cell. */
const authorsOf = (site: string) => ({
  renewals: `${site}/renewals`,
  swaps: `${site}/swaps`,
  quorum: `${site}/quorum`,
  workflows: `${site}/flows`,
  history: `${site}/past`,
  reviews: `${site}/reviews`,
  password: `${site}/password`,
});

export interface SiteResources {
  readonly metadataFile: AgentMetadataFile;
  readonly spec: MemberSpec;
  readonly fence: Fence;
  readonly storeMember: StoreAccess["storeMember"];
  readonly storeClient: StoreAccess["storeClient"];
  readonly peerStores: StoreAccess["peerStores"];
  readonly storeFilter: StoreAccess["storeFilter"];
  readonly authors: ReturnType<typeof authorsOf>;
  readonly member: DataMember;
}

/** The context shared by all parts of the agent. */
export interface AgentContext extends SiteResources {
  readonly site: string;
  readonly plan: FailoverPlan;
  readonly decisions: DecisionLoop;
  readonly grantor: Grantor;
  readonly problems: ProblemBoard;
  /**
   * States why this primary stops renewing its lease, or releases it. `words` is a clause that names the site. A later renewal
   * clears the cause, and after a release it is ignored.
   */
  readonly reportCause: (kind: PrimaryCauseKind, words: string) => void;
  readonly clock: Clock;
  readonly log: Log;
  /** Aborts when the agent stops. */
  readonly signal: AbortSignal;
}

const peerAddresses = ({ members, self }: FailoverPlan): string[] =>
  members.filter(({ name }) => name !== self.name).map(({ address }) => address);
const fenceTimingsOf = ({ timings }: FailoverPlan): FenceTimings => ({
  ...timings,
  holdMs: fenceHoldMs(timings),
});

/** Throws OutlastError (DATA_FOLDER_LOCKED, or the fence's errors). */
export async function acquireProcessResources(
  options: FailoverAgentOptions,
  plan: FailoverPlan,
): Promise<ProcessResources> {
  const { dataDirectory } = options;
  await using stack = new AsyncDisposableStack();
  await currentHost().makeDirectory(dataDirectory);
  const lock = await currentHost().tryFileLock(join(dataDirectory, "lock"));
  if (lock === null) throw dataDirectoryLocked(dataDirectory);
  stack.defer(() => lock.close());
  const metadataFile = await openAgentMetadata(join(dataDirectory, "recovery.json"));
  const spec = dataMemberSpec(options, plan, lock.fd);

  // The fence must be installed and closed before anything listens behind it.
  const fence = stack.use(
    await options.startFence({
      workload: options.plan.name,
      address: spec.address,
      engineAddress: fencedEngineAddress(spec.address),
      peers: peerAddresses(plan),
      ...sitePortsOf(options),
      timings: fenceTimingsOf(plan),
      engineUser: (await currentHost().foreignOwner(engineOwnedDirectory(spec.memberDirectory)))?.uid ?? null,
    }),
  );
  return { lockFd: lock.fd, metadataFile, fence, owner: stack.move() };
}

/** Registers every resource on `stack`. */
export async function acquireSiteResources(
  options: FailoverAgentOptions,
  plan: FailoverPlan,
  { lockFd, metadataFile, fence: ownFence }: ProcessResources,
  inheritance: Inheritance | undefined,
  stack: AsyncDisposableStack,
): Promise<SiteResources & { readonly fenceLoan: FenceLoan }> {
  const { site } = options;
  const spec = dataMemberSpec(options, plan, lockFd);
  if (inheritance !== undefined) orThrow(await ownFence.setPeers(peerAddresses(plan)));
  const fenceLoan = lendFence(ownFence, fenceTimingsOf(plan), inheritance?.dataSite?.retired ?? null);
  const authors = authorsOf(site);
  const { storeMember, storeClient, peerStores, storeFilter } = stack.use(
    await startStoreAccess({
      ...options,
      inherited: inheritance?.storeProcess,
      self: plan.self,
      voters: plan.voters,
      plan: options.plan,
      authors: Object.values(authors),
      retryMs: plan.timings.retryMs,
      soleVoter: plan.isSingleVoter ? (plan.candidates[0] ?? site) : null,
      twoSiteMetadata: plan.isSingleVoter ? metadataFile : null,
      forgetStore: (replacement) =>
        metadataFile.update((metadata) => metadataInNewStore(metadata, replacement)),
    }),
  );
  // The survivor of a forced recovery goes on without standbys, whatever the plan says.
  const memberSpec = peerStores.ownRecovery === null ? spec : { ...spec, continuesWithoutStandby: true };
  const member = stack.use(
    await startDataMember({
      ...options,
      spec: memberSpec,
      inherited: inheritance?.dataSite?.databaseProcess,
    }),
  );
  return {
    metadataFile,
    spec: memberSpec,
    fence: fenceLoan.fence,
    fenceLoan,
    storeMember,
    storeClient,
    peerStores,
    storeFilter,
    authors,
    member,
  };
}

function metadataInNewStore(
  metadata: AgentMetadata,
  { kind, recovery }: StoreReplacement,
): Partial<AgentMetadata> {
  if (recovery === undefined) return { store: null, otherSiteLost: kind === "found" };
  // The operator has chosen this site, and could not have unfenced it without a store.
  if (kind === "found") return { store: null, fencedBecause: null };
  // The old primary may have returned too, and must not send more of its log while this site is compared with the new one.
  const following = isNewlyAdopted(metadata) ? metadata.following : null;
  return { store: null, mayHaveDivergentData: true, following };
}
