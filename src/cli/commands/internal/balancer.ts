// `outlast balancer`: runs a site's DNS server (--site) or a client region's gateway (--region);
// docs/how-to/route-clients.md.
import { join } from "node:path";
import { Command } from "commander";
import { usageError } from "../../../core/outcome.ts";
import { startDnsServerInPod } from "../../../deploy/kubernetes/balancer-only/dns-server.ts";
import { startPodBalancer } from "../../../deploy/kubernetes/relay/pod-balancer.ts";
import { newProblemBoard } from "../../../failover/agent/readiness/problem-board.ts";
import { startProbingGateway } from "../../../failover/client-path/probing-gateway.ts";
import { startVirtualIp, type VirtualIp } from "../../../network/balancer/virtual-ip/virtual-ip.ts";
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
import { removedError } from "../../../failover/agent/plan/contract.ts";
import { followAgents } from "../../../plan/applied/follow-agents.ts";
import { openServicePlan } from "../../../plan/applied/plan-file.ts";
import { supportsApply } from "../../../strategies/supports-apply.ts";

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
  const runtime = { clock: systemClock, log };
  const followsAgents = supportsApply(declaredPlan) && podAddresses === undefined;
  const planFile =
    followsAgents && stateDirectory !== null
      ? await openServicePlan(options.file, stateDirectory, runtime)
      : null;
  const pinned = planFile?.current() ?? (await pinPlan(declaredPlan, options.file, stateDirectory, runtime));
  const server = target.kind === "site" ? { site: target.name } : { region: target.name };
  // A gateway pod is only a TLS client, so its certificate need not name an address of the plan.
  const holder = gatewayPod === null ? server : null;
  const tlsOptions = { ...options, stageDirectory: options.state };
  await loadTlsIdentity(pinned.plan, tlsOptions, holder, systemClock);
  await using _identity = reloadTlsIdentity(pinned.plan, tlsOptions, holder, { clock: systemClock, log });
  const tools = toolsIn(options.tools);
  const problems = newProblemBoard(log);
  // The virtual IP outlasts the gateway of one plan, and with it the clients' connections.
  await using lasting = new AsyncDisposableStack();
  let virtualIp: VirtualIp | undefined;

  async function start(plan: RoutingPlan): Promise<AsyncDisposable> {
    const common = { plan, stateDirectory, ...runtime };
    if (podAddresses !== undefined)
      return hasWorkload(plan)
        ? await startPodBalancer({ ...common, plan, site: target.name, gatewayPod, podAddresses, tools })
        : await startDnsServerInPod({ ...common, site: target.name });
    if (target.kind === "site")
      return await startDnsBalancer({
        ...common,
        site: target.name,
        expectsOffers: "KUBERNETES_SERVICE_HOST" in process.env,
      });
    const startPlane = async (generation: number) => {
      virtualIp ??= lasting.use(await startVirtualIp({ ...common, region: target.name, generation, tools }));
      virtualIp.setPlan(plan);
      return { ...virtualIp, [Symbol.asyncDispose]: async () => {} };
    };
    return await startProbingGateway({
      ...common,
      region: target.name,
      startPlane: options.kernelPath && hasWorkload(plan) ? startPlane : null,
    });
  }

  const addressIn = ({ sites, regions }: RoutingPlan) =>
    target.kind === "site"
      ? sites.find(({ name }) => name === target.name)?.address
      : regions.find(({ name }) => name === target.name)?.gateway;
  for (let isFirst = true; ; isFirst = false) {
    const { plan, watch } = planFile?.current() ?? pinned;
    await using _running = await start(plan);
    await using _hostNames = await watch((hostProblems) => problems.report("host names", hostProblems));
    if (isFirst) {
      logStarted(log);
      await manager.ready();
    }
    const ended = planFile && (await followAgents({ planFile, addressIn, problems, ...runtime, signal }));
    if (ended === "removed")
      throw removedError(`this ${target.kind === "site" ? "site" : "gateway"}`, plan.name);
    if (ended !== "changed") return await runUntilAborted(log, signal);
    log.info(`revision ${planFile?.current().revision} of the plan takes effect`);
  }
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
