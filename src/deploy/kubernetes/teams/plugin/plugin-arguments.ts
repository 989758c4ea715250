// Decides whether a `kubectl outlast` command line is about a plan in the cluster. Pure.
//
// As in release 0.1.0, every command that works with a plan file or a repository also does under the name kubectl-outlast.

const CLUSTER_VERBS = [
  "status",
  "switchover",
  "failover",
  "backup",
  "restore",
  "restart",
  "review",
  "secure",
];
const BACKUP_COMMANDS = ["init", "now", "run", "list", "expire", "status", "verify", "help"];
const LOCAL_SOURCE = /^(?:-f|--file(?:=|$)|--repository(?:=|$))/;
const KUBECTL_OPTION = /^(?:-n|--namespace|--context|--kubeconfig)/;

/** `args` follow "kubectl". `hasLocalSource` says whether the environment names a plan file or a repository. */
export function isClusterCommand(args: readonly string[], hasLocalSource: boolean): boolean {
  const [verb = "--help", next] = args;
  if (["-h", "--help", "help"].includes(verb)) return next === undefined || CLUSTER_VERBS.includes(next);
  if (!CLUSTER_VERBS.includes(verb) || args.some((argument) => LOCAL_SOURCE.test(argument))) return false;
  if (next !== undefined && !next.startsWith("-"))
    return verb !== "backup" || !BACKUP_COMMANDS.includes(next);
  return !hasLocalSource || args.some((argument) => KUBECTL_OPTION.test(argument));
}
