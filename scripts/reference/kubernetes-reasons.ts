// The reasons of the conditions that the operator writes, for docs/reference/kubernetes.md.

export interface ConditionReasons {
  readonly title: string;
  readonly introduction: string;
  /** Each row has the reasons, separated by spaces, and their meaning. */
  readonly rows: readonly (readonly [string, string])[];
}

const READY: ConditionReasons = {
  title: "Ready",
  introduction: [
    "Whether the workload meets all its objectives, and `Applied`, `Connected`, `Routed`, `RolesCreated`, `BackedUp` and `Tested` are true where the plan has them, and `Isolated` with `clientNamespaces`, unless it is waived. Otherwise `Ready` repeats the reason of the first one that is false or, if none is, of the first that is unknown. A plan is therefore not ready while it is refused for any reason, while a newer operator's objects keep it from being applied, or while this cluster's pod or volume has a problem, even if the other sites serve the clients. `DnsExposed` counts only if it is false.",
    "The one exception is `Applied` with the reason `RunsAsBefore`. The change has been accepted and the site works, so `Ready` stays true, and its message mentions the pending restart. A script can thus wait for `Ready` before each restart. To wait until a change is in effect, wait for `Applied` too. Restart requests and evictions depend on the workload's health, not on `Ready`.",
    "`Offered`, `ApplicationsReady` and `Published` are not part of `Ready`, because applications are often deployed only once their database is ready. Without a workload, however, a name that leads to an application that is not ready fails `Healthy`, and so `Ready`. `kubectl outlast status` exits with 0 only if these, `Ready` and `Applied` are all true and current.",
  ].join("\n\n"),
  rows: [
    ["AsPromised", "The plan is ready"],
    [
      "DataLossUnreviewed",
      "A failover lost more than the RPO objective allows. Run `kubectl outlast review`",
    ],
    ["NotAsPromised", "The workload does not meet its objectives; the message lists the problems"],
  ],
};

const APPLIED: ConditionReasons = {
  title: "Applied",
  introduction: "Whether this cluster runs its site of the current plan.",
  rows: [
    ["Runs", "The pod is ready and uses the current plan"],
    ["RunsAsBefore", "The pod uses an earlier plan or image, until it is restarted"],
    ["PlanRefused AddressMissing", "The plan is invalid"],
    ["ControlPortOpen", "A plan without a workload has a public address, but neither TLS nor source ranges"],
    ["NotPermitted", "The plan needs an administrator's permission"],
    ["SecretMissing", "A Secret, or one of its keys, is missing from the plan's namespace"],
    [
      "JoinTokenInvalid",
      "The join token is incomplete, is a gateway's, belongs to another workload, or is not the one that this site got first",
    ],
    [
      "GatewayCertificateMissing GatewayCertificateInvalid",
      "With your own certificates, the Secret has no valid `gateway.crt` and `gateway.key`, so the gateways are not created or changed",
    ],
    ["NoBackupInPlan", "A new plan with user data has no `spec.backup`"],
    ["ProgramUserMissing", "A new plan does not name the user of its program"],
    [
      "ServiceAccountMissing",
      "The plan's `serviceAccountName` does not exist in the namespace of the site's pod",
    ],
    ["NotASite NoNodeWithAddress SeveralSites", "The cluster does not match exactly one site"],
    [
      "SiteNotNamed",
      "A plan with `eastWest`, or without a workload, needs the operator's `--site`, or the annotation `outlast.dev/site`",
    ],
    ["EndpointMissing", "No site has an endpoint, so only the endpoint's Service is created"],
    [
      "NetworkChanged",
      "The site has a volume, and `eastWest` was added or removed, or `eastWest.network` or this site's address in the tunnel was changed",
    ],
    ["ClaimOfAnother", "The volume holds the data of another plan or site"],
    [
      "NamespaceRecreated",
      "The volume, or the site's remaining Secrets and pods, belong to an earlier namespace of the same name. After a restore of the cluster, an administrator runs the command in the message",
    ],
    ["OpenShiftUnsupported", "The cluster runs [OpenShift](#openshift), so no site is created"],
    [
      "ClaimNotBound ClaimElsewhere ClaimLost",
      "The volume is unbound, is on another node, is being deleted, or is gone",
    ],
    ["NoPodYet PodBegins", "The pod has not been created yet, or is starting"],
    ["PodRejected", "Pod Security admission, a quota or an admission policy rejects the pod"],
    ["PodNotReady", "The pod runs, but a container is not ready or the node has stopped reporting"],
    ["PodStopping", "The pod is terminating or was evicted"],
    ["NotScheduled", "No node can run the pod"],
    ["ImageNotHad", "The node cannot pull the image"],
    ["PodWaits", "A container cannot be created, or a volume or Secret cannot be mounted"],
    ["ProgramEnds", "A container keeps exiting; the message has the end of its log"],
    ["NewerOperator", "A newer operator created the objects, so this one changes nothing"],
  ],
};

