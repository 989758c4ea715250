// Error catalogue entries for operators' requests to the agents: switchovers, failovers and routine operations.
import type { ErrorEntries } from "./entry.ts";

export const OPERATION_ERRORS = {
  AGENT_TOO_OLD: {
    exitCodes: [4],
    meaning:
      "An agent is older than 0.1.0, from which a rolling upgrade starts, or it runs 0.1.0, which lacks this command. Nothing was changed, and the workload keeps running.",
    remedy: "Upgrade Outlast on every site. The upgrade guide has the steps for development versions.",
  },
  ANOTHER_SERVES: {
    exitCodes: [1],
    meaning:
      "The switchover, failback or failover finished, but the primary is not the requested site, or is the healthy one that a failover was to replace. The most advanced standby is always the one that is promoted.",
    remedy:
      "Wait until 'outlast status' shows that the target has caught up, then run 'outlast switchover --to SITE'.",
  },
  NOTHING_TO_REPAIR: {
    exitCodes: [2],
    meaning:
      "'outlast repair' does not apply to this engine, which replays missed writes to a site by itself.",
    remedy: "Check replication with 'outlast status'. To reseed a standby, use 'outlast reinitialise'.",
  },
  NO_AGENT_ANSWERS: {
    exitCodes: [3],
    meaning:
      "No agent accepted the request, because each one was unreachable, timed out or returned a server error.",
    remedy:
      "Check that the agents are running, that their port is reachable, and that your certificate is valid. 'outlast status' shows the reason for each site.",
  },
  NO_HISTORY: {
    exitCodes: [3],
    meaning:
      "No agent returned the failover history. The agents are unreachable or their store has no quorum. For a plan without a primary, no DNS server returned its drains.",
    remedy:
      "Check the agents and their store with 'outlast status', and the DNS servers with 'outlast route'.",
  },
  OPERATION_FAILED: {
    exitCodes: [1],
    meaning:
      "A restart, reload, change of the configuration or the plan, or credential rotation failed after it had already changed something.",
    remedy:
      "Check each site with 'outlast status' and 'outlast history', fix the cause, and run the command again.",
  },
  OPERATION_REFUSED: {
    exitCodes: [4],
    meaning: "The agents refused a routine operation or a scheduled switchover. Nothing was changed.",
    remedy: "Fix the cause that the message gives, and run the command again.",
  },
  PLAN_DIFFERS: {
    exitCodes: [],
    meaning:
      "A site runs another plan than the primary, cannot adopt the applied plan, or a change of the plan has stopped before its last step. A site that was down catches up by itself. A site keeps what `outlast install` has changed there.",
    remedy:
      "Run `outlast apply` with the current plan: it shows each site's differences, and removes them. If it names keys that need `outlast install`, install the plan on that site and reload its agent.",
  },
  PLAN_REFUSED: {
    exitCodes: [4],
    meaning:
      "`outlast apply` has changed nothing, and every site keeps its plan. A site has rejected the plan, the change would stop commits or cost the consensus store its quorum, or another operation is running. Programs, paths, secrets, ports and units change only with `outlast install`.",
    remedy: "Fix the cause that the message gives, and run the command again.",
  },
  REMOVED_FROM_PLAN: {
    exitCodes: [4],
    meaning:
      "`outlast apply` has removed this site or gateway, so its services stop and do not start again. A site keeps its data, which is no longer replicated.",
    remedy:
      "Run `outlast uninstall`. To add the machine again, run `outlast uninstall --with-data WORKLOAD`, install it with the new plan, and apply that.",
  },
  OPERATION_UNSUPPORTED: {
    exitCodes: [4],
    meaning: "The command needs a primary and standbys, but the plan's strategy is distributed.",
    remedy: "Restart the agents one at a time instead.",
  },
  OUTCOME_UNKNOWN: {
    exitCodes: [5],
    meaning:
      "The command may have taken effect or may still be running: an agent received it but did not confirm it, no agent has reported on it for two minutes, or it ended after it had begun to make changes.",
    remedy: "Check 'outlast status' and 'outlast history' before you repeat the command.",
  },
  PRIMARY_NOT_KNOWN: {
    exitCodes: [5],
    meaning:
      "The switchover, failback or failover finished, but the agent did not then report which site is the primary, or the primary reported no result of its client probe within 20 s.",
    remedy: "Run 'outlast status' to find the primary.",
  },
  REASON_MISSING: {
    exitCodes: [2],
    meaning:
      "'outlast failover' requires --reason together with --allow-data-loss, --depose-primary or --lost. 'outlast review' always requires it.",
    remedy: "Add --reason with an explanation, which is recorded in the history.",
  },
  SETTINGS_NOT_READ: {
    exitCodes: [3],
    meaning:
      "'outlast config show' could not read the settings of at least one site. The other sites' settings were printed.",
    remedy: "Check the listed sites with 'outlast status', and upgrade any agent that is too old.",
  },
  SITE_NOT_BACK: {
    exitCodes: [5],
    meaning:
      "After 'outlast failover --lost', the surviving site was not ready within 60 seconds, or the failover did not complete although the consensus store was rebuilt. The agent may still be recovering, or another site has become the primary.",
    remedy:
      "Keep clients away from the lost sites. Check 'outlast status' and the agent's log, and run the command again if there is no primary.",
  },
  SHUTDOWN_UNCONFIRMED: {
    exitCodes: [5],
    meaning:
      "A switchover of a volume has finished, but the application is not known to have saved its state. It was killed after 10 s, exited with an error, left a process that could still write, or ran under a start command that did not wait for it and exit with 0, or a site failed during the handover.",
    remedy:
      "Check the application's data, and member.log at the old primary. In a start script, run the application with exec. Drop privileges with setpriv, not with su or runuser.",
  },
  SWITCHOVER_INCOMPLETE: {
    exitCodes: [1],
    meaning:
      "A switchover, failback or failover promoted a site, but its client port is blocked, it does not begin to serve, or another site cannot replicate from it or does not respond. If no standby can, the new primary refuses clients. A switchover or failback also ends this way if sites fail after the old primary has stopped serving.",
    remedy:
      "Open the port or restore a site, as the message says; the sites then finish by themselves. If that is not possible and no site serves, run 'outlast fence --site TARGET' to promote another site.",
  },
  WORKFLOW_REFUSED: {
    exitCodes: [4],
    meaning:
      "The agents refused or abandoned a switchover, failover, failback, fence or similar request. The message gives the reason.",
    remedy:
      "Check 'outlast status' and 'outlast history' to see which steps completed, fix the cause, and run the command again.",
  },
  WORKFLOW_RUNS: {
    exitCodes: [4],
    meaning:
      "'outlast store free-space' would briefly block etcd members while a failover or another operation is in progress.",
    remedy: "Wait until 'outlast status' shows that the operation has finished, then run the command again.",
  },
} as const satisfies ErrorEntries;
