// `outlast balancer`: runs a site's DNS server (--site) or a client region's gateway (--region);
// docs/how-to/route-clients.md.
import { join } from "node:path";
import { Command } from "commander";
import { usageError } from "../../../core/outcome.ts";
import { startDnsServerInPod } from "../../../deploy/kubernetes/balancer-only/dns-server.ts";
import { startPodBalancer } from "../../../deploy/kubernetes/relay/pod-balancer.ts";
import { newProblemBoard } from "../../../failover/agent/readiness/problem-board.ts";
import { startProbingGateway } from "../../../failover/client-path/probing-gateway.ts";
import { startVirtualIp } from "../../../network/balancer/virtual-ip/virtual-ip.ts";
import { startDnsBalancer } from "../../../network/balancer/dns-balancer.ts";
import { hasWorkload, type RoutingPlan, siteOf } from "../../../core/plan/plan.ts";
import { type NetworkTools, TOOLS_ON_PATH } from "../../../platform/linux/network-tools.ts";
import { checkRoutingPlan } from "../../../plan/load.ts";
import { pinPlan } from "../../../plan/hosts/pinned-plan.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { logStarted, runUntilAborted, startLog } from "../../../platform/runtime/log.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { serviceManager } from "../../../platform/runtime/service-manager.ts";
import {
  type CertificatesOption,
  loadTlsIdentity,
  reloadTlsIdentity,
} from "../../../platform/certificates/load-identity.ts";
import { certificatesOption, hiddenOption } from "../../options/shared.ts";

interface Options extends CertificatesOption {
  readonly file: string;
  readonly site?: string;
  readonly region?: string;
  readonly state?: string;
  readonly kernelPath: boolean;
  readonly tools?: string;
  readonly podAddresses?: string;
  readonly gatewayPod?: string;
}

const toolsIn = (directory: string | undefined): NetworkTools =>
  directory === undefined
    ? TOOLS_ON_PATH
    : { nft: join(directory, "nft"), conntrack: join(directory, "conntrack"), ip: join(directory, "ip") };

type BalancerTarget = { readonly kind: "site" | "region"; readonly name: string };

function selectBalancer(plan: RoutingPlan, { site, region }: Options): BalancerTarget {
  const usage = (message: string, hint: string) => usageError(message, "outlast balancer", hint);
  if ((site === undefined) === (region === undefined))
    throw usage(
      "exactly one of --site and --region is required",
      "use --site for a site's DNS server, or --region for a client region's gateway",
    );
  const kind = site === undefined ? "region" : "site";
  const name = site ?? region ?? "";
  const names = (kind === "site" ? plan.sites : plan.regions).map((entry) => entry.name);
  if (!names.includes(name))
    throw usage(`no ${kind} ${name} in plan ${plan.name}`, `use one of: ${names.join(", ")}`);
  return { kind, name };
}

async function runBalancer(options: Options): Promise<void> {
  const signal = interruptSignal();
  const manager = serviceManager();
  const declaredPlan = await checkRoutingPlan(options.file);
  const target = selectBalancer(declaredPlan, options);
  const { podAddresses } = options;
  const gatewayPod = options.gatewayPod === undefined ? null : Number(options.gatewayPod);
  const region = gatewayPod === null ? options.region : siteOf(declaredPlan, target.name).region;
  const log = startLog("balancer", region === undefined ? target.name : `gateway/${region}`);
  const stateDirectory = options.state ?? null;
  const pinned = await pinPlan(declaredPlan, options.file, stateDirectory, { clock: systemClock, log });
  const { plan } = pinned;
  const server = target.kind === "site" ? { site: target.name } : { region: target.name };
  // A gateway pod is only a TLS client, so its certificate need not name an address of the plan.
  const holder = gatewayPod === null ? server : null;
  const tlsOptions = { ...options, stageDirectory: options.state };
  await loadTlsIdentity(plan, tlsOptions, holder, systemClock);
  await using _identity = reloadTlsIdentity(plan, tlsOptions, holder, { clock: systemClock, log });
  const common = { plan, stateDirectory, log, clock: systemClock };
  const tools = toolsIn(options.tools);
  await using _running =
    podAddresses !== undefined
      ? hasWorkload(plan)
        ? await startPodBalancer({ ...common, site: target.name, gatewayPod, podAddresses, tools })
        : await startDnsServerInPod({ ...common, site: target.name })
      : target.kind === "site"
        ? await startDnsBalancer({
            ...common,
            site: target.name,
            expectsOffers: "KUBERNETES_SERVICE_HOST" in process.env,
          })
        : await startProbingGateway({
            ...common,
            region: target.name,
            startPlane:
              options.kernelPath && hasWorkload(plan)
                ? (generation) => startVirtualIp({ ...common, region: target.name, generation, tools })
                : null,
          });
  const problems = newProblemBoard(log);
  await using _hostNames = await pinned.watch((hostProblems) => problems.report("host names", hostProblems));
  logStarted(log);
  await manager.ready();
  await runUntilAborted(log, signal);
}

export function build(): Command {
  return new Command("balancer")
    .description("Run a site's DNS server or a client region's gateway")
    .requiredOption("-f, --file <plan>", "plan file with site addresses")
    .option("--site <site>", "run the DNS server of this site")
    .option("--region <region>", "run the gateway of this client region")
    .option("--state <directory>", "directory that keeps the last valid route across restarts")
    .addOption(certificatesOption())
    .addOption(
      hiddenOption("--tools <directory>", "directory with nft, conntrack and ip (default: search PATH)"),
    )
    .addOption(
      hiddenOption(
        "--no-kernel-path",
        "for a gateway: probe the sites and publish their health, without a virtual IP",
      ),
    )
    .addOption(hiddenOption("--pod-addresses <list>", "in a pod: also serve the cluster").conflicts("region"))
    .addOption(
      hiddenOption("--gateway-pod <index>", "in a pod: run this gateway of the site").conflicts("region"),
    )
    .action(runBalancer);
}