const PERMITTED: ConditionReasons = {
  title: "Permitted",
  introduction: "Whether the plan has the permissions that its settings need.",
  rows: [
    ["Permitted", "The plan needs no permission, or has all that it needs"],
    ["Unrestricted", "Self-service is not installed, so the plan needs no permission"],
    ["NotPermitted", "The message names the settings, and the command that an administrator must run"],
    [
      "DuplicatePlan",
      "Without a workload or TLS: an older plan in another namespace has the same name, host name and a site address",
    ],
    [
      "RecheckFailed",
      "This version of the plan was permitted, but the API server fails or refuses a request of the check",
    ],
  ],
};

const SAFE_DEFAULTS: ConditionReasons = {
  title: "SafeDefaults",
  introduction:
    "Whether an applied plan has what a new one must have. It counts for the exit code of `kubectl outlast status`.",
  rows: [
    ["SafeDefaults", "Nothing is missing"],
    ["TlsMissing", "A plan from release 0.1.0 runs without TLS, and does not say `certificates: none`"],
    ["NotChecked", "Unknown: such a plan has a join token, but no agent has reported whether it uses TLS"],
    ["GatewayCertificateMissing", "The gateways of a plan from release 0.1.0 have their site's certificate"],
    ["NoBackupInPlan", "A plan with user data has no `spec.backup`"],
  ],
};

const HEALTHY: ConditionReasons = {
  title: "Healthy and Committing",
  introduction:
    "In a [plan without a workload](../how-to/balancer.md#on-kubernetes), `Healthy` reports what `outlast status` finds when the operator queries every site's DNS server at its address. `Committing` reports only the commit check, if the plan has one. A problem's reason is its [error code](errors.md) in camel case, such as `TargetDown`. `Ready` then requires these two and `Applied`, and that `DnsExposed` is not false.",
  rows: [
    ["Healthy", "Every site passes its checks, and every DNS server answers with the same route"],
    ["Commits", "Every DNS server that reports commits through every site, except read-only standbys"],
    [
      "CommitCheckPasswordFile CommitCheckSettings CommitCheckLoginRefused CommitCheckWriteDenied CommitCheckTableUnusable",
      "A [configuration error](../how-to/balancer.md#if-the-check-fails). If it affects all sites alike, the last route is kept",
    ],
    [
      "CommitCheckUnreachable CommitCheckReadOnly CommitCheckNotAcknowledged",
      "A site's database cannot commit",
    ],
    [
      "CommitCheckSplitBrain",
      "Several sites commit, although the check has `singlePrimary: true`. Unknown if it lacks that key",
    ],
    ["NotChecked", "Unknown: a site has no result, or its targets are down"],
    ["CheckFailed", "Unknown: the operator cannot read its certificate"],
  ],
};

