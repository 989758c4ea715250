// Test cases for the alert rules, evaluated by promtool: the series of a healthy workload, and the values that change
// during each fault.
const SITES = ["paris", "frankfurt", "london"] as const;
export type Series = Readonly<Record<string, number | null>>;

const at = (site: string, index: number) =>
  `site="${site}",job="outlast-agent",instance="10.77.${index + 1}.1:7400"`;
/** The name of one agent's series. */
export const agentSeries = (name: string, site: (typeof SITES)[number], more = ""): string =>
  `${name}{${at(site, SITES.indexOf(site))}${more}}`;
const up = (index: number) => `up{job="outlast-agent",instance="10.77.${index + 1}.1:7400"}`;

const everywhere = (name: string, value: number): Series =>
  Object.fromEntries(SITES.map((site) => [agentSeries(name, site), value]));
const workload = (name: string, labels = ""): string => `${name}{job="outlast-status"${labels}}`;

const STATUS: Series = {
  'up{job="outlast-status"}': 1,
  [workload("outlast_survivable_failures", ',domain="site"')]: 1,
  [workload("outlast_survivable_failures_at_most", ',domain="site"')]: 1,
  [workload("outlast_survivable_failures_promised", ',domain="site"')]: 1,
  [workload("outlast_condition", ',type="Protected",status="False"')]: 0,
  [workload("outlast_condition", ',type="PeerReady",status="False"')]: 0,
};

const MEMBERS: Series = {
  [up(0)]: 1,
  [up(1)]: 1,
  [up(2)]: 1,
  ...everywhere("outlast_able_to_commit", 1),
  ...everywhere("outlast_member_up", 1),
  ...everywhere("outlast_member_in_contact", 1),
  ...everywhere("outlast_epoch", 7),
};

/** A workload whose engine runs its own consensus. */
export const DISTRIBUTED: Series = { ...STATUS, ...MEMBERS };

/** paris is the primary. */
export const REPLICATED: Series = {
  ...DISTRIBUTED,
  [agentSeries("outlast_able_to_commit", "frankfurt")]: 0,
  [agentSeries("outlast_able_to_commit", "london")]: 0,
  ...everywhere("outlast_epoch_opened", 1),
  ...everywhere("outlast_is_primary", 0),
  [agentSeries("outlast_is_primary", "paris")]: 1,
  ...everywhere("outlast_fence_open", 0),
  [agentSeries("outlast_fence_open", "paris")]: 1,
  ...everywhere("outlast_lease_age_seconds", 0.1),
  ...everywhere("outlast_lease_lifetime_seconds", 1),
  ...everywhere("outlast_store_member_in_contact", 1),
  ...everywhere("outlast_store_read_age_seconds", 0.05),
  ...everywhere("outlast_paused", 0),
  ...everywhere("outlast_distrusts_store", 0),
  ...everywhere("outlast_workflow_running", 0),
  [agentSeries("outlast_synchronous_standbys_spare", "paris")]: 1,
  [agentSeries("outlast_synchronous_standbys_needed", "paris")]: 1,
  [agentSeries("outlast_standby_streaming", "paris", ',standby="frankfurt"')]: 1,
  [agentSeries("outlast_standby_streaming", "paris", ',standby="london"')]: 1,
  [agentSeries("outlast_standby_lag_seconds", "paris", ',standby="frankfurt"')]: 0,
  [agentSeries("outlast_standby_lag_seconds", "paris", ',standby="london"')]: 0.01,
  [workload("outlast_lag_bound_seconds")]: 10,
};

export interface RuleCase {
  readonly healthy: Series;
  /** A null value means that the series is no longer reported. */
  readonly fault: Series;
  /** The rule's `for` duration plus a margin. */
  readonly firesWithinS: number;
}

const replicated = (fault: Series, firesWithinS = 5): RuleCase => ({
  healthy: REPLICATED,
  fault,
  firesWithinS,
});
const distributed = (fault: Series): RuleCase => ({ healthy: DISTRIBUTED, fault, firesWithinS: 5 });

