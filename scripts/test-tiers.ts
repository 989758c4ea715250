// Which test files belong to which tier, and which of them may run at the same time. Neither depends on the date or the machine.
import { globSync } from "node:fs";

/**
 * - pure: unit tests that touch no process, file or network (`npm run check`)
 * - quick: the unit tests, the simulation and MAIN_JOBS; five minutes at most, without root (`npm test`)
 * - gate: every other file outside the directories named slow, and GATE; CI runs it after the quick tier (`npm run test:gate`)
 * - integration: the files of the gate outside the directories named slow, which need no root
 * - all: every test (`npm run test:all`)
 */
export const TIERS = ["pure", "quick", "gate", "integration", "all"] as const;
export type Tier = (typeof TIERS)[number];
export const isTier = (name: string): name is Tier => TIERS.some((tier) => tier === name);

const within = (directory: string, ...names: readonly string[]): string[] =>
  names.map((name) => directory + name);

/** One test with real servers for each main job. */
const MAIN_JOBS = {
  drill: "verify/drills/slow/demo",
  failover: "strategies/transaction-replication/slow/postgresql-failover",
  "backup and restore": "engines/postgresql/backup/backup",
  rehearsal: "verify/rehearsal/mariadb",
  measurement: "verify/measure/two-locations",
};

/** The slow tests of the gate: one for each strategy, each kind of site and each part of the network. CI's time allows few more. */
const GATE = {
  "backup and restore": ["strategies/backup-restore/slow/cold-site"],
  "volume replication": ["strategies/volume-replication/slow/drill"],
  "transaction replication": within(
    "strategies/transaction-replication/slow/",
    "postgresql-drill",
    "asynchronous",
  ),
  "two sites and a witness": within("failover/slow/", "two-sites", "witness"),
  "balancer and tunnel": within("network/", "slow/routing-policies", "east-west/slow/tunnel"),
  servers: within("deploy/systemd/slow/", "production-defaults", "adopt-and-recover"),
  Kubernetes: ["deploy/kubernetes/slow/api-operator"],
  "installation and upgrade": ["deploy/packages/slow/tarball", "released/slow/upgrade"],
  "earlier releases": within("released/slow/", "agents", "commands", "flags"),
  measurement: ["verify/drills/slow/positive-controls"],
  recipes: ["docs/slow/recipe-guide"],
  rehearsals: ["verify/rehearsal/slow/damaged-backups"],
  safety: within("failover/slow/", "safety", "simulation"),
  "simulated incidents": within("failover/simulation/slow/", "incidents", "planted-bugs"),
  "failover on user data": within("failover/histories/slow/", "mariadb", "postgresql"),
};

const PURE_DIRECTORIES = within(
  "src/",
  "core/",
  "plan/",
  "checkers/",
  "failover/state-machine/",
  "failover/status/",
  "strategies/status",
  "strategies/shared/",
  "strategies/distributed/status",
  "platform/protocols/",
  "verify/evidence/",
  "storage/backup/",
);
const ARCHITECTURE = "test/architecture.test.ts";
const SIMULATION = "test/failover/simulation/";
export const isSlow = (file: string): boolean => file.includes("/slow/");

const isIn = (prefixes: readonly string[], file: string): boolean =>
  prefixes.some((prefix) => file.startsWith(prefix));

const testFile = (name: string): string => `test/${name}.test.ts`;
const MAIN_JOB_FILES = Object.values(MAIN_JOBS).map(testFile);
const GATE_FILES = Object.values(GATE).flat().map(testFile);
/** A test of the runner checks that these exist. Otherwise a renamed file would leave its tier unnoticed. */
export const LISTED_FILES: readonly string[] = [...MAIN_JOB_FILES, ...GATE_FILES];

const isQuick = (file: string): boolean =>
  MAIN_JOB_FILES.includes(file) || (!isSlow(file) && isIn(["src/", ARCHITECTURE, SIMULATION], file));
const isIntegration = (file: string): boolean => !isSlow(file) && !isQuick(file);

const BELONGS_TO: Readonly<Record<Tier, (file: string) => boolean>> = {
  pure: (file) => isIn([...PURE_DIRECTORIES, ARCHITECTURE], file),
  quick: isQuick,
  gate: (file) => isIntegration(file) || GATE_FILES.includes(file),
  integration: isIntegration,
  all: () => true,
};

export const filesOf = (tier: Tier): readonly string[] =>
  globSync(["src/**/*.test.ts", "test/**/*.test.ts"]).filter(BELONGS_TO[tier]).sort();

/** Unit tests that need a process of their own. The other unit tests share one, because starting one takes longer than they do. */
const OWN_PROCESS = [
  ...within("src/", "platform/runtime/", "platform/linux/", "failover/fence/"),
  // These compute for ten seconds or more, and the shared process uses only one core.
  ...within(
    "src/",
    "checkers/history/columns/read-registers",
    "plan/design/choose",
    "verify/drills/findings.",
  ),
];

// In the next two lists, the longest matching prefix decides. A directory does not include its slow tests.