const OBSERVED: ConditionReasons = {
  title: "Observed",
  introduction:
    "The operator's heartbeat. While it runs, it renews this condition's `lastTransitionTime` every two minutes. If that time is older, all conditions are out of date.",
  rows: [["Heartbeat", "The operator checked the plan at that time"]],
};

const REQUESTS: ConditionReasons = {
  title: "Status of a request",
  introduction:
    "`status.phase` is `Pending`, `Running`, or one of the final phases `Succeeded`, `Failed` and `Unknown`. `status.reason` is one of these.",
  rows: [
    ["Queued PlanMissing PodNotRunning", "Pending: waiting for an earlier request, the plan or its pod"],
    [
      "PlanChanged PlanNotApplied NotHealthy",
      "Pending: a restart waits until the current plan is applied and the workload is healthy",
    ],
    [
      "Estimating AwaitsConfirmation",
      "Pending: a failover's data loss is being estimated, or is in `status.expectedLoss` and must be confirmed",
    ],
    ["Starting Running Stopping Recovering", "Running"],
    ["Succeeded", "Succeeded"],
    ["Estimated", "Succeeded: a failover's dry run, which changed nothing"],
    [
      "NotAcknowledged WrongSite",
      "Failed without any effect: a failover lacks `reason` or `allowDataLoss`, or cannot run in this cluster",
    ],
    ["UnprotectedRows", "Failed without any effect: a restart of the primary would empty unlogged tables"],
    ["Restored", "Failed without any effect: the request is a copy of an earlier one"],
    [
      "NotReached",
      "Unknown: a failover, or a switchover of replicated claims, has finished, but the clients of this cluster were not seen to reach the primary",
    ],
    ["CommandFailed", "Failed: the message has the error code and its remedy"],
    ["NoWorkload", "The plan consists of a balancer alone"],
    [
      "Expired NoBackups HostNetwork",
      "Failed without any effect: it could not start in time, or does not apply to this plan",
    ],
    ["NotRecovered", "Failed: the pod was deleted, but the site did not become healthy"],
    [
      "Interrupted",
      "Unknown: the pod, Job or plan disappeared, or the command stopped partway, and the operation may have had an effect",
    ],
  ],
};

const CONNECTED: ConditionReasons = {
  title: "Connected",
  introduction: "With `eastWest`: whether the tunnel from this site to every other site works.",
  rows: [
    ["LinksUp", "Packets of the full MTU pass on every link"],
    [
      "LinkDown LinkDegraded",
      "A link is down, loses large packets, or has a wrong secret; the message has the tunnel's diagnosis",
    ],
    ["TunnelFails", "The tunnel itself has a problem, for example because another pod has replaced it"],
    [
      "TunnelSilent",
      "The tunnel's container is not running, or does not respond to the operator on TCP port 7421",
    ],
  ],
};

const EXPOSED: ConditionReasons = {
  title: "Exposed",
  introduction:
    "With `eastWest`: whether other clusters reach this site's endpoint. To learn the load balancers' addresses, apply the plan without any endpoint first.",
  rows: [
    ["Reached", "A gateway pod of another cluster has a link to this site"],
    ["NotNeeded", "The site is a witness without an endpoint"],
    ["NotReached", "No such link is known, although the Service has no visible problem"],
    ["LoadBalancerPending", "The Service has no address yet; the message has its last warning"],
    ["EndpointMissing", "The plan has no endpoint for this site"],
    ["HostNameOnly OtherAddress", "The load balancer does not have the plan's IP address"],
  ],
};