/** A balancer's series of 0 or 1, which has the other value during the fault. */
function balancerCase(name: string, labels: string, healthy: 0 | 1, firesWithinS: number): RuleCase {
  const series = `${name}{job="outlast-balancer",instance="10.77.1.1:7500"${labels}}`;
  return { healthy: { [series]: healthy }, fault: { [series]: 1 - healthy }, firesWithinS };
}

const tunnelSeries = (name: string, labels = ""): string =>
  `${name}{job="outlast-tunnel",instance="198.19.0.1:7421",member="paris"${labels}}`;
const tunnelLink = (peer: string, isUp: 0 | 1, receivedBytes: number): Series => ({
  [tunnelSeries("outlast_tunnel_link_up", `,peer="${peer}"`)]: isUp,
  [tunnelSeries("outlast_tunnel_link_received_bytes_total", `,peer="${peer}"`)]: receivedBytes,
});
/** One gateway was never deployed, and a workstation is switched off. */
const TUNNEL: Series = {
  'up{job="outlast-tunnel"}': 1,
  [tunnelSeries("outlast_tunnel_healthy")]: 1,
  ...tunnelLink("london", 1, 900),
  ...tunnelLink("gateway/paris/0", 1, 900),
  ...tunnelLink("gateway/eu-west", 0, 0),
  ...tunnelLink("host/admin", 0, 900),
};
const tunnel = (fault: Series, firesWithinS: number): RuleCase => ({ healthy: TUNNEL, fault, firesWithinS });

/** A database file may be large; only the space in use counts. */
const QUOTA_SERIES: Series = Object.fromEntries(
  SITES.flatMap((site) => [
    [agentSeries("outlast_database_full", site, ',database="store"'), 0],
    [agentSeries("outlast_database_bytes", site, ',database="store"'), 6e9],
    [agentSeries("outlast_database_in_use_bytes", site, ',database="store"'), 2e6],
    [agentSeries("outlast_database_quota_bytes", site, ',database="store"'), 8_589_934_592],
  ]),
);
const quotaCase = (fault: Series, firesWithinS: number): RuleCase => ({
  healthy: QUOTA_SERIES,
  fault,
  firesWithinS,
});

/** Removes every series of a site's agent, as when the agent is down. */
const agentDown = (site: (typeof SITES)[number]): Series => ({
  ...Object.fromEntries(
    Object.keys(REPLICATED)
      .filter((name) => name.includes(`{${at(site, SITES.indexOf(site))}`))
      .map((name) => [name, null]),
  ),
  [up(SITES.indexOf(site))]: 0,
});

const DAY_S = 86_400; // promtool's clock begins at 0

const ofBackups = (series: Series): Series =>
  Object.fromEntries(
    Object.entries(series).map(([name, value]) => [`${name}{job="outlast-backups"}`, value]),
  );
const BACKUPS = ofBackups({
  outlast_backups: 3,
  outlast_backup_age_seconds: 30,
  outlast_backup_recovery_point_seconds: 60,
  outlast_backup_proof_age_seconds: 90,
  outlast_backup_proof_interval_seconds: 100,
});
const backups = (fault: Series, firesWithinS: number): RuleCase => ({
  healthy: BACKUPS,
  fault: ofBackups(fault),
  firesWithinS,
});

const listedProblem = (severity: string, firesWithinS: number): RuleCase => ({
  healthy: {},
  fault: {
    [workload("outlast_problem", `,subject="backups",code="VERIFY_FAILED",severity="${severity}"`)]: 1,
  },
  firesWithinS,
});

const proofProblem = (code: string, severity: string): RuleCase => ({
  healthy: {},
  fault: { [workload("outlast_problem", `,subject="proof",code="${code}",severity="${severity}"`)]: 1 },
  firesWithinS: 32,
});

