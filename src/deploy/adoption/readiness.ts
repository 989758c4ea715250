// The agent's readiness checks, run by `outlast adopt` while the server is still up: whatever would keep the agent from starting it again,
// or the site from failing over, is refused before anything is stopped.
import { siteAddress } from "../../core/plan/site-address.ts";
import { hostPort } from "../../core/text/host-port.ts";
import { diskProblems } from "../../failover/agent/readiness/disks.ts";
import { newPeerCheck } from "../../failover/agent/readiness/peers.ts";
import { newBinaryCheck } from "../../failover/agent/readiness/binaries.ts";
import { type Plan, PORTS } from "../../core/plan/plan.ts";
import { asFailing, failing, type Problem } from "../../core/problem.ts";
import type { EngineInstallation } from "../../engines/contracts/engine.ts";
import { etcdEngine } from "../../engines/etcd/engine.ts";
import { nearestExistingDirectory } from "../../engines/postgresql/adoption/adopt.ts";
import { serverDirectories } from "../../engines/postgresql/checks/checks.ts";
import { requireWorkingFence } from "../../failover/fence/check-host.ts";
import { refuseOtherFence } from "../../failover/fence/kernel/claim.ts";
import { findToolFailures, throwToolFailures } from "../../platform/linux/tool-versions.ts";
import { serviceTools } from "../systemd/systemctl.ts";
import { asUnprivilegedUser } from "../../platform/linux/unprivileged-user.ts";
import { provideNetworkTools } from "../../platform/provisioning/network-tools.ts";
import { acceptsConnections } from "../../platform/protocols/tcp/accepts-connections.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import { type SiteResponse, agentStatusOf } from "../../failover/status/site-response.ts";
import { fencedSite } from "../fenced-site.ts";
import { adoptionResultOrThrow } from "./agent-directory.ts";
import { defaultCacheDirectory, etcdProvisioningOptions } from "../../platform/runtime/directories.ts";

export interface AdoptionSite {
  readonly plan: Plan;
  readonly site: string;
  readonly installed: EngineInstallation;
  readonly dataDirectory: string;
  readonly agentData: string;
  /** The responses of the agents that are already running. */
  readonly responses: readonly SiteResponse[];
}

const PEER_TIMEOUT_MS = 3_000;

async function portProblems({ plan, site, responses }: AdoptionSite): Promise<Problem[]> {
  const address = plan.sites.find(({ name }) => name === site)?.address;
  // If this site's own agent holds the ports, the lock on its directory reports that.
  if (address == null || agentStatusOf(responses, site) !== null) return [];
  const ports = [PORTS.agent, PORTS.storeClient, PORTS.storePeer];
  const inUse = await Promise.all(ports.map((port) => acceptsConnections(address, port, PEER_TIMEOUT_MS)));
  return ports
    .filter((_, index) => inUse[index])
    .map((port) =>
      failing(
        "PORT_IN_USE",
        `the agent needs ${hostPort(address, port)}, and another process listens there`,
        "stop that process ('ss -ltnp' names it)",
      ),
    );
}

/** Only the peers whose store is running can be checked. */
async function peerProblems(
  { plan, site, responses }: AdoptionSite,
  signal: AbortSignal,
): Promise<Problem[]> {
  const runningPeers = plan.sites.flatMap(({ name, address }) =>
    name !== site && address !== null && agentStatusOf(responses, name)?.recovery?.store.inContact === true
      ? [{ name, address }]
      : [],
  );
  const problemsByPeer = await Promise.all(
    runningPeers.map((peer) =>
      withTimeout(PEER_TIMEOUT_MS, signal, newPeerCheck(peer, siteAddress(plan, site))),
    ),
  );
  return problemsByPeer.flat().map(asFailing);
}

/** Also installs the store's and the fence's binaries. Throws OutlastError if one is unavailable, if the fence does not work, or if another plan uses this server. */
export async function adoptionProblems(adoptionSite: AdoptionSite, signal: AbortSignal): Promise<Problem[]> {
  const { plan, installed, dataDirectory, agentData } = adoptionSite;
  adoptionResultOrThrow(
    await etcdEngine({ ...etcdProvisioningOptions(), progress: printProgress }).provision(null, signal),
  );
  const tools = await provideNetworkTools({
    cacheDirectory: defaultCacheDirectory(),
    signal,
    progress: printProgress,
  });
  // 'outlast install' follows, and must not find a reason to refuse once the server has stopped.
  throwToolFailures(await findToolFailures(await serviceTools(), { signal }));
  await refuseOtherFence(tools, { owner: plan.name, dataDirectory: agentData }, signal);
  await requireWorkingFence(tools, fencedSite(plan, siteAddress(plan, adoptionSite.site)), signal);
  const programs = Object.values(installed.programs).map((path) => ({
    path,
    testCommand: asUnprivilegedUser([path, "--version"], dataDirectory),
  }));
  const directories = [
    ...(await serverDirectories(dataDirectory)),
    await nearestExistingDirectory(`${agentData}/member`),
  ];
  const problems = [
    ...((await newBinaryCheck(programs, clock)(signal)) ?? []),
    ...(await diskProblems(directories, [])),
    ...(await portProblems(adoptionSite)),
    ...(await peerProblems(adoptionSite, signal)),
  ];
  signal.throwIfAborted();
  return problems;
}