const DNS_EXPOSED: ConditionReasons = {
  title: "DnsExposed",
  introduction:
    "With `dnsService.type: LoadBalancer`, or without a workload: whether the load balancer of this site's DNS server exists, and has the addresses that the zone publishes. The operator reads the Service's status, and sends no query through the load balancer. The AWS Load Balancer Controller serves both UDP and TCP only with the annotation `service.beta.kubernetes.io/aws-load-balancer-enable-tcp-udp-listener: \"true\"`.",
  rows: [
    ["Assigned", "The load balancer has an address, and all those that the plan gives this DNS server"],
    ["LoadBalancerPending", "The Service has no address yet; the message has its last warning"],
    ["PortFailed", "The load balancer reports an error for UDP or TCP"],
    ["OtherAddress", "The zone publishes an address that the load balancer does not have"],
    [
      "NotInZone",
      "Unknown: with `eastWest`, the plan gives this DNS server no address, so resolvers reach it only if they forward the zone there",
    ],
    [
      "NotCompared",
      "Unknown: the load balancer has only a host name, or a private address while the plan's is public",
    ],
  ],
};

const ROUTED: ConditionReasons = {
  title: "Routed",
  introduction:
    "With `eastWest`: whether every gateway pod is ready and reaches every data site. A broken link has the reasons of `Connected`, and a pod that is not ready those of `Applied`.",
  rows: [
    ["Routed", "`PLAN-rw` and `PLAN-ro` lead to working gateways"],
    ["RunsAsBefore", "The gateways lack a port that was added to the plan, until the site is restarted"],
    ["ServiceTaken", "A Service of that name was not created for the plan, and is left unchanged"],
  ],
};

const ROLES_CREATED: ConditionReasons = {
  title: "RolesCreated",
  introduction:
    "With `eastWest`, PostgreSQL and `databases: yours`: whether the roles in the Secret `outlast-PLAN-roles` exist. A change to the Secret takes up to two minutes.",
  rows: [
    ["RolesCreated NoRoles", "Every role exists, or the Secret names none"],
    [
      "RoleProblem",
      "A role is invalid, was created by somebody else, or is missing from the Secret in the primary's cluster",
    ],
    ["NotChecked CheckFailed", "The pod or its database does not respond"],
  ],
};

const TESTED: ConditionReasons = {
  title: "Tested",
  introduction:
    "With `proof`: the result of `outlast status --tests-only` in the site's pod, which reads the [proof records](../how-to/schedule.md#on-kubernetes) about once a minute.",
  rows: [
    ["Tested", "The recorded tests have passed, and are up to date"],
    ["TestProblem", "A test has failed or is overdue, or a failover has missed an RPO objective of 0s"],
    ["NoTests", "Unknown: the plan has no `restoreTest`, and no test is recorded. `Ready` stays true"],
    ["RecordNotStored", "Unknown: an agent cannot store the record of a failover"],
    [
      "RunsAsBefore",
      "Unknown: the restore test or `proof.records` has changed, and the pod has not been restarted. `Ready` stays true",
    ],
    [
      "NotChecked CheckFailed",
      "The pod, the agents or the bucket do not respond, or a test is missing, inconclusive or outdated",
    ],
  ],
};

const BACKED_UP: ConditionReasons = {
  title: "BackedUp",
  introduction:
    "With `backup`: the result of `outlast backup status` in the site's pod, which runs about once a minute. If the repository is too large to search for missing files in 20 s, a separate search runs every 10 minutes, for up to 30 minutes. On the host network, the pod's container `backup-status` serves that result as metrics on port 7430 of the site's address, where the operator reads it. Like the agent's port, it requires a client certificate if the plan has `certificates`. The message then has only the problems' codes.",
  rows: [
    ["BackedUp", "The backups meet their objectives"],
    [
      "BackupProblem",
      "There is no backup, the RPO objective is missed, or a restore test has failed or is overdue",
    ],
    ["NotChecked CheckFailed", "The pod or the repository does not respond"],
  ],
};

