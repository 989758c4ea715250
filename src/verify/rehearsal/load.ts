// Loads a rehearsal file, with the environment files that it names. All errors are reported together.
import { stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { parseEnv } from "node:util";
import { parseValidationQuery, type ValidationQuery } from "../../core/backup.ts";
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import { parseDurationMs } from "../../core/text/units.ts";
import { isBelow, isReservedPath } from "../../platform/linux/sandbox/host-paths.ts";
import { driverEnvironment } from "../../platform/runtime/directories.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { readUserText } from "../../platform/runtime/files/files.ts";
import { realPathOf } from "../../platform/runtime/files/real-path.ts";
import { formatYamlFinding } from "../../platform/yaml/finding.ts";
import { readYaml } from "../../platform/yaml/read-yaml.ts";
import { absoluteLocation, fetchLocation, parseBackupLocation } from "../../storage/backup/dumps/location.ts";
import { type RehearsalDocument, rehearsalSchema } from "./schema.ts";
import type { CheckSpec, CommandSpec, Probe, RehearsalSpec, ServiceSpec, SourceSpec } from "./spec.ts";
import { type RuleViolation, ruleViolations, servicesInOrder } from "./validate.ts";

type Spec = RehearsalDocument["spec"];
type Variables = Readonly<Record<string, string>>;
type Command = Spec["services"][number]["command"];
type ProcessKeys = Pick<Spec["checks"][number], "directory" | "environment" | "environmentFile">;

/** What the conversion needs from outside the document. */
interface FileContext {
  /** Resolves a path relative to the file. */
  readonly absolute: (path: string) => string;
  /** By their path as it is written. */
  readonly environmentFiles: ReadonlyMap<string, Variables>;
}

/** A redirect shows that a service is up, but not that it works. */
const STATUS = { ready: [200, 399], check: [200, 299] } as const;

const invalidRehearsalError = (file: string, what: string): OutlastError =>
  definiteError(
    "REHEARSAL_INVALID",
    2,
    what,
    file,
    "correct the file; docs/reference/rehearsal.md describes every key",
  );

/** As in systemd and Docker, a "#" inside an unquoted value is part of it. Node.js would begin a comment there. */
const parseEnvironmentFile = (text: string): Variables =>
  parseEnv(text.replaceAll(/^([ \t]*(?:export +)?\w+=)([^\s'"`]+#[^\s`]*)(?=\s|$)/gm, "$1`$2`")) as Variables;

const durationMs = (text: string): number => parseDurationMs(text) ?? 0;
const queryOf = (text: string): ValidationQuery => parseValidationQuery(text) ?? { database: "", text };

function sourceOf(
  entry: Spec["databases"][number] | Spec["directories"][number],
  spec: Spec,
  { absolute }: FileContext,
): SourceSpec {
  const [passwordFile, credentialsFile] = [
    entry.passwordFile ?? spec.passwordFile,
    entry.credentialsFile ?? spec.credentialsFile,
  ];
  const fetch =
    "fetch" in entry && entry.fetch !== undefined
      ? { command: entry.fetch, directory: absolute(".") }
      : undefined;
  const parsed = parseBackupLocation(
    entry.from ?? "",
    credentialsFile === undefined ? null : absolute(credentialsFile),
    driverEnvironment().env,
  );
  const storage =
    fetch === undefined
      ? absoluteLocation(parsed ?? { kind: "folder", path: entry.from ?? "" }, absolute)
      : fetchLocation(fetch.command);
  const common = {
    name: entry.name,
    repository: { storage, passwordFile: passwordFile === undefined ? "" : absolute(passwordFile) },
    workload: entry.workload ?? entry.name,
    isWorkloadImplied: entry.workload === undefined,
  };
  if (!("dump" in entry))
    return { ...common, kind: "directory", path: absolute(entry.path), hosts: [], port: null, dump: {} };
  const { version, timeQuery, ...names } = entry.dump;
  return {
    ...common,
    kind: "database",
    fetch,
    snapshotPath: entry.snapshotPath,
    keyFile: entry.keyFile && absolute(entry.keyFile),
    maxAgeMs: entry.maxAge === undefined ? undefined : durationMs(entry.maxAge),
    path: entry.path === undefined ? null : absolute(entry.path),
    hosts: entry.hosts.map((host) => host.toLowerCase()),
    port: entry.port ?? null,
    dump: {
      ...names,
      ...(version === undefined ? {} : { version: String(version) }),
      ...(timeQuery === undefined ? {} : { timeQuery: queryOf(timeQuery) }),
    },
  };
}

function commandOf(command: Command, keys: ProcessKeys, spec: Spec, context: FileContext): CommandSpec {
  const variables = ({ environment, environmentFile }: Omit<ProcessKeys, "directory">): Variables => ({
    ...context.environmentFiles.get(environmentFile ?? ""),
    ...Object.fromEntries(Object.entries(environment).map(([name, value]) => [name, String(value)])),
  });
  return {
    argv: typeof command === "string" ? ["sh", "-c", command] : command.map(String),
    directory: keys.directory === undefined ? "/" : context.absolute(keys.directory),
    env: { ...variables(spec), ...variables(keys) },
  };
}

function serviceOf(service: Spec["services"][number], spec: Spec, context: FileContext): ServiceSpec {
  function readiness({ http, port, command, running } = service.ready ?? {}): ServiceSpec["ready"] {
    if (http !== undefined) return { kind: "http", url: http, statusRange: STATUS.ready, contains: null };
    if (port !== undefined) return { kind: "tcp", port };
    if (command !== undefined)
      return { kind: "command", command: commandOf(command, service, spec, context) };
    return running === undefined ? { kind: "exit" } : { kind: "running", ms: durationMs(running) };
  }
  return {
    name: service.name,
    command: commandOf(service.command, service, spec, context),
    hosts: service.hosts.map((host) => host.toLowerCase()),
    ready: readiness(),
    timeoutMs: durationMs(service.timeout),
  };
}

function checkOf(check: Spec["checks"][number], spec: Spec, context: FileContext): CheckSpec {
  function probe({ sql, server, http, status, contains, command = "" } = check): Probe {
    if (sql !== undefined)
      return { kind: "sql", server: server ?? spec.databases[0]?.name ?? "", query: queryOf(sql) };
    if (http === undefined) return { kind: "command", command: commandOf(command, check, spec, context) };
    return {
      kind: "http",
      url: http,
      statusRange: status === undefined ? STATUS.check : [status, status],
      contains: contains === undefined ? null : String(contains),
    };
  }
  return { name: check.name, probe: probe(), showsOutput: check.show, timeoutMs: durationMs(check.timeout) };
}

const toRehearsal = ({ metadata, spec }: RehearsalDocument, context: FileContext): RehearsalSpec => ({
  name: metadata.name,
  sources: [...spec.databases, ...spec.directories].map((entry) => sourceOf(entry, spec, context)),
  isTogether: spec.together,
  paths: spec.paths.map(context.absolute),
  replaceablePaths: (spec.replaceablePaths ?? []).map(context.absolute),
  emptyDirectories: spec.emptyDirectories.map(context.absolute),
  user: spec.user ?? null,
  services: (servicesInOrder(spec) ?? []).map((service) => serviceOf(service, spec, context)),
  checks: spec.checks.map((check) => checkOf(check, spec, context)),
  verify: spec.verify ?? "full",
  objectives: {
    rtoMs: spec.objectives.rto === undefined ? null : durationMs(spec.objectives.rto),
    rpoMs: spec.objectives.rpo === undefined ? null : durationMs(spec.objectives.rpo),
  },
});

async function pathViolations(spec: Spec, absolute: FileContext["absolute"]): Promise<RuleViolation[]> {
  const violations: RuleViolation[] = [];
  const reserved =
    "the environment has its own version of this directory: name only what the application needs below it";
  for (const [index, path] of spec.paths.map(absolute).entries()) {
    const problem = await stat(path).then(
      async (stats) => {
        if (isReservedPath(await realPathOf(path))) return reserved;
        return stats.isFile() || stats.isDirectory()
          ? null
          : "only files and directories can be allowed, not a socket or a device";
      },
      (cause: unknown) => errorMessage(cause),
    );
    if (problem !== null) violations.push([["paths", index], problem]);
  }
  const created = [
    ...spec.directories.map(({ path }, index) => ({
      at: ["directories", index, "path"],
      path: absolute(path),
    })),
    ...spec.emptyDirectories.map((path, index) => ({
      at: ["emptyDirectories", index],
      path: absolute(path),
    })),
  ];
  for (const each of created) {
    const outer = created.find(
      (other) => other !== each && (other.path === each.path || isBelow(other.path, each.path)),
    );
    if (isReservedPath(each.path)) violations.push([each.at, reserved]);
    else if (outer !== undefined)
      violations.push([each.at, `a restored or empty directory cannot be inside another one, ${outer.path}`]);
  }
  return violations;
}

async function readDocument(file: string) {
  const text = await readUserText(file).catch((cause: unknown) => {
    throw invalidRehearsalError(file, `cannot read the rehearsal file: ${errorMessage(cause)}`);
  });
  return readYaml(text, file, "a rehearsal", rehearsalSchema, { keepNumberSpelling: true });
}

const documentError = (file: string, errors: readonly string[]): OutlastError =>
  invalidRehearsalError(
    file,
    `the rehearsal has ${errors.length === 1 ? "an error" : `${errors.length} errors`}:\n${errors.join("\n")}`,
  );

/** Checks only the file's schema, and not the files that it names. Throws REHEARSAL_INVALID (exit 2). */
export async function readRehearsalDocument(file: string): Promise<RehearsalDocument> {
  const document = await readDocument(file);
  if (document.value === null) throw documentError(file, document.findings().map(formatYamlFinding));
  return document.value;
}

/** Throws REHEARSAL_INVALID (exit 2). `onDocument` is called if the file matches the schema, even if a path in it is wrong. */
export async function loadRehearsal(
  file: string,
  onDocument?: (document: RehearsalDocument) => void,
): Promise<RehearsalSpec> {
  const document = await readDocument(file);
  const absolute = (path: string) => resolve(dirname(file), path);
  const environmentFiles = new Map<string, Variables>();
  if (document.value !== null) {
    onDocument?.(document.value);
    const { spec } = document.value;
    for (const [path, message] of [...ruleViolations(spec), ...(await pathViolations(spec, absolute))])
      document.add("error", ["spec", ...path], message);
    const owners = [
      { at: [], keys: spec },
      ...(["services", "checks"] as const).flatMap((section) =>
        spec[section].map((keys, index) => ({ at: [section, index], keys })),
      ),
    ];
    for (const {
      at,
      keys: { environmentFile },
    } of owners)
      if (environmentFile !== undefined)
        await readUserText(absolute(environmentFile)).then(
          (variables) => environmentFiles.set(environmentFile, parseEnvironmentFile(variables)),
          (cause: unknown) => document.add("error", ["spec", ...at, "environmentFile"], errorMessage(cause)),
        );
  }
  const errors = document.findings().map(formatYamlFinding);
  if (document.value !== null && errors.length === 0)
    return toRehearsal(document.value, { absolute, environmentFiles });
  throw documentError(file, errors);
}
