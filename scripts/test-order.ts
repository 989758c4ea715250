// Which test files run beside others, and which come first. Everything else runs alone, one file after the other.
import { partToday } from "../test/todays-part.ts";

/**
 * They compute, or wait for servers of their own, and no time is measured in them that a neighbour could spoil. Paths begin so; those that
 * take longest come first, so that none of them is left alone at the end.
 */
const SIDE_BY_SIDE = [
  "test/engines/conformance",
  "test/engines/postgresql",
  "test/measure/joined",
  "test/engines/mariadb",
  "test/targets/",
  "test/engines/adoption-refused",
  "test/engines/release-founded",
  "test/store/",
  "test/engines/etcd-space",
  "test/agent/agent",
  "test/linux/",
  "test/recovery/",
  "test/backups/",
  "test/judges/",
  "test/evidence/",
  "test/alerts/",
  "test/integrations/",
  "test/released/",
  "test/certificates/",
  "test/operator/",
  "test/volumes/",
  "test/command-line",
  "test/history/",
  "src/",
  "test/slow/simulation",
  "test/slow/postgresql-versions",
  "test/slow/judges-exhaustive",
  "test/slow/redis-",
  "test/slow/mysql-",
  "test/slow/tarball.test",
  "test/slow/report-browser",
  "test/slow/status-page-browser",
];
/**
 * Sites in namespaces of their own. They mostly wait, and what they assert holds at any pace, so two at once take little more than one alone;
 * the longest come first.
 */
const IN_PAIRS = [
  "test/drills/",
  "test/agent/",
  "test/recovery-agent/",
  "test/lab/disks",
  "test/engines/",
  ...[
    "operators",
    "workflows",
    "asynchronous",
    "persons",
    "yours",
    "mariadb-yours",
    "mariadb-recovery",
    "upgrade",
    "adopt",
    "two-sites",
    "witness",
    "haproxy",
    "room",
    "cold-site",
    "everything-lost",
    "behind",
    "encrypted",
    "failover-slots",
    "switchover",
    "killed-agents",
    "measure-",
    "active-active",
    "partition-table",
    "postgresql-pair",
    "volume",
    "any-program",
    "backup-s",
    "backup-interrupted",
  ].map((name) => `test/slow/${name}`),
];

const placeIn = (list: readonly string[], file: string) =>
  list.findIndex((begins) => file.startsWith(begins));

/** What is in neither list has real sites and times, and the machine for itself. */
export function grouped(files: readonly string[]): Record<"sideBySide" | "inPairs" | "alone", string[]> {
  const of = (list: readonly string[], among: readonly string[]) =>
    among.filter((file) => placeIn(list, file) >= 0).sort((a, b) => placeIn(list, a) - placeIn(list, b));
  const sideBySide = of(SIDE_BY_SIDE, files);
  const others = files.filter((file) => !sideBySide.includes(file));
  const inPairs = of(IN_PAIRS, others);
  return { sideBySide, inPairs, alone: others.filter((file) => !inPairs.includes(file)) };
}

/** Of the slow ones: what a newcomer meets first, what nothing else would find, and files whose own tests take turns. */
const EVERY_DAY = [
  "backup-drill",
  "backup-histories",
  "backup-mistakes",
  "cassandra",
  "demo",
  "judges-exhaustive",
  "leftovers",
  "partition-table",
  "positive-controls",
  "postgresql-drill",
  "safety",
  "servers.test",
  "simulation",
  "switchover",
  "tarball.test",
].map((name) => `test/slow/${name}`);

const PARTS = 4;

/** The daily ones; then the others in parts, beginning with another part each day, as there may be no time for all. */
export function inTurn(files: readonly string[]): readonly (readonly string[])[] {
  const isDaily = (file: string) => EVERY_DAY.some((begins) => file.startsWith(begins));
  const others = files.filter((file) => !isDaily(file)).sort();
  const parts = Array.from({ length: PARTS }, (_, part) => others.filter((_, at) => at % PARTS === part));
  const first = partToday(PARTS);
  return [files.filter(isDaily), ...parts.slice(first), ...parts.slice(0, first)];
}