const ISOLATED: ConditionReasons = {
  title: "Isolated",
  introduction:
    "For a site with a tunnel and a NetworkPolicy, while its pod is ready: whether the network plugin enforces policies on that pod. The operator tries port 7400, to which it is not admitted, and repeats a passed test every 5 minutes. If the plan has `clientNamespaces`, it also tries every client port of each gateway, and `Ready` requires this condition. Without that key, every pod can connect to the gateways.",
  rows: [
    [
      "PolicyEnforced",
      "The connection fails twice, while one to an admitted port succeeds before and afterwards",
    ],
    [
      "PolicyNotEnforced",
      "The connection succeeds. The plugin enforces no policies, unless `monitoringPeers` or another policy admits the operator",
    ],
    [
      "GatewayOpen",
      "The plan has `clientNamespaces`, but the operator can connect to a gateway's client port",
    ],
    [
      "OtherPolicyAdmits",
      "The plan has `clientNamespaces`, but another NetworkPolicy opens the gateways' ports too",
    ],
    [
      "PluginPolicyNotReviewed",
      "Unknown: the plan has `clientNamespaces`, and no administrator has confirmed that the network plugin's own rules keep the gateways closed, or its policies have changed since",
    ],
    [
      "VerificationWaived",
      "Unknown: every test passed, but the operator cannot list the plugin's own rules. An administrator has accepted that, so the plan can be `Ready`",
    ],
    [
      "PolicyNotTested",
      "Unknown: the pod or a gateway does not respond, policies cannot be listed, or the gateways' policy or that of `deploy/network-policies.yaml` is missing",
    ],
  ],
};

const EVICTABLE: ConditionReasons = {
  title: "Evictable",
  introduction:
    "Whether a [node drain](../how-to/kubernetes-production.md#drain-a-node) may evict the site's pod. The budget is open only while this is true and the pod's node is cordoned. A primary switches over before it stops. A pod that is not ready and whose agent does not respond can always be evicted, and deleting a pod ignores the budget.",
  rows: [
    ["Spare", "The workload can spare the site and, if its node is cordoned, it is the site's turn"],
    ["NoBudget", "`spec.kubernetes.disruptionBudget` is false"],
    ["AwaitsTurn", "The node is cordoned, and the message has the time of the site's next turn"],
    [
      "ClocksDiffer",
      "The node is cordoned, but the operator's clock is not within 5 s of those of most sites",
    ],
    [
      "PermitPending",
      "It is the site's turn, but the Job that opens its budget has no pod yet. If this lasts, a quota or an admission policy rejects the pod",
    ],
    ["NoRedundancy", "The workload would not survive the loss of a site now"],
    ["NoStandbyReady", "The site is the primary, and no standby can take over"],
    ["UnprotectedRows", "The site is the primary, and a switchover would empty unlogged tables"],
    ["OperationRunning", "A failover, switchover or other operation is running"],
    ["StatusUnknown", "The agents do not respond"],
  ],
};

const OFFERED: ConditionReasons = {
  title: "Offered",
  introduction:
    "Whether the DNS servers of all sites know this cluster's applications. An application's own problem is also recorded as an event on the annotated object.",
  rows: [
    ["Offered", "Every DNS server has the names and their addresses"],
    ["NoAddressYet GatewayMissing AddressRefused", "No usable address; set `outlast.dev/addresses`"],
    ["NameMissing NameRefused OutsideZone", "The name is missing, invalid or outside the zone"],
    ["NameOfPlan NameTaken", "The plan or an older object uses the name"],
    ["BackendMissing", "A backend Service or its port does not exist, so the application is not ready"],
    ["AddressUnreachable", "No other site can connect to the application's probe port, so it is not ready"],
    [
      "AddressPartlyUnreachable",
      "One of several addresses accepts no connection, so clients prefer other clusters",
    ],
    [
      "AddressNotProbed",
      "Unknown: no other site has reported a probe, none has a route to one of the addresses, or one round of probes has failed",
    ],
    ["ProbePortRefused", "`outlast.dev/probe-port` is not a port number"],
    ["RouteNotAccepted", "A Gateway rejects the HTTPRoute; the message has the Gateway's reason"],
    [
      "RefsNotResolved GatewayNotProgrammed",
      "A Gateway cannot use one of the HTTPRoute's backends, or does not serve, so the application is not ready there",
    ],
    ["RoutePending", "Unknown: the Gateway's controller has not confirmed the current HTTPRoute or Gateway"],
    ["TooMany", "The plan has too many application names"],
    ["PlanMissing PlanNotNamed PlanRefused NotASite", "No usable plan in this cluster"],
    ["OfferPending", "Unknown: a DNS server has not been contacted yet"],
    ["PartlyOffered", "A DNS server does not respond or rejects the addresses, so its answers may be wrong"],
    ["NameServersSilent", "Unknown: no DNS server was reached"],
    ["Forbidden", "The operator lacks a permission; published names remain"],
  ],
};

