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
export function readPageFor(
  path: string,
  postgresqlVersion: string,
  text = readFileSync(path, "utf8"),
): string {
  const written = /engine: postgresql, version: "(\d+)"/.exec(text)?.[1];
  if (written === undefined) throw new Error(`${path} has no plan with a PostgreSQL version`);
  return text.replaceAll(new RegExp(`(?<![\\w.])${written}(?![\\w.])`, "g"), postgresqlVersion);
}

export interface ServersPages {
  readonly tutorial: readonly ManualCommand[];
  readonly installGuide: readonly ManualCommand[];
  /** The tutorial's plan, then with the guide's gateway, and then with its added site too. */
  readonly plans: readonly [string, string, string];
  /** The statements that create the tutorial's database. */
  readonly sql: string;
}

/** Appends the lists in the `spec` of an excerpt to those of the plan. */
function extendPlan(plan: string, excerpt: string): string {
  const document = parse(plan);
  for (const [key, items] of Object.entries<unknown[]>(parse(excerpt).spec))
    document.spec[key] = [...(document.spec[key] ?? []), ...items];
  return stringify(document);
}

export function readServersPages(postgresqlVersion = "17"): ServersPages {
  const tutorial = readPageFor("docs/tutorials/postgresql-on-three-servers.md", postgresqlVersion);
  const guide = readFileSync("docs/how-to/install.md", "utf8");
  const [[first = ""], [gateway = "", site = ""]] = [manualPlans(tutorial), manualPlans(guide)];
  // The cluster is upgraded between the switchover for maintenance and the addition of a site.
  const installGuide = manualCommands(guide);
  const upgrade = manualCommands(readFileSync("docs/how-to/upgrade.md", "utf8")).filter(
    ({ heading }) => heading === "Upgrade Outlast",
  );
  const upgradeAt = installGuide.findIndex(({ heading }) => heading === "Add a site");
  const withGateway = extendPlan(first, gateway);
  return {
    tutorial: manualCommands(tutorial),
    installGuide: installGuide.toSpliced(upgradeAt, 0, ...upgrade),
    plans: [first, withGateway, extendPlan(withGateway, site)],
    sql: blocksOf(tutorial, "sql").join(""),
  };
}

/** Maps the name of each site in a plan to its address. */
export function siteAddresses(plan: string): Readonly<Record<string, string>> {
  const { spec } = parse(plan) as { spec: { sites: { name: string; address: string }[] } };
  return Object.fromEntries(spec.sites.map(({ name, address }) => [name, address]));
}
