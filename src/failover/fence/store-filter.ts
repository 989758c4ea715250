// Admits only the plan's sites to the consensus store's ports, with or without TLS. The rules outlive the agent, as its
// store member does.
import { PORTS } from "../../core/plan/plan.ts";
import { failing, type Problem } from "../../core/problem.ts";
import { orThrow } from "../../core/outcome.ts";
import {
  applyNftScript,
  listNftTable,
  nftAddress,
  nftFamily,
  nftOwnedName,
} from "../../platform/linux/nftables.ts";
import { provideSystemTools } from "../../platform/provisioning/system-tools.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { coalescedSleep } from "../../platform/runtime/coalesced-sleep.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { sourceAddressFor } from "../../platform/runtime/local-addresses.ts";
import { chainBlock } from "./kernel/rules.ts";

export interface StoreFilterOptions {
  readonly workload: string;
  readonly address: string;
  readonly peers: readonly string[];
  readonly cacheDirectory: string;
  readonly clock: Clock;
}

export interface StoreFilter extends AsyncDisposable {
  problems(): readonly Problem[];
}

const STORE_PORTS = `{ ${PORTS.storeClient}, ${PORTS.storePeer} }`;
const CHECK_INTERVAL_MS = 5_000;

export const storeFilterTable = (workload: string): string => nftOwnedName(`store_${workload}`);

export const storeFilterRemovalRules = (workload: string): string =>
  `table inet ${storeFilterTable(workload)}\ndelete table inet ${storeFilterTable(workload)}\n`;

/**
 * Replaces the table in one transaction. A server with several addresses may reach the `misroutedPeers` from one that
 * they do not admit, so those connections get the site's address.
 */
function storeFilterRules(
  { workload, address, peers }: StoreFilterOptions,
  misroutedPeers: readonly string[],
): string {
  const family = nftFamily(address);
  const own = nftAddress(address);
  const setOf = (addresses: readonly string[]) =>
    `{ ${addresses.map((each) => nftAddress(each, family)).join(", ")} }`;
  return [
    storeFilterRemovalRules(workload),
    `table inet ${storeFilterTable(workload)} {\n`,
    chainBlock("arriving", [
      "type filter hook input priority filter; policy accept;",
      `${family} daddr ${own} tcp dport ${STORE_PORTS} iifname != "lo" ${family} saddr != ${setOf([address, ...peers])} reject with tcp reset`,
    ]),
    misroutedPeers.length === 0
      ? ""
      : chainBlock("leaving", [
          "type nat hook postrouting priority srcnat - 1; policy accept;",
          `${family} daddr ${setOf(misroutedPeers)} tcp dport ${STORE_PORTS} snat ${family} to ${own}`,
        ]),
    "}\n",
  ].join("");
}

/**
 * Returns after the first attempt, and installs the rules again if they are deleted or changed. A failure is only a
 * problem in the status, because a site without its store member would be worse.
 */
export async function startStoreFilter(options: StoreFilterOptions): Promise<StoreFilter> {
  const { workload, address, peers, cacheDirectory, clock } = options;
  const stop = new AbortController();
  let tools: { readonly nft: string } | null = null;
  let installed: { readonly rules: string; readonly listing: string | null } | null = null;
  let problems: readonly Problem[] = [];

  async function install(): Promise<void> {
    tools ??= {
      nft: orThrow(await provideSystemTools(["nft"], cacheDirectory, stop.signal)).paths["nft"] ?? "nft",
    };
    const { nft } = tools;
    const list = () =>
      listNftTable({ nft }, storeFilterTable(workload), stop.signal, { family: "inet", elements: false });
    const sources = await Promise.all(peers.map((peer) => sourceAddressFor(peer, PORTS.storePeer)));
    const misroutedPeers = peers.filter((_, index) => (sources[index] ?? address) !== address);
    const rules = storeFilterRules(options, misroutedPeers);
    if (installed?.rules === rules && installed.listing === (await list())) return;
    await applyNftScript({ nft }, rules, stop.signal);
    installed = { rules, listing: await list() };
  }

  async function check(): Promise<void> {
    problems = await install().then(
      () => [],
      (cause: unknown) => [
        failing(
          "STORE_NOT_FILTERED",
          `any machine can connect to the consensus store, because its nftables rules cannot be installed: ${errorMessage(cause)}`,
          "install nftables, and run the agent with CAP_NET_ADMIN, as 'outlast install' does",
        ),
      ],
    );
  }

  async function keepInstalled(): Promise<void> {
    for (;;) {
      await coalescedSleep(clock, CHECK_INTERVAL_MS, stop.signal);
      if (stop.signal.aborted) return;
      await check();
    }
  }

  // No other machine can reach a loopback address.
  const isReachable = !address.startsWith("127.") && address !== "::1";
  if (isReachable) await check();
  const loop = isReachable ? keepInstalled() : null;
  return {
    problems: () => problems,
    [Symbol.asyncDispose]: async () => {
      stop.abort();
      await loop;
    },
  };
}