const APPLICATIONS_READY: ConditionReasons = {
  title: "ApplicationsReady",
  introduction:
    "In a cluster that advertises an application: whether the names of the plan's applications lead only to clusters where they are ready. The operator queries the DNS servers of all sites. An application is ready if it has an address and each Service behind its name has a ready endpoint. An HTTPRoute also needs a Gateway that serves it.",
  rows: [
    [
      "ApplicationsReady",
      "No name leads to an application that is not ready. The message names those that are not ready here but get no clients, as in a standby cluster that is scaled to zero",
    ],
    [
      "ApplicationNotReady",
      "A name leads to a cluster, this one or another, where its application is not ready. Repair the application there, or switch over",
    ],
    [
      "NoSiteCommits",
      "With a commit check: a DNS server answers a name with SERVFAIL, because no site that runs the application can commit",
    ],
    [
      "NameNotServed",
      "No cluster advertises a name of an application in this one, for example because it has no address yet",
    ],
    ["NameServersSilent", "Unknown: no DNS server responds"],
  ],
};

const PUBLISHED: ConditionReasons = {
  title: "Published",
  introduction:
    "Whether external-dns has read the plan's current records, as the `status.observedGeneration` of the `DNSEndpoint` shows. external-dns does not report there whether its provider accepted them, and its failure shows only at the next change, so monitor it too.",
  rows: [
    ["Published", "external-dns has read the current records"],
    ["NotReadYet", "Unknown: external-dns has not read them yet. By default it reads once a minute"],
    ["NotRead", "external-dns has read nothing for 3 minutes. It is down, or lacks `--source=crd`"],
    [
      "OverlayAddresses",
      "The delegation would lead into the tunnel, so it is not written. Set `spec.balancer.dns.nameServers`",
    ],
    [
      "LoadBalancerPending PortFailed OtherAddress",
      "The delegation is not written, because this cluster's `DnsExposed` is false for that reason",
    ],
    ["WordUnknown", "`outlast.dev/external-dns` has an unknown value"],
    ["NameServerSilent", "This site's DNS server did not respond, so the records are unchanged"],
  ],
};

