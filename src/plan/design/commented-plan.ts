// Writes a plan for people to edit: no keys that follow from others, and a comment on each choice.
// Comments are attached to the YAML document, so no text in them can become part of the plan. Pure.
import { Document, isCollection, isMap, isNode, isScalar, isSeq, parse } from "yaml";
import type { Plan } from "../../core/plan/plan.ts";
import { backupSchemesOf } from "../../storage/backup/drivers.ts";
import { formatPlan } from "../format.ts";
import { missingBackup } from "../missing-backup.ts";
import { parsePlan } from "../parse.ts";

/** These follow from other keys in the plans that `deriveVariant` makes from requirements. */
const OMITTED = [
  "regions",
  "workload.replicas",
  "balancer.port",
  "balancer.virtualAddress",
  "balancer.health.http",
];
const ON_ONE_LINE = [
  "strategy.candidates",
  "balancer.policy",
  "balancer.dns",
  "balancer.health",
  "backup.keep",
  "backup.restoreTest",
];

/** By path below `spec`. A comment appears only if the plan has the key. */
const COMMENTS: Readonly<Record<string, string>> = {
  sites:
    "A lab assigns addresses. To install on servers, add each site's address. A witness only votes, and holds no data.",
  links: "A lab emulates these round trips.",
  clientRoundTrip: "from clients to their local site",
  "workload.databases": "you manage the databases, roles and settings",
  "workload.dataSize": "used to estimate restores",
  "workload.changeRate": "log volume, compared with the links' bandwidth",
  "workload.electionTimeout": "how long the leader may be silent before an election",
  "strategy.acknowledgements": "synchronous standbys required per commit",
  "strategy.acknowledgeFrom": "a standby in the primary's own region cannot acknowledge a commit",
  "strategy.size": "of the volume at each site",
  "strategy.interval": "between snapshots",
  "strategy.candidates": "promotion order",
  "strategy.trigger": "automatic, or human if an operator starts every failover",
  "strategy.whenReplicaLost": "if the standby fails, continue without it or block writes",
  "strategy.conflicts": "resolves concurrent writes to one row",
  "strategy.level": "the replicas that a request waits for",
  certificates: "TLS between all sites",
  objectives: "A drill passes only if it measures at most this downtime (RTO) and data loss (RPO).",
  "balancer.hostname": "replace with the name that clients connect to",
  "balancer.health": "a site is down after `fall` failed checks",
  "backup.source": "replace with your server; the password does not belong here",
  "backup.repository":
    "replace with a location outside all sites; if another tool takes the backups, write only external: true",
  "backup.every": "between base backups",
  "backup.rpo": "the maximum age of the newest data in the repository",
};

export interface PlanComments {
  /** The lines at the top of the file. */
  readonly header?: readonly string[];
  /** By index in `spec.links`. */
  readonly links?: readonly (string | null)[];
}

/** Replaces control characters and line separators, which a database or a file name can contain. */
export const printable = (text: string): string => text.replaceAll(/[\p{C}\p{Zl}\p{Zp}]/gu, "?");

const commentOf = (...lines: readonly string[]): string =>
  lines.map((line) => ` ${printable(line)}`).join("\n");
const pathOf = (key: string): string[] => ["spec", ...key.split(".")];

/** A short value has its comment beside it, and a block has it above. */
function addComment(document: Document, key: string, text: string): void {
  const path = pathOf(key);
  const parent = document.getIn(path.slice(0, -1), true);
  const pair = isMap(parent)
    ? parent.items.find((item) => isScalar(item.key) && item.key.value === path.at(-1))
    : undefined;
  if (!isNode(pair?.key) || !isNode(pair.value)) return;
  if (isCollection(pair.value) && pair.value.flow !== true) pair.key.commentBefore = commentOf(text);
  else pair.value.comment = commentOf(text);
}

/** Returns `plan` unchanged if its engine or strategy does not support the value. */
function withValueIfValid(plan: Plan, key: string, value: string | object): Plan {
  const document = new Document(parse(formatPlan(plan)));
  document.setIn(pathOf(key), value);
  document.deleteIn(pathOf("balancer.port"));
  const parsed = parsePlan(document.toString(), plan.name);
  return "plan" in parsed ? parsed.plan : plan;
}

/** Adds `databases: yours` and `certificates: required`, each if the engine and strategy support it. */
export const withUserDatabasesAndTls = (plan: Plan): Plan =>
  withValueIfValid(withValueIfValid(plan, "workload.databases", "yours"), "certificates", "required");

/** Adds the backups that the user's own data needs. PostgreSQL with a join token needs only the repository. */
export function withBackups(plan: Plan): Plan {
  if (missingBackup(plan) === null) return plan;
  const { name, workload, balancer, certificates } = plan;
  const [scheme] = backupSchemesOf(workload.engine);
  if (scheme === undefined) return plan;
  return withValueIfValid(plan, "backup", {
    ...(workload.engine === "postgresql" ? {} : { source: `${scheme}://backup@${balancer.hostname}` }),
    repository: `sftp:backup@vault.example.test:/${name}`,
    ...(certificates === "required" ? {} : { passwordFile: "/etc/outlast/backup.password" }),
    restoreTest: {},
  });
}

export function commentedPlan(plan: Plan, { header = [], links = [] }: PlanComments = {}): string {
  // kubectl and Ansible read YAML 1.1, in which an unquoted name such as no or on is a boolean.
  const document = new Document(parse(formatPlan(plan)), { compat: "yaml-1.1" });
  for (const key of OMITTED) document.deleteIn(pathOf(key));
  const itemsOf = (key: string): unknown[] => {
    const list = document.getIn(pathOf(key), true);
    return isSeq(list) ? list.items : [];
  };
  const short = [
    ...["sites", "links", "objectives"].flatMap(itemsOf),
    ...ON_ONE_LINE.map((key) => document.getIn(pathOf(key), true)),
  ];
  for (const node of short) if (isCollection(node)) node.flow = true;
  for (const [key, text] of Object.entries(COMMENTS)) addComment(document, key, text);
  for (const [index, node] of itemsOf("links").entries()) {
    const text = links[index] ?? null;
    if (isNode(node) && text !== null) node.comment = commentOf(text);
  }
  if (header.length > 0) document.commentBefore = commentOf(...header);
  return document.toString({ lineWidth: 0 });
}
