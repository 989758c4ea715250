// What an adoption changes, for whoever has to agree to it: all of it, before the first of it is done. Pure.
import type { Plan } from "../../../domain/plan.ts";
import { AGENT_ROLE, OWN_DATABASE } from "../layout.ts";
import { withoutOwn } from "../settings.ts";
import { isFirst } from "./decide.ts";
import { innerFolder } from "./inner-folder.ts";
import type { FoundData, FoundServer } from "./found-server.ts";

/** Of a standby's earlier life: by which slot it streamed, and where it was to stop. */
const EARLIER = /^\s*(?:primary_slot_name|recovery_target\w*)\b/i;

/** Lines of postgresql.auto.conf that would win over Outlast's, or are of an earlier life. */
export const alteredOwn = (text: string): string[] => {
  const left = new Set(withoutOwn(text).split("\n"));
  return text.split("\n").filter((line) => !left.has(line) || EARLIER.test(line));
};

/** Pure. `name` of "-c name=value" and "--name=value". */
export const namesOf = (options: readonly string[]): string[] =>
  options.flatMap((word) => /^(?:--)?([\w.-]+)=/.exec(word)?.[1]?.replaceAll("-", "_") ?? []);

/** Passwords are not for a terminal. */
export const withoutPassword = (words: string): string =>
  words.replaceAll(/(password\s*=\s*)(?:'(?:[^'\\]|\\.|'')*'|\S+)/gi, "$1…");

export interface Changes {
  readonly plan: Pick<Plan, "name" | "sites" | "strategy">;
  readonly site: string;
  readonly dataFolder: string;
  readonly data: FoundData;
  readonly server: FoundServer;
  /** Other sites whose data was compared with this. */
  readonly compared: readonly string[];
}

export function changesInWords(changes: Changes): string[] {
  const { plan, site, dataFolder, data, server, compared } = changes;
  const { place, debian, running, series } = data;
  const first = isFirst(plan, site);
  const address = plan.sites.find(({ name }) => name === site)?.address ?? "";
  const how = debian === null ? "" : ` with 'pg_ctlcluster ${debian.series} ${debian.name} stop'`;
  const altered = alteredOwn(data.altered);
  const names = altered.map((line) => /^\s*(\w+)/.exec(line)?.[1] ?? "").join(", ");
  const started = namesOf(server.options).filter((name) => name !== "config_file" && name !== "hba_file");
  return [
    `PostgreSQL ${series} in ${place} becomes ${first ? `the first primary of ${plan.name}` : `a standby of ${plan.name}`}, at ${site}.`,
    running
      ? `It runs now. It is stopped in order${how}, and its clients are cut off until Outlast's agent has started it again.`
      : "It does not run now. Outlast's agent starts it.",
    "Its data, settings and access rules stay where they are:",
    `  ${place}, ${server.settings}, ${server.access}`,
    ...(data.isFixed
      ? [
          `Nothing can take that folder's place, as where a disk is mounted. So the data lies in ${innerFolder(place)} from now on, on the same disk, and a release moves it back. Your own files there are found under both names.`,
        ]
      : []),
    ...(first
      ? [
          `The role ${AGENT_ROLE} (superuser, replication) and the empty template database ${OWN_DATABASE} are added to it. The role gets in from the plan's sites only.`,
        ]
      : [
          `It streams from the plan's primary from now on${server.followed === "" ? "" : `, no longer by "${withoutPassword(server.followed)}"`}.`,
          ...(server.slot === ""
            ? []
            : [`The replication slot ${server.slot} of its old source is dropped there.`]),
        ]),
    ...(data.isRestoredCopy === true
      ? [
          "It is a restored copy and gets its original settings back: WAL archiving, subscriptions and background workers run again if the original had them. A release does not undo this.",
        ]
      : []),
    ...(altered.length === 0
      ? []
      : [`What ALTER SYSTEM has set of ${names} is taken out of postgresql.auto.conf and written down.`]),
    debian === null
      ? "See that no service of this machine starts it at boot: the agent does."
      : `Debian does not start it any more: /etc/postgresql/${debian.series}/${debian.name}/start.conf says disabled.`,
    `Clients reach it at ${address}:5432 and at its socket, no longer at other addresses${server.port === "5432" ? "" : ` or at port ${server.port}`}.`,
    ...(started.length === 0
      ? []
      : [`It was started with ${started.join(", ")}. Write into its settings what of that shall stay.`]),
    ...(data.slots.length === 0
      ? []
      : [
          `It keeps log for replication slots until somebody streams by them: ${data.slots.join(", ")}. Drop those of standbys that join the plan: SELECT pg_drop_replication_slot(NAME)`,
        ]),
    `Its log is written to ${dataFolder.replace(/\/member$/, "")}/member.log, unless its settings say otherwise.`,
    compared.length > 0
      ? `It is of the same cluster as the data of ${compared.join(" and ")}.`
      : "No other site answers yet that has data, so nobody has compared it. The agents do so before they copy anything.",
    `All of this is written down in ${dataFolder}/adopted.json, and 'outlast release --site ${site}' undoes it.`,
  ];
}
