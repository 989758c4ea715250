// Error catalogue entries for drills, the lab, evidence and histories.
import type { ErrorEntries } from "./entry.ts";

export const VERIFY_DRILLS_ERRORS = {
  ACCOUNTS_NOT_OPENED: {
    exitCodes: [3],
    meaning:
      "An active/active drill could not create its test accounts, or the accounts did not replicate to every site in time.",
    remedy:
      "Start the lab with 'outlast lab up' and run 'outlast status' in one of its sites to check replication.",
  },
  AGENT_SILENT: {
    exitCodes: [3],
    meaning:
      "A site's agent did not respond. 'outlast status' reports this as a warning; a drill on servers stops with it.",
    remedy:
      "Check that 'outlast agent' is running on that host and that its port is reachable. If the message mentions a certificate, renew it with 'outlast certificates renew', copy the site's files to the host and restart the agent.",
  },
  BACKUP_NOT_KEPT: {
    exitCodes: [3],
    meaning:
      "A backup drill timed out waiting for a backup, a restore test or archived writes to reach its repository.",
    remedy: "Check the backup scheduler's log, SITE-backup.log, in the drill's evidence directory.",
  },
  CLUSTER_NOT_BEGUN: {
    exitCodes: [3],
    meaning:
      "A Kubernetes cluster in the lab failed to bootstrap, or did not become ready in time, at its start or during a fault of its nodes.",
    remedy:
      "Check 'outlast lab logs SITE kubelet', or the logs of kube-apiserver, containerd and etcd. With eastWest, a node's processes are numbered: kubelet-1, and node-1 for its boot. Run 'outlast check --preflight' to list missing prerequisites.",
  },
  COMMAND_FAILED: {
    exitCodes: [3],
    meaning:
      "An Outlast command that a drill ran as its simulated operator, such as a restore or a switchover, failed without reporting an error code of its own.",
    remedy: "Check the command's log in the drill's evidence directory; the message names the file.",
  },
  COMPARISON_DIRECTORY_REFUSED: {
    exitCodes: [2],
    meaning:
      "'outlast compare' cannot use its directory: it holds a comparison of another plan or with other settings, holds other files or damaged evidence, or is in use. Nothing in it was changed.",
    remedy: "Choose another directory with --directory, or remove this one to start again.",
  },
  CONTROL_GROUPS_MISSING: {
    exitCodes: [3],
    meaning: "A lab with --kubernetes needs cgroup controllers that this machine does not provide.",
    remedy:
      "Enable the controllers in the kernel (in a container, use the host's cgroup namespace), or run the lab without --kubernetes.",
  },
  DISKS_WITHOUT_POWER: {
    exitCodes: [2],
    meaning:
      "The scenario simulates a power loss, which has no effect on the in-memory disks requested with --disks.",
    remedy: "Omit --disks, or use --disks loop, which needs root.",
  },
  DRILL_FAILED: {
    exitCodes: [3],
    meaning: "During a drill on servers, the agent of the target site returned an unexpected error.",
    remedy:
      "Check 'journalctl -u outlast-agent' on that host, then confirm with 'outlast status' that the workload is healthy.",
  },
  DRILL_STEP_FAILED: {
    exitCodes: [3],
    meaning:
      "In the drill of an ApplicationBackup, the application did not start, or its backup or restore failed.",
    remedy:
      "Correct what the message names. The logs in the evidence list the pods and events of each cluster.",
  },
  DRILL_FROM_WITHIN: {
    exitCodes: [2],
    meaning:
      "A drill on servers was started on the site that it would isolate, so its own clients would be isolated too.",
    remedy: "Run the drill from a client machine, or choose another site with --site.",
  },
  DRILL_NEEDS_A_REPLICA: {
    exitCodes: [2],
    meaning:
      "The corrupt-page scenario needs a replica with an intact copy of the page, but the plan keeps its data at one site.",
    remedy:
      "Run lose-site-with-disks instead. Both faults are recovered by restoring the latest backup at another site.",
  },
  DRILL_NEEDS_BACKUPS: {
    exitCodes: [2],
    meaning: "The scenario restores a backup, but the plan has no spec.backup.",
    remedy: "Add spec.backup to the plan, or choose a supported scenario from 'outlast drill list -f PLAN'.",
  },
  DRILL_NEEDS_CLUSTERS: {
    exitCodes: [2],
    meaning: "The scenario targets a Kubernetes cluster, but the lab does not run Kubernetes.",
    remedy: "Add --kubernetes, which needs root.",
  },
  DRILL_NEEDS_REGION_OBJECTIVE: {
    exitCodes: [2],
    meaning:
      "The scenario takes out a whole region, but the plan has no objective to compare the result with.",
    remedy: "Add an objective with `survive: region`.",
  },
  DRILL_NEEDS_SHARDS: {
    exitCodes: [2],
    meaning: "The scenario or option concerns shards, but the plan's product does not have at least two.",
    remedy: "Use a recipe whose processes have `shard` labels, such as mongodb-sharded.",
  },
  DRILL_NEEDS_THE_LEDGER: {
    exitCodes: [2],
    meaning:
      "The lab's measuring clients use the sample ledger, which cannot be installed in these user databases: the lab runs Kubernetes, or the restored data has a role or database named ledger.",
    remedy:
      "Run the drill without --kubernetes or --from-backup, or drill the real servers with --on servers if the plan allows it.",
  },
  DRILL_NOT_ALLOWED: {
    exitCodes: [4],
    meaning:
      "The local plan, or the plan installed at the site, does not allow this scenario on live servers.",
    remedy: "Add the scenario to spec.drills.allowed, and install the plan on every site.",
  },
  DRILL_NOT_BUILT: {
    exitCodes: [2],
    meaning:
      "The backup scenario is not supported for this engine and strategy, or it needs an S3 bucket with Object Lock, which the lab cannot emulate.",
    remedy:
      "Test a restore into a separate directory with 'outlast restore'. For Object Lock, check the retention with 'outlast backup status' and test 'outlast restore --with-deleted'.",
  },
  DRILL_REFUSED: {
    exitCodes: [4],
    meaning:
      "A drill on servers was refused before any site was isolated. The workload is unhealthy or would not survive the loss of a site, automatic failover is paused, or another operation or drill is running.",
    remedy:
      "Resolve the cause in the message, and try again when 'outlast status' reports that the workload is healthy.",
  },
  DRILL_RUNNING: {
    exitCodes: [3],
    meaning: "A report was requested for a drill that has not finished.",
    remedy: "Run 'outlast drill report' again when the drill has finished.",
  },
  EVIDENCE_DISK_FULL: {
    exitCodes: [3],
    meaning:
      "The file system of the evidence directory has less than 32 MiB free, so the drill was not started.",
    remedy: "Free disk space, or choose another directory with --evidence.",
  },
  EVIDENCE_EXISTS: {
    exitCodes: [3],
    meaning:
      "The evidence directory already contains a drill with this ID. An ID consists of the start time, the scenario and the seed, and evidence is never overwritten.",
    remedy:
      "Run the drill again, or give concurrent drills different seeds or different --evidence directories.",
  },
  EVIDENCE_NOT_FOUND: {
    exitCodes: [2],
    meaning: "The evidence directory contains no drill with the given ID.",
    remedy: "List the recorded drills with 'outlast drill list', and check --evidence and OUTLAST_EVIDENCE.",
  },
  EVIDENCE_NOT_READ: {
    exitCodes: [3],
    meaning:
      "The evidence directory could not be listed, usually because of its permissions or because the path is not a directory.",
    remedy: "Check the path and its permissions, or choose another directory with --evidence.",
  },
  EVIDENCE_NOT_WRITABLE: {
    exitCodes: [3],
    meaning: "The evidence directory could not be created or written to, so the drill was not started.",
    remedy: "Choose a writable directory with --evidence or OUTLAST_EVIDENCE.",
  },
  EVIDENCE_NOT_WRITTEN: {
    exitCodes: [3],
    meaning:
      "Writing a drill's evidence failed, for example because the disk filled up or the directory was removed.",
    remedy: "Free disk space or fix the directory's permissions, then run the drill again.",
  },
  EVIDENCE_UNREADABLE: {
    exitCodes: [3],
    meaning: "The drill's result.json is missing, unreadable or not in the expected format.",
    remedy: "Run the drill again to get a result. The history and logs in the directory may still be usable.",
  },
  GATEWAYS_NOT_BACK: {
    exitCodes: [3],
    meaning:
      "The lab's gateways were restarted with a different health check, and not all of them resumed routing in time.",
    remedy: "Try again on a less busy machine.",
  },
  HISTORY_EXISTS: {
    exitCodes: [3],
    meaning: "The history file to write already exists. Histories are never overwritten.",
    remedy: "Choose another file name, or remove the existing file.",
  },
  HISTORY_INVALID: {
    exitCodes: [2],
    meaning:
      "The history file is malformed, exceeds the limit on operations, or is in an unsupported format. The message gives the file and line.",
    remedy: "Correct or remove the line. For a Jepsen test, use its history.edn.",
  },
  HISTORY_MIXED_CLOCKS: {
    exitCodes: [2],
    meaning:
      "The histories cannot be merged because they have different or missing origins and share no monotonic clock.",
    remedy:
      "Merge only histories of the same drill. Each header needs the same origin, or meta.monotonicOriginNs.",
  },
  HISTORY_NOT_FOUND: {
    exitCodes: [2],
    meaning: "The history file does not exist.",
    remedy: "Check the path. A drill's history is history.jsonl.gz in its evidence directory.",
  },
  HISTORY_NOT_WRITTEN: {
    exitCodes: [3],
    meaning: "A history file could not be created or written.",
    remedy: "Check that the directory exists, is writable and has free disk space.",
  },
  HISTORY_UNREADABLE: {
    exitCodes: [2, 3],
    meaning: "A history file could not be opened, read or decompressed.",
    remedy: "Check the file's path and permissions, and that it was copied completely.",
  },
  KUBERNETES_NEEDS_ROOT: {
    exitCodes: [3],
    meaning: "A lab with --kubernetes needs root, because its nodes mount file systems and create cgroups.",
    remedy: "Run the command with sudo, outside any user namespace, or omit --kubernetes.",
  },
  LAB_AMBIGUOUS: {
    exitCodes: [2],
    meaning: "More than one lab is running, and the command does not specify which to use.",
    remedy: "Select one with --lab NAME.",
  },
  LAB_CALL_FAILED: {
    exitCodes: [3],
    meaning: "The lab supervisor rejected a request or did not respond to it.",
    remedy:
      "Check 'outlast lab status'. 'outlast lab down' stops a lab even if its supervisor does not respond.",
  },
  LAB_EXISTS: {
    exitCodes: [2],
    meaning: "A lab with this name is already running on this machine.",
    remedy:
      "Choose another name with --lab NAME, or stop the running lab with 'outlast lab down --lab NAME'.",
  },
  LAB_NOT_FOUND: {
    exitCodes: [2],
    meaning: "No lab is running, or none has the given name.",
    remedy: "Start one with 'outlast lab up -f PLAN', or correct --lab.",
  },
  LAB_NOT_SERVING: {
    exitCodes: [3],
    meaning:
      "The lab did not become ready in time, or stopped serving before the fault: it has no leader, a site cannot commit, a standby is lagging or a region has no route.",
    remedy:
      "Read the agents' logs in the aborted drill's evidence, or start the lab with 'outlast lab up' and check 'outlast lab logs SITE agent'.",
  },
  LAB_NOT_STARTED: {
    exitCodes: [3],
    meaning:
      "The lab supervisor exited during startup, usually because a kernel feature or a required program is missing.",
    remedy: "Run 'outlast check --preflight' to list missing prerequisites and how to fix them.",
  },
  LOAD_FAILED: {
    exitCodes: [3],
    meaning:
      "A load generator exited early or did not record all of its operations, so the drill has no reliable result.",
    remedy: "Check the log of that process in the evidence directory, then run the drill again.",
  },
  MEMORY_TOO_LITTLE: {
    exitCodes: [3],
    meaning: "This machine has too little available memory to run the plan's database servers in a lab.",
    remedy: "Stop other processes, use a larger machine, or use a plan with fewer sites.",
  },
  MODEL_UNKNOWN: {
    exitCodes: [2],
    meaning: "The value of --model is not a known consistency model.",
    remedy: "Use a model from 'outlast judge --list-models'.",
  },
  MOMENT_UNKNOWN: {
    exitCodes: [3],
    meaning:
      "A backup drill could not determine which point in time was restored, because more data was archived before it had inspected the repository.",
    remedy: "Run the drill again on a less busy machine.",
  },
  NETEM_NOT_THERE: {
    exitCodes: [3],
    meaning: "The lab was started with --links netem, but the kernel does not support netem.",
    remedy: "Run 'modprobe -a sch_netem sch_htb cls_flower' as root, or omit --links to use the relay.",
  },
  NOTHING_TO_DELETE: {
    exitCodes: [3],
    meaning:
      "A drill's positive control tried to delete an acknowledged write, but the journal has no such entry.",
    remedy:
      "Run the drill again. If you ran 'outlast sabotage' yourself, give the id of an acknowledged entry.",
  },
  NOT_FOR_CLUSTERS: {
    exitCodes: [2],
    meaning:
      "The plan or the command uses a feature that a Kubernetes lab does not support, such as an unsupported engine, a drill that restores a backup, or extra agent arguments.",
    remedy: "Remove the feature named in the message, or use a lab without --kubernetes.",
  },
  NOT_WELL_AGAIN: {
    exitCodes: [3],
    meaning:
      "While a partition table was being measured, not all sites and clients became healthy in time before the first partition or after one was healed.",
    remedy:
      "Check the logs in the evidence directory. 'outlast drill run isolate-site' tests a single partition.",
  },
  NO_CLIENT_SUCCESS: {
    exitCodes: [3],
    meaning:
      "The clients of a drill or measurement had no successful request before any fault was injected, so there is no baseline to measure from.",
    remedy:
      "Check that the target is serving requests, and increase --deadline if it is only slow. In a lab, test the virtual IP from 'outlast lab exec clients/REGION'.",
  },
  NO_PARTITION_TABLE: {
    exitCodes: [2],
    meaning:
      "A partition table cannot be measured for this plan. It needs at least two sites with running replicas, the built-in ledger workload, and an engine whose documented behaviour under partitions Outlast has on record.",
    remedy:
      "Change the plan key named in the message, or test the partition of one site with 'outlast drill run isolate-site'.",
  },
  OPERATIONS_NOT_RECORDED: {
    exitCodes: [3],
    meaning:
      "The load generator recorded a different number of operations than it scheduled. This is a bug in Outlast.",
    remedy: "Discard the run and report the bug, including the seed.",
  },
  PLACE_NOT_FOUND: {
    exitCodes: [2],
    meaning: "The lab has no such host or process, or the host is down because of a fault.",
    remedy: "'outlast lab status' lists the hosts, their processes and the active faults.",
  },
  PROFILE_NEEDS_DRIVER: {
    exitCodes: [2],
    meaning:
      "The direct client profile connects to each member, but Outlast has no driver for the plan's application.",
    remedy: "Remove direct from --profiles. The other profiles use the client commands in the plan.",
  },
  RESOLVER_MISSING: {
    exitCodes: [2],
    meaning: "A client profile uses DNS, but no resolver was given.",
    remedy: "Pass --resolver, or use profiles that do not need DNS (virtual-ip, direct).",
  },
  SCENARIO_UNKNOWN: {
    exitCodes: [2],
    meaning: "The drill scenario does not exist, or it cannot run with --on servers.",
    remedy: "Use a scenario from 'outlast drill list -f PLAN'. Omit --on to run it in a lab.",
  },
  TARGET_NOT_KNOWN: {
    exitCodes: [2],
    meaning:
      "A drill on servers cannot derive a client URL, because the workload is a user-supplied application.",
    remedy: "Give the URL with --target, as for 'outlast measure'.",
  },
  THEFT_NOT_TOLD: {
    exitCodes: [3],
    meaning:
      "The delete-backups drill deleted every backup, but 'outlast backup verify' reported no problem. This is a bug in Outlast.",
    remedy: "Report the bug and attach the drill's evidence directory.",
  },
} as const satisfies ErrorEntries;
