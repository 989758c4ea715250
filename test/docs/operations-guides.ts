// Accounts for every command of the guides to operations: a test runs it from the page, or it is listed here with the test that covers it.
import { readFileSync } from "node:fs";
import { shellLinesOf } from "./markdown.ts";

export const GUIDES = [
  "outage",
  "failover",
  "operate",
  "monitoring",
  "troubleshooting",
  "route-clients",
  "security",
  "upgrade",
  "active-active",
] as const;
export type Guide = (typeof GUIDES)[number];

export interface GuideCommand {
  readonly guide: Guide;
  /** The nearest heading, which is the title before the first section. */
  readonly heading: string;
  readonly line: string;
}

export const textOf = (guide: Guide): string => readFileSync(`docs/how-to/${guide}.md`, "utf8");

export const commandsOf = (guide: Guide): GuideCommand[] =>
  textOf(guide)
    .split(/^(?=#{2,} )/m)
    .flatMap((section) => {
      const heading = /^#+ (.*)/.exec(section)?.[1] ?? "";
      return shellLinesOf(section).map((line) => ({ guide, heading, line }));
    });

/** The sections whose commands a test reads from the page and runs, except those in NOT_RUN. */
export const RUN_BY = {
  "test/docs/slow/operations-guides.test.ts": {
    outage: ["Check the status first", "Fail over manually", "Accept data loss", "Review a data loss"],
    failover: [
      "Control failover and repair standbys",
      "Stop short network blips from causing a failover",
      "Pause automatic failover",
      "Switchover and failback",
      "Schedule a switchover",
      "Fence a site",
      "Reinitialise a standby",
      "After restoring the consensus store",
    ],
    operate: [
      "Run your own databases",
      "Change settings",
      "Edit configuration files",
      "Rolling restart",
      "Rotate credentials",
    ],
    monitoring: ["What is my RPO right now?", "Read the status", "Prometheus"],
    troubleshooting: ["Troubleshooting", "etcd is full"],
    "route-clients": ["Run the global load balancer"],
  },
  "test/engines/postgresql/slow/upgrade.test.ts": {
    upgrade: ["Minor upgrade", "Stop the cluster", "Run pg_upgrade", "Start the new version", "Roll back"],
  },
  "test/deploy/systemd/slow/upgrade-debian.test.ts": {
    upgrade: ["Upgrade a standby", "Switch over and rebuild indexes"],
  },
  "test/deploy/systemd/slow/servers.test.ts": { upgrade: ["Upgrade Outlast"] },
  "test/failover/slow/forced-recovery.test.ts": { outage: ["The majority is lost"] },
  "test/engines/mariadb/divergent-replay.test.ts": { failover: ["Recover divergent writes"] },
  "test/engines/mariadb/slow/unique-values.test.ts": {
    failover: ["Read a data directory that was set aside"],
  },
  "test/docs/security-guide.test.ts": {
    security: ["The join token", "Users and roles", "Renew certificates", "Revoke a certificate"],
  },
} as const satisfies Record<string, Partial<Record<Guide, readonly string[]>>>;
export type Runner = keyof typeof RUN_BY;

export interface NotRun {
  readonly needs: string;
  /** The test that runs the same commands, with its own names and paths. */
  readonly coveredBy: string;
  /** What that test leaves out, if it does not run the commands themselves. */
  readonly gap?: string;
  readonly lines: readonly string[];
}

export const NOT_RUN: readonly NotRun[] = [
  {
    needs: "systemd",
    coveredBy: "test/deploy/systemd/slow/servers.test.ts",
    gap: "reads the journal of the balancer's unit instead of the agent's",
    lines: ["systemctl reload outlast-agent", "journalctl -u outlast-agent"],
  },
  {
    needs: "a cluster that runs this plan",
    coveredBy: "test/failover/slow/apply.test.ts",
    lines: ["outlast apply -f ledger.yaml"],
  },
  {
    needs: "two sites",
    coveredBy: "test/failover/slow/two-sites.test.ts",
    lines: ['outlast failover --to frankfurt --lost paris --reason "paris is powered off"'],
  },
  {
    needs: "MariaDB",
    coveredBy: "test/engines/mariadb/slow/user-databases.test.ts",
    gap: "connects to that socket as root with a driver instead of the mariadb client",
    lines: ["mariadb --socket=DIR/member/socket/mariadb.sock --user=root"],
  },
  {
    needs: "a running workload of release 0.1.0",
    coveredBy: "test/released/slow/secure.test.ts",
    gap: "writes the token's file instead of running install",
    lines: [
      "(umask 077; outlast certificates token --create -f plan.yaml > join-token)",
      "outlast install --site frankfurt -f plan.yaml --join join-token",
      "outlast secure -f plan.yaml",
    ],
  },
  {
    needs: "a running etcd",
    coveredBy: "test/platform/certificates/enable-etcd-tls.test.ts",
    gap: "calls the command's function instead of the command line",
    lines: ["outlast certificates adopt -f plan.yaml"],
  },
  {
    needs: "a lab with a PostgreSQL pair",
    coveredBy: "test/strategies/distributed/slow/active-active.test.ts",
    gap: "runs the same drill in process instead of through the command line",
    lines: ["outlast demo active-active", "outlast drill run cut-pair -f examples/active-active.yaml"],
  },
  {
    needs: "a PostgreSQL pair",
    coveredBy: "test/strategies/distributed/slow/postgresql-bidirectional.test.ts",
    lines: ["outlast check --pair postgres://a.example.com/shop postgres://b.example.com/shop"],
  },
  {
    needs: "two PostgreSQL servers that replicate to each other",
    coveredBy: "test/verify/measure/slow/active-active.test.ts",
    lines: [
      "outlast measure --site paris=postgres://app@pg-paris/shop --site rome=postgres://app@pg-rome/shop --fault ./partition.sh --heal ./reconnect.sh --hold 30s",
      "outlast measure clean --site paris=postgres://app@pg-paris/shop --site rome=postgres://app@pg-rome/shop",
    ],
  },
  {
    needs: "Cassandra",
    coveredBy: "test/strategies/distributed/slow/cassandra-drill.test.ts",
    gap: "checks the plan only as the first step of the drill",
    lines: [
      "outlast check -f examples/cassandra.yaml",
      "outlast drill run lose-site -f examples/cassandra.yaml",
    ],
  },
  {
    needs: "Cassandra",
    coveredBy: "test/strategies/distributed/slow/cassandra-faults.test.ts",
    gap: "partitions the sites in process instead of running isolate-site",
    lines: [
      "outlast drill run isolate-site --site paris --hold 60 -f examples/cassandra.yaml",
      "outlast drill partition-table -f examples/cassandra.yaml --before 60",
      "outlast repair -f plan.yaml",
    ],
  },
];

export const isListedAsNotRun = (line: string): boolean => NOT_RUN.some(({ lines }) => lines.includes(line));

/** The commands that this test must run, in the order of the pages. */
export function commandsFor(runner: Runner): GuideCommand[] {
  const sections: Partial<Record<Guide, readonly string[]>> = RUN_BY[runner];
  return GUIDES.flatMap(commandsOf).filter(
    ({ guide, heading, line }) => sections[guide]?.includes(heading) === true && !isListedAsNotRun(line),
  );
}

export const nameOf = ({ guide, heading, line }: GuideCommand): string => `${guide}.md, ${heading}: ${line}`;
