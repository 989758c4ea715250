// Extracts the commands and plans of a manual page, in the page's order.
import { readFileSync } from "node:fs";
import { parse, stringify } from "yaml";
import { blocksIn, blocksOf } from "../../docs/markdown.ts";

export interface ManualCommand {
  /** The heading of the command's section. */
  readonly heading: string;
  /** "each" means every server. */
  readonly server: string;
  readonly command: string;
}

interface PlanParts {
  readonly spec: { readonly sites: readonly unknown[]; readonly links: readonly unknown[] };
}

export interface ManualPage {
  readonly typed: readonly ManualCommand[];
  /** The initial plan, and the plan with the added site. */
  readonly plans: readonly [string, string];
}

/**
 * Returns the commands of a page's `sh` blocks that follow a comment `# On SERVER` or `# On every server`, each with its nearest heading.
 * Blocks without such a comment are examples, and are left out.
 */
export function manualCommands(text: string): readonly ManualCommand[] {
  const typed: ManualCommand[] = [];
  for (const { heading, language, body } of blocksIn(text)) {
    if (language !== "sh") continue;
    let server: string | undefined;
    for (const line of body.trimEnd().split("\n")) {
      const named = /^# On (every server|[a-z]+)$/.exec(line)?.[1];
      if (named !== undefined) server = named === "every server" ? "each" : named;
      else if (line.startsWith("#"))
        throw new Error(`the comment "${line}" under ${heading} names no server`);
      else if (server !== undefined) typed.push({ heading, server, command: line });
    }
  }
  return typed;
}

export const manualPlans = (text: string): readonly string[] => blocksOf(text, "yaml");

/** Reads a page as a reader with another major version of PostgreSQL does, who replaces the one in its plan. */
export function readPageFor(path: string, postgresqlVersion: string): string {
  const text = readFileSync(path, "utf8");
  const written = /engine: postgresql, version: "(\d+)"/.exec(text)?.[1];
  if (written === undefined) throw new Error(`${path} has no plan with a PostgreSQL version`);
  return text.replaceAll(new RegExp(`(?<![\\w.])${written}(?![\\w.])`, "g"), postgresqlVersion);
}

export const SERVERS_TUTORIAL = "docs/tutorials/postgresql-on-three-servers.md";

export function readServersPage(postgresqlVersion?: string): ManualPage {
  const text =
    postgresqlVersion === undefined
      ? readFileSync(SERVERS_TUTORIAL, "utf8")
      : readPageFor(SERVERS_TUTORIAL, postgresqlVersion);
  const typed = manualCommands(text);
  const [first = "", added = ""] = manualPlans(text);
  const plan = parse(first) as PlanParts;
  const more = parse(added) as PlanParts;
  const together = {
    ...plan,
    spec: {
      ...plan.spec,
      sites: [...plan.spec.sites, ...more.spec.sites],
      links: [...plan.spec.links, ...more.spec.links],
    },
  };
  return { typed, plans: [first, stringify(together)] };
}

/** Maps the name of each site in a plan to its address. */
export function siteAddresses(plan: string): Readonly<Record<string, string>> {
  const { spec } = parse(plan) as { spec: { sites: { name: string; address: string }[] } };
  return Object.fromEntries(spec.sites.map(({ name, address }) => [name, address]));
}
