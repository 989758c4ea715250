// `outlast csi`: the CSI driver that the chart runs on every node; docs/how-to/replicated-claims.md.
import { Command } from "commander";
import { type DriverOptions, runCsiDriver } from "../../../deploy/kubernetes/csi/driver-process.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { withApiServerOptions, withApiServerUrl } from "../../options/api-server.ts";

export const build = (): Command =>
  withApiServerOptions(new Command("csi").description("Run the CSI driver for replicated claims on a node"))
    .requiredOption("--node <name>", "this node's name")
    .requiredOption("--kubelet-directory <path>", "the kubelet's root directory")
    .action((options: DriverOptions) => runCsiDriver(withApiServerUrl(options), interruptSignal()));