export const RULE_CASES: Readonly<Record<string, readonly RuleCase[]>> = {
  OutlastAgentDown: [replicated(agentDown("london"))],
  OutlastStatusDown: [replicated({ 'up{job="outlast-status"}': 0 })],
  OutlastMemberDown: [
    replicated({
      [agentSeries("outlast_member_up", "london")]: 0,
      [agentSeries("outlast_member_in_contact", "london")]: 0,
    }),
  ],
  OutlastMemberCutOff: [distributed({ [agentSeries("outlast_member_in_contact", "london")]: 0 })],
  OutlastNoSpareMember: [
    distributed({ [agentSeries("outlast_member_in_contact", "london")]: 0 }),
    distributed({ [agentSeries("outlast_member_in_contact", "london")]: null, [up(2)]: 0 }),
    distributed(everywhere("outlast_member_in_contact", 0)),
  ],
  OutlastStandbyNotStreaming: [
    replicated({ [agentSeries("outlast_standby_streaming", "paris", ',standby="london"')]: 0 }),
  ],
  OutlastNoSpareStandby: [replicated({ [agentSeries("outlast_synchronous_standbys_spare", "paris")]: 0 })],
  OutlastLagOverBound: [
    replicated({ [agentSeries("outlast_standby_lag_seconds", "paris", ',standby="london"')]: 11 }),
  ],
  OutlastStoreMemberDown: [replicated({ [agentSeries("outlast_store_member_in_contact", "london")]: 0 })],
  OutlastStoreNoSpareMember: [
    replicated({ [agentSeries("outlast_store_member_in_contact", "london")]: 0 }),
    replicated(agentDown("london")),
    replicated(everywhere("outlast_store_member_in_contact", 0)),
  ],
  OutlastStoreNotRead: [replicated({ [agentSeries("outlast_store_read_age_seconds", "paris")]: 4 })],
  OutlastStoreDistrusted: [replicated({ [agentSeries("outlast_distrusts_store", "paris")]: 1 })],
  OutlastNobodyCanCommit: [
    replicated({ [agentSeries("outlast_able_to_commit", "paris")]: 0 }),
    replicated({ ...agentDown("paris"), ...agentDown("frankfurt"), ...agentDown("london") }),
  ],
  OutlastDatabaseFull: [
    quotaCase({ [agentSeries("outlast_database_full", "london", ',database="store"')]: 1 }, 5),
    quotaCase(
      Object.fromEntries(
        SITES.map((site) => [agentSeries("outlast_database_full", site, ',database="store"'), 1]),
      ),
      5,
    ),
  ],
  OutlastDatabaseFillsUp: [
    quotaCase({ [agentSeries("outlast_database_in_use_bytes", "london", ',database="store"')]: 7e9 }, 63),
    quotaCase({ [agentSeries("outlast_database_bytes", "london", ',database="store"')]: 8.2e9 }, 63),
  ],
  OutlastCertificateEndsSoon: [
    {
      healthy: everywhere("outlast_certificate_end_timestamp_seconds", 40 * DAY_S),
      fault: { [agentSeries("outlast_certificate_end_timestamp_seconds", "london")]: 20 * DAY_S },
      firesWithinS: 63,
    },
  ],
  OutlastLeaseNotRenewed: [replicated({ [agentSeries("outlast_lease_age_seconds", "frankfurt")]: 1.5 })],
  OutlastPrimaryFenceClosed: [
    replicated({
      [agentSeries("outlast_fence_open", "paris")]: 0,
      [agentSeries("outlast_able_to_commit", "paris")]: 0,
    }),
  ],
  OutlastTwoFencesOpen: [replicated({ [agentSeries("outlast_fence_open", "london")]: 1 })],
  OutlastEpochsDisagree: [
    replicated({
      [agentSeries("outlast_epoch", "frankfurt")]: 8,
      [agentSeries("outlast_epoch", "london")]: 8,
    }),
  ],
  OutlastTakeoverStuck: [replicated(everywhere("outlast_epoch_opened", 0), 12)],
  OutlastPausedTooLong: [replicated(everywhere("outlast_paused", 1), 902)],
  OutlastWorkflowTooLong: [replicated(everywhere("outlast_workflow_running", 1), 602)],
  OutlastPromiseNotKept: [
    replicated({
      [workload("outlast_survivable_failures", ',domain="site"')]: 0,
      [workload("outlast_survivable_failures_at_most", ',domain="site"')]: 0,
    }),
  ],
  OutlastPromiseUnknown: [replicated({ [workload("outlast_survivable_failures", ',domain="site"')]: 0 })],
  OutlastNotProtected: [
    replicated({ [workload("outlast_condition", ',type="Protected",status="False"')]: 1 }),
  ],
  OutlastPeerNotReady: [
    replicated({ [workload("outlast_condition", ',type="PeerReady",status="False"')]: 1 }),
  ],
  OutlastReadinessNotVerified: [
    {
      healthy: { [workload("outlast_condition", ',type="PeerReady",status="Unknown"')]: 0 },
      fault: { [workload("outlast_condition", ',type="PeerReady",status="Unknown"')]: 1 },
      firesWithinS: 32,
    },
  ],
  OutlastBalancerDown: [balancerCase("up", "", 1, 32)],
  OutlastDnsProviderFailing: [
    balancerCase("outlast_balancer_provider_published", ',provider="route53/Z1"', 1, 122),
  ],
  OutlastSiteDrained: [balancerCase("outlast_balancer_site_drained", ',place="paris"', 0, 902)],
  OutlastTunnelDown: [tunnel({ 'up{job="outlast-tunnel"}': 0 }, 32)],
  OutlastTunnelLinkDown: [tunnel(tunnelLink("london", 0, 0), 12)],
  OutlastTunnelGatewayLinkDown: [tunnel(tunnelLink("gateway/paris/0", 0, 900), 62)],
  OutlastTunnelProblem: [tunnel({ [tunnelSeries("outlast_tunnel_healthy")]: 0 }, 62)],
  OutlastBackupStatusDown: [
    {
      healthy: { 'up{job="outlast-backups"}': 1 },
      fault: { 'up{job="outlast-backups"}': 0 },
      firesWithinS: 302,
    },
  ],
  OutlastProofFailed: [proofProblem("PROOF_FAILED", "failing")],
  OutlastProofOverdue: [proofProblem("PROOF_OVERDUE", "failing")],
  OutlastProofOutdated: [proofProblem("PROOF_OUTDATED", "unknown")],
  OutlastProblem: [listedProblem("failing", 62)],
  OutlastCheckNotRun: [listedProblem("unknown", 302)],
  OutlastWarning: [listedProblem("warning", 1_802)],
  OutlastBackupLate: [backups({ outlast_backup_age_seconds: 61 }, 62)],
  OutlastNoBackup: [backups({ outlast_backups: 0 }, 302)],
  OutlastBackupNotProven: [
    backups({ outlast_backup_proof_age_seconds: 160 }, 602),
    backups({ outlast_backup_proof_age_seconds: null }, 602),
  ],
};

/** Faults that must not trigger the given alert. */
export const UNRELATED_FAULTS: readonly {
  readonly alert: string;
  readonly fault: Series;
  readonly why: string;
}[] = [
  {
    alert: "OutlastPrimaryFenceClosed",
    why: "a primary that was replaced while it was cut off",
    fault: {
      [agentSeries("outlast_fence_open", "paris")]: 0,
      [agentSeries("outlast_epoch", "frankfurt")]: 8,
      [agentSeries("outlast_epoch", "london")]: 8,
    },
  },
  {
    alert: "OutlastLeaseNotRenewed",
    why: "an agent that can't read the store",
    fault: {
      [agentSeries("outlast_lease_age_seconds", "london")]: 9,
      [agentSeries("outlast_store_read_age_seconds", "london")]: 9,
    },
  },
  {
    alert: "OutlastNoSpareMember",
    why: "one member of a replicated workload",
    fault: { [agentSeries("outlast_member_in_contact", "london")]: 0 },
  },
];