const CLUSTER_SET: ConditionReasons = {
  title: "ClusterSet",
  introduction:
    "`Ready` is true if `Accepted`, `Synced`, `Connected`, `NodesConnected`, `DNSForwarded`, `PodsConnected` and `ExportsAgree` are, and otherwise repeats the first problem. The gateway writes them. If it fails, the cluster set's DNS pods report that in `Ready`, and set the other conditions to `Unknown`. If the DNS pods are down too, only the age of `status.lastHeartbeatTime`, which the gateway renews every minute, shows that the conditions are stale.",
  rows: [
    ["GatewayDown", "No gateway pod has been ready for 10 seconds"],
    ["GatewaySilent", "Unknown: the gateway has not renewed its heartbeat for three minutes"],
    ["Invalid NotAMember EndpointMissing", "The spec is refused; the one in `status.active` stays in effect"],
    ["OverlappingRanges", "A range overlaps another one, or contains an address that this cluster uses"],
    ["PodRangeMismatch", "The gateway pod is outside the pod ranges of `localCluster`"],
    ["Starting TunnelFailed", "The tunnel is starting, or cannot be set up, for example without its Secret"],
    [
      "LinkDown LinkDegraded",
      "The link to another cluster is down, loses large packets, or has a wrong secret",
    ],
    ["ExportsUnavailable", "Another cluster's gateway does not serve its exports"],
    ["ConfigurationDiffers", "Two clusters disagree about their pod ranges or their `routingDomain`"],
    ["DirectRouteDown", "A gateway pod in the same `routingDomain` cannot be reached without the tunnel"],
    ["NodeAgentMissing", "A ready node has no ready pod of the DaemonSet"],
    ["NodesSilent", "A ready node does not reach the gateway through VXLAN"],
    ["DnsPodsMissing", "None of the cluster set's DNS pods is ready"],
    ["NotForwarded ServiceMissing", "Cluster DNS does not resolve `clusterset.local`"],
    [
      "PodsUnreachable",
      "An ordinary pod cannot connect to another cluster's DNS pod, or that pod cannot connect back",
    ],
    [
      "NotProbed",
      "Unknown: that probe has not run. The other cluster has no ready DNS pod, or a ready node has no DNS or probe pod that responds to the gateway",
    ],
    ["ExportConflict", "The clusters' exports of a Service differ"],
  ],
};

const SERVICE_EXPORT: ConditionReasons = {
  title: "ServiceExport and ServiceImport",
  introduction: "An export has the conditions `Valid`, `Ready` and `Conflict`. An import has `Ready`.",
  rows: [
    ["NoService InvalidServiceType InvalidService", "The Service is missing, or cannot be exported"],
    ["IPFamilyNotSupported", "The Service has no IPv4 endpoints"],
    ["TooLarge", "The export has more than 5 000 endpoints, or more than 16 KiB of labels and annotations"],
    ["Exported", "Every cluster's gateway has received the export, and no known export conflicts with it"],
    ["Conflict", "The export is not ready, because its condition `Conflict` is true. It is still imported"],
    [
      "Pending",
      "A cluster has not responded, there is no accepted ClusterSet, or the ClusterSetIP is not assigned yet",
    ],
    [
      "Failed",
      "The export is invalid, has endpoints outside the pod ranges, or cannot be imported into this cluster",
    ],
    ["PortConflict", "The exports have different ports; the import has their union"],
    [
      "TypeConflict SessionAffinityConflict SessionAffinityConfigConflict InternalTrafficPolicyConflict TrafficDistributionConflict LabelsConflict AnnotationsConflict",
      "The exports differ in this property, and the oldest one decides",
    ],
    ["NoReadyEndpoints", "The import is not ready, because no exporting cluster has a ready pod"],
    ["ClustersSilent", "The endpoints of every exporting cluster have expired"],
  ],
};

const API_ERRORS: ConditionReasons = {
  title: "Errors of the API server",
  introduction: "These reasons can appear in any condition.",
  rows: [
    ["Forbidden", "The operator lacks a permission"],
    ["KindMissing", "A CRD or a namespace does not exist"],
    ["NamespaceEnds", "The namespace is being deleted"],
    ["SetByAnother", "Another field manager has set a field that the operator needs"],
    ["Refused", "The object is invalid, or an immutable field has changed"],
    ["NotApplied NotKnown", "The API server has not responded; the operator retries"],
  ],
};

export const CONDITION_REASONS: readonly ConditionReasons[] = [
  READY,
  APPLIED,
  PERMITTED,
  SAFE_DEFAULTS,
  OBSERVED,
  HEALTHY,
  CONNECTED,
  EXPOSED,
  DNS_EXPOSED,
  ROUTED,
  ISOLATED,
  ROLES_CREATED,
  BACKED_UP,
  TESTED,
  EVICTABLE,
  OFFERED,
  APPLICATIONS_READY,
  PUBLISHED,
  REQUESTS,
  CLUSTER_SET,
  SERVICE_EXPORT,
  API_ERRORS,
];
