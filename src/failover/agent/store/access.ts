// Starts the local store member and the clients for all members. If an operator has declared sites lost, the store is
// replaced first (../store-rebuild/replacement.ts).
import type { Plan } from "../../../core/plan/plan.ts";
import type { StoreFilter } from "../../fence/store-filter.ts";
import { type PeerStores, trackPeerStores } from "../store-rebuild/peer-stores.ts";
import { forcedRecoveryKey } from "../store-rebuild/generations.ts";
import type { AgentMetadataFile } from "../member/metadata.ts";
import type { FailoverAgentOptions, FailoverPlan } from "../loop/options.ts";
import { startStoreClient, type StoreClient } from "./client.ts";
import {
  startStoreMember,
  type StoreMember,
  type StoreMemberOptions,
  storeDirectory,
} from "./local-member.ts";
import {
  abandonStore,
  readForcedRecovery,
  seedStore,
  type StoreReplacement,
} from "../store-rebuild/replacement.ts";
import { planDelay } from "../../../core/failover/link-timings.ts";
import { barredKey } from "../operations/store.ts";

export interface StoreAccessOptions
  extends Pick<FailoverPlan, "self" | "voters">,
    Pick<
      FailoverAgentOptions,
      | "site"
      | "dataDirectory"
      | "storeEngine"
      | "storeInstalled"
      | "openStore"
      | "startStoreFilter"
      | "clock"
      | "log"
    > {
  readonly plan: Plan;
  readonly authors: readonly string[];
  readonly retryMs: number;
  readonly inherited?: StoreMemberOptions["inherited"];
  /** With two sites, the one that bootstraps the first store and has its only vote. Otherwise null. */
  readonly soleVoter: string | null;
  /** null with more than two sites. */
  readonly twoSiteMetadata: AgentMetadataFile | null;
  readonly forgetStore: (replacement: StoreReplacement) => Promise<void>;
}

export interface StoreAccess extends AsyncDisposable {
  readonly storeMember: StoreMember;
  readonly storeClient: StoreClient;
  readonly peerStores: PeerStores;
  readonly storeFilter: StoreFilter;
}

/** Throws OutlastError (PORT_IN_USE, STORE_NOT_FOUNDED). */
export async function startStoreAccess(options: StoreAccessOptions): Promise<StoreAccess> {
  const { site, self, voters, soleVoter, authors, retryMs, clock } = options;
  const directory = storeDirectory(options.dataDirectory);
  const peers = voters.filter(({ name }) => name !== site);
  await using stack = new AsyncDisposableStack();
  const storeFilter = stack.use(
    await options.startStoreFilter(
      self.address,
      peers.map(({ address }) => address),
    ),
  );
  const seedEntries = await abandonStore(directory, options.forgetStore, clock);
  const peerStores = trackPeerStores(await readForcedRecovery(directory), peers, options.twoSiteMetadata);
  const bootstrapSite = seedEntries === null ? soleVoter : site;
  const storeMember = stack.use(
    await startStoreMember({
      ...options,
      engine: options.storeEngine,
      installed: options.storeInstalled,
      // With two sites, a switchover removes this member, which must then rejoin through the other site.
      members: seedEntries === null || soleVoter !== null ? voters : [self],
      startsAlone: seedEntries !== null,
      ...(bootstrapSite === null ? {} : { bootstrapSite }),
      ...(bootstrapSite === null ? { confirmedPeers: peerStores.confirmedPeers } : {}),
    }),
  );
  const storeClient = stack.use(
    startStoreClient({
      memberClients: [self, ...peers].map(({ address }) => options.openStore(address)),
      authors,
      retryMs,
      ...planDelay(options.plan),
      // An etcd member serves any client, whichever store that belongs to. This site therefore asks no member that may belong
      // to an older store, and its swaps fail in one that a later forced recovery has created.
      mayUse: (memberIndex) => memberIndex === 0 || peerStores.mayUse(peers[memberIndex - 1]?.name ?? ""),
      ...(soleVoter === null
        ? { forbiddenKeys: [forcedRecoveryKey(peerStores.own().generation + 1), barredKey(self)] }
        : { isSingleVoter: true }),
      clock,
    }),
  );
  if (seedEntries !== null) {
    await using store = options.openStore(self.address);
    await seedStore(directory, store, seedEntries, clock);
  }
  const ownedStack = stack.move();
  return {
    storeMember,
    storeClient,
    peerStores,
    storeFilter,
    [Symbol.asyncDispose]: () => ownedStack.disposeAsync(),
  };
}
