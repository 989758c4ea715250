// `outlast clusterset`: the processes that deploy/cluster-set.yaml runs; docs/how-to/cluster-set.md.
import { isIPv4 } from "node:net";
import { Command, InvalidArgumentError, Option } from "commander";
import type { ApiServerAccess } from "../../../deploy/kubernetes/api-access.ts";
import {
  runDnsProcess,
  runGatewayProcess,
  runNodeProcess,
  runProbeProcess,
} from "../../../deploy/kubernetes/multicluster/processes.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { withApiServerOptions, withApiServerUrl } from "../../options/api-server.ts";

const addressOption = (flag: string, description: string): Option =>
  new Option(`${flag} <address>`, description).makeOptionMandatory().argParser((text) => {
    if (!isIPv4(text)) throw new InvalidArgumentError("A cluster set requires IPv4 addresses.");
    return text;
  });
const podAddress = () => addressOption("--address", "this pod's address");
const nodeAddress = () => addressOption("--node-address", "the address of this pod's node");

const subcommand = <Options extends ApiServerAccess>(
  name: string,
  description: string,
  run: (options: Options, signal: AbortSignal) => Promise<void>,
): Command =>
  withApiServerOptions(new Command(name).description(description)).action((options: Options) =>
    run(withApiServerUrl(options), interruptSignal()),
  );

export const build = (): Command =>
  new Command("clusterset")
    .description("Run a process of a Kubernetes cluster set")
    .addCommand(
      subcommand(
        "gateway",
        "Run the tunnel to the other clusters, and import their Services",
        runGatewayProcess,
      )
        .requiredOption("--pod <name>", "this pod's name")
        .addOption(podAddress())
        .addOption(nodeAddress())
        .requiredOption("--secret-file <path>", "shared secret from 'outlast eastwest init'")
        .requiredOption("--state <directory>", "directory for the tunnel's state"),
    )
    .addCommand(
      subcommand(
        "node",
        "Route this node's traffic for other clusters to the gateway",
        runNodeProcess,
      ).addOption(nodeAddress()),
    )
    .addCommand(subcommand("dns", "Serve the zone clusterset.local", runDnsProcess).addOption(podAddress()))
    .addCommand(
      subcommand(
        "probe",
        "Test the path from this node's pods to the other clusters",
        runProbeProcess,
      ).addOption(podAddress()),
    );