/** These compute or wait for their own servers, and measure no time. The longest come first. */
const SIDE_BY_SIDE = [
  ...within(
    "test/",
    "failover/slow/model-checker",
    "checkers/slow/",
    "engines/postgresql/slow/versions",
    "failover/slow/simulation",
    "failover/simulation/",
    "failover/simulation/slow/",
    "released/slow/commands",
    "released/slow/flags",
    "engines/redis/slow/",
    "engines/mariadb/slow/galera-",
    "engines/mariadb/slow/replica-pair",
    "deploy/packages/slow/tarball.test",
    "deploy/packages/slow/deb",
    "verify/evidence/slow/",
    "failover/slow/status-page-browser",
    "storage/volumes/",
    "engines/conformance",
    "engines/mariadb/",
    "failover/alerts/",
    "storage/backup/",
    "verify/rehearsal/",
    "verify/proof/",
    "engines/postgresql/",
    "verify/measure/coordinator-server",
    "verify/measure/two-locations",
    "engines/targets/",
    "engines/etcd/backup/",
    "engines/files/",
    "engines/recipe/",
    "engines/etcd/space",
    "failover/",
    "strategies/",
    "platform/",
    "deploy/kubernetes/",
    "deploy/image/",
    "released/",
    "plan/",
    "cli/check",
    "cli/command-line",
    "cli/completion",
    "cli/explain",
    "cli/help",
    "cli/init",
    "checkers/",
    "verify/evidence/",
    "tooling/",
    "docs/",
  ),
  "src/",
];
/** These run sites in their own namespaces. They mostly wait, and their assertions hold at any speed. The longest come first. */
const IN_PAIRS = within(
  "test/",
  ...within("failover/slow/", "status-accuracy", "operator-interference", "workflows", "access-control"),
  ...within(
    "strategies/transaction-replication/slow/",
    "postgresql-failover",
    "asynchronous",
    "mariadb-failover",
    "replication-lag",
  ),
  "failover/histories/slow/",
  "engines/postgresql/slow/",
  "engines/mariadb/slow/",
  ...within("engines/", "postgresql/backup/slow/", "mariadb/backup/slow/"),
  // Not the upgrade: earlier releases refuse a switchover if another test's writes delay their drain by 3 s.
  ...within("released/slow/", "agents", "upgrade-members"),
  // Not the routing policies or measured latency, whose front-ends count as down if another test stalls them.
  ...within("network/slow/", "connect", "haproxy", "ipv6"),
  // Not the production defaults or the tutorial, whose clients must keep their connections under the default tolerance.
  ...within(
    "deploy/systemd/slow/",
    "upgrade-debian",
    "tutorial-debian-11",
    "adopt-and-recover",
    "adopted-servers",
    "replace-released-agents",
  ),
  ...within("failover/slow/", "two-sites", "encrypted-traffic", "switchover", "killed-agents"),
  ...within("strategies/backup-restore/slow/", "cold-site", "total-loss"),
  ...within("verify/measure/slow/", "active-active", "galera", "postgresql-pair", "patroni", "sentinel"),
  ...within("strategies/distributed/slow/", "active-active", "postgresql-bidirectional"),
  ...within("verify/drills/slow/", "partition-table", "servers-stub-agents"),
  ...within(
    "strategies/volume-replication/slow/",
    "asynchronous",
    "backup",
    "killed-agents",
    "member",
    "old-primary",
  ),
  ...within("storage/", "volumes/slow/", "backup/slow/"),
  ...within(
    "failover/slow/",
    "config",
    "restart",
    "host-names",
    "scheduled-switchover",
    "operations-obstacles",
    "unusable-databases",
  ),
  ...within("docs/slow/", "backup-guide", "restore-guide", "operations-guides"),
  "failover/fence/",
  "verify/load/",
  "network/",
  "failover/agent/",
  "strategies/distributed/versions",
  "cli/switchover-other-target",
  "verify/ledger/",
  "verify/measure/",
  "engines/",
  "deploy/systemd/",
);

export type Groups = Readonly<Record<"inOneProcess" | "sideBySide" | "inPairs" | "alone", readonly string[]>>;

/** Returns the longest prefix of the file in the list, or "" if there is none. */
const prefixIn = (prefixes: readonly string[], file: string): string =>
  prefixes
    .filter((prefix) => file.startsWith(prefix) && isSlow(prefix) === isSlow(file))
    .reduce((longest, prefix) => (prefix.length > longest.length ? prefix : longest), "");

function groupOf(file: string): keyof Groups {
  if (isIn(["src/", ARCHITECTURE], file) && !isIn(OWN_PROCESS, file)) return "inOneProcess";
  const [sideBySide, inPairs] = [prefixIn(SIDE_BY_SIDE, file), prefixIn(IN_PAIRS, file)];
  if (sideBySide === inPairs) return "alone";
  return sideBySide.length > inPairs.length ? "sideBySide" : "inPairs";
}

/** A file in no list may measure time, so it gets the machine to itself. */
export function grouped(files: readonly string[]): Groups {
  const { inOneProcess = [], sideBySide = [], inPairs = [], alone = [] } = Object.groupBy(files, groupOf);
  const inOrderOf = (prefixes: readonly string[], group: readonly string[]) =>
    group.toSorted(
      (a, b) => prefixes.indexOf(prefixIn(prefixes, a)) - prefixes.indexOf(prefixIn(prefixes, b)),
    );
  return {
    inOneProcess,
    sideBySide: inOrderOf(SIDE_BY_SIDE, sideBySide),
    inPairs: inOrderOf(IN_PAIRS, inPairs),
    alone,
  };
}
