// Checks the rules of a rehearsal file that concern more than one value. Pure.
import { inDependencyOrder } from "../../core/backup.ts";
import { didYouMean } from "../../core/text/suggest.ts";
import type { YamlPath } from "../../platform/yaml/finding.ts";
import { BACKUP_LOCATION_FORMS, parseBackupLocation } from "../../storage/backup/dumps/location.ts";
import type { RehearsalDocument } from "./schema.ts";

type Spec = RehearsalDocument["spec"];
export type RuleViolation = readonly [path: YamlPath, message: string];

const keysSetIn = (entry: Readonly<Record<string, unknown>>, keys: readonly string[]): string[] =>
  keys.filter((key) => entry[key] !== undefined);

function* sourceViolations(spec: Spec): Generator<RuleViolation> {
  if (spec.databases.length + spec.directories.length === 0)
    yield [[], "a rehearsal needs at least one entry in databases or directories"];
  for (const section of ["databases", "directories"] as const)
    for (const [index, { from }] of spec[section].entries())
      if (from !== undefined && parseBackupLocation(from, null, {}) === null)
        yield [[section, index, "from"], `expected ${BACKUP_LOCATION_FORMS}`];
  for (const [index, entry] of spec.databases.entries())
    if (keysSetIn(entry, ["from", "fetch"]).length !== 1)
      yield [["databases", index], "a database needs exactly one of from and fetch"];
}

function* duplicateNames(spec: Spec): Generator<RuleViolation> {
  const names = new Set<string>();
  for (const section of ["databases", "directories", "services"] as const)
    for (const [index, { name }] of spec[section].entries()) {
      if (names.has(name)) yield [[section, index, "name"], `the name "${name}" is already in use`];
      names.add(name);
    }
}

function* serviceViolations({ services, databases, directories }: Spec): Generator<RuleViolation> {
  const names = [...services, ...databases, ...directories].map(({ name }) => name);
  for (const [index, { once, ready, after }] of services.entries()) {
    const at = ["services", index];
    if (once && ready !== undefined)
      yield [[...at, "ready"], "a command with 'once: true' is ready when it exits: remove this key"];
    if (!once && keysSetIn(ready ?? {}, ["http", "port", "command", "running"]).length !== 1)
      yield [
        [...at, "ready"],
        "a service needs 'ready' with one of http, port, command or running; a command that exits needs 'once: true'",
      ];
    for (const name of after.filter((each) => !names.includes(each)))
      yield [[...at, "after"], `there is no service "${name}"${didYouMean(name, names)}`];
  }
  if (servicesInOrder({ services }) === null) {
    const blocked = services.filter((service) => dependsOn(service.name, service.name, services));
    yield [
      ["services"],
      `these services depend on each other in a cycle: ${blocked.map(({ name }) => name).join(", ")}`,
    ];
  }
}

function dependsOn(from: string, target: string, services: Spec["services"]): boolean {
  const reached = new Set(services.find(({ name }) => name === from)?.after);
  for (const each of reached)
    for (const next of services.find(({ name }) => name === each)?.after ?? []) reached.add(next);
  return reached.has(target);
}

/** Databases and directories are ready before any service starts, so a dependency on them has no effect. Null if there is a cycle. */
export const servicesInOrder = ({ services }: Pick<Spec, "services">) =>
  inDependencyOrder(
    services.map((service) => ({
      ...service,
      after: service.after.filter((each) => services.some(({ name }) => name === each)),
    })),
  );

const KEYS_OF_CHECK = {
  sql: ["server"],
  http: ["status", "contains"],
  command: ["directory", "environmentFile"],
} as const;

function* checkViolations({ checks, databases }: Spec): Generator<RuleViolation> {
  const servers = databases.map(({ name }) => name);
  for (const [index, check] of checks.entries()) {
    const at = ["checks", index];
    const kinds = keysSetIn(check, Object.keys(KEYS_OF_CHECK));
    if (kinds.length !== 1) {
      yield [at, "a check needs exactly one of sql, http and command"];
      continue;
    }
    for (const [kind, keys] of Object.entries(KEYS_OF_CHECK))
      for (const key of kind === kinds[0] ? [] : keysSetIn(check, keys))
        yield [[...at, key], `this key applies only to a check with ${kind}`];
    if (
      check.sql !== undefined &&
      (check.server === undefined ? servers.length !== 1 : !servers.includes(check.server))
    )
      yield [
        [...at, "server"],
        `'server' must name an entry of databases: ${servers.join(", ") || "there is none"}`,
      ];
  }
}

/** The paths are relative to `spec`. */
export const ruleViolations = (spec: Spec): RuleViolation[] =>
  [sourceViolations, duplicateNames, serviceViolations, checkViolations].flatMap((rule) => [...rule(spec)]);
