// `outlast operator`: watches the plans of one Kubernetes cluster and runs its site of each, until SIGTERM;
// docs/how-to/kubernetes.md.
import { Command, InvalidArgumentError } from "commander";
import {
  type OperatorProcessOptions,
  runOperatorProcess,
} from "../../../deploy/kubernetes/operator-process.ts";
import {
  isPlanPermission,
  PLAN_PERMISSIONS,
  splitPermissions,
} from "../../../deploy/kubernetes/teams/permissions.ts";
import { SITE_NAMESPACE } from "../../../deploy/kubernetes/teams/placement.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { withApiServerOptions, withApiServerUrl } from "../../options/api-server.ts";
import { collect } from "../../options/parsers.ts";
import { certificatesOption } from "../../options/shared.ts";

const PERMISSIONS = Object.keys(PLAN_PERMISSIONS).join(", ");

function parsePermissions(text: string, earlier: readonly string[] = []): readonly string[] {
  if (splitPermissions(text).every(isPlanPermission)) return [...earlier, ...splitPermissions(text)];
  throw new InvalidArgumentError(`expected a comma-separated list of ${PERMISSIONS}`);
}

export function build(): Command {
  const command = new Command("operator")
    .description(
      "Run the Kubernetes operator, which deploys this cluster's site of each plan and reports its status",
    )
    .requiredOption(
      "--image <image>",
      "container image for agents, DNS servers and backups; outlast must be on its PATH",
    )
    .option(
      "--site <site>",
      "this cluster's site (default: in each plan, the site whose address belongs to a node)",
    )
    .option("--namespace <namespace>", "watch only this namespace; repeatable (default: all)", collect)
    .option(
      "--site-namespace <namespace>",
      "namespace for the pods of plans with spec.eastWest",
      SITE_NAMESPACE,
    )
    .option(
      "--allow <permissions>",
      `with self-service, permit these in every namespace: ${PERMISSIONS}`,
      parsePermissions,
    )
    .option(
      "--storage <size>",
      "volume size for a site's data, unless the plan has the annotation outlast.dev/storage",
      "10Gi",
    )
    .option("--storage-class <class>", "storage class of the data volume (default: the cluster's default)")
    .addOption(certificatesOption());
  return withApiServerOptions(command).action((options: OperatorProcessOptions) =>
    runOperatorProcess(withApiServerUrl(options), interruptSignal()),
  );
}
