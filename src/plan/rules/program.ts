// Validates `engine: program`, an application for which Outlast has no driver. The document must have passed the
// schema.
import { unknownPlaceholders, PROGRAM_PLACEHOLDERS } from "../../core/plan/program.ts";
import { configuredProbes, type ProgramDocument } from "../schema/program.ts";
import type { PlanDocument } from "../schema/document.ts";
import { type RuleViolation, ruleError, ruleWarning } from "../../core/plan/violation.ts";

const WORKLOAD = ["spec", "workload"];
const PROGRAM = [...WORKLOAD, "program"];

function claimRules(spec: PlanDocument["spec"], program: ProgramDocument): RuleViolation[] {
  const { claims = [] } = program;
  const path = [...PROGRAM, "claims"];
  const duplicate = claims.find((name, index) => claims.indexOf(name) !== index);
  const excluded = [
    [program.command, [...PROGRAM, "command"], "Kubernetes starts an application with claims"],
    [
      program.user,
      [...PROGRAM, "user"],
      "the pod's securityContext sets the user of an application with claims",
    ],
    [
      program.probe,
      [...PROGRAM, "probe"],
      "an application with claims is checked by its pod's readiness probe",
    ],
    [spec.hooks, ["spec", "hooks"], "with claims, a hook would run as root on the node"],
    [
      spec.notify?.command,
      ["spec", "notify", "command"],
      "with claims, the command would run as root on the node",
    ],
    [spec.backup?.repository, ["spec", "backup"], "the backup scheduler cannot read replicated claims"],
  ] as const;
  return [
    ...(duplicate === undefined ? [] : [ruleError(path, `${duplicate} is listed twice: remove one`)]),
    ...(spec.eastWest === undefined
      ? [ruleError(path, "claims need sites in pod networking: add spec.eastWest")]
      : []),
    ...excluded.flatMap(([value, key, reason]) =>
      value === undefined ? [] : [ruleError(key, `${reason}: remove this key`)],
    ),
  ];
}

export function programRules(spec: PlanDocument["spec"]): RuleViolation[] {
  const { program, engine, version } = spec.workload;
  if (engine !== "program")
    return program === undefined
      ? []
      : [
          ruleError(
            PROGRAM,
            `Outlast has a built-in driver for ${engine}: remove this key, or set engine: program`,
          ),
        ];
  if (program === undefined)
    return [
      ruleError(
        WORKLOAD,
        "engine: program needs a command, a port and a probe: add spec.workload.program (docs/how-to/volumes.md)",
      ),
    ];
  const violations: RuleViolation[] = [];
  if (version !== undefined)
    violations.push(
      ruleError(
        [...WORKLOAD, "version"],
        "with engine: program, the command determines the version: remove this key",
      ),
    );
  if (program.claims !== undefined)
    return [...violations, ...claimRules(spec, program), ...placeholderRules(program)];
  const probes = configuredProbes(program);
  if (probes.length !== 1)
    violations.push(
      ruleError(
        program.probe === undefined ? PROGRAM : [...PROGRAM, "probe"],
        program.probe === undefined
          ? "add a probe with one of command, http and tcp"
          : `expected one of command, http and tcp, got ${probes.length === 0 ? "none" : probes.join(" and ")}`,
      ),
    );
  const { clients, command = [] } = program;
  if (command.length === 0)
    violations.push(
      ruleError(PROGRAM, "add the command that starts the application or, on Kubernetes, its claims"),
    );
  else if (!command.some((word) => word.includes("{data}")))
    violations.push(
      ruleWarning(
        "program-ignores-volume",
        [...PROGRAM, "command"],
        "the command does not contain {data}: the application starts in its directory on the volume, and anything it writes elsewhere is not replicated",
      ),
    );
  if (clients === undefined)
    violations.push(
      ruleWarning(
        "program-without-clients",
        PROGRAM,
        "without clients: { write, read } a drill cannot detect lost writes",
      ),
    );
  return [...violations, ...placeholderRules(program)];
}

function placeholderRules({ clients, command = [], probe }: ProgramDocument): RuleViolation[] {
  const violations: RuleViolation[] = [];
  const commands = [
    ["command", [...PROGRAM, "command"], command],
    ["probe", [...PROGRAM, "probe", "command"], probe?.command ?? []],
    ["write", [...PROGRAM, "clients", "write"], clients?.write ?? []],
    ["read", [...PROGRAM, "clients", "read"], clients?.read ?? []],
  ] as const;
  for (const [kind, path, argv] of commands) {
    const unknown = unknownPlaceholders(argv, PROGRAM_PLACEHOLDERS[kind]);
    if (unknown.length > 0)
      violations.push(
        ruleWarning(
          "unknown-placeholder",
          path,
          `${unknown.join(", ")} will not be substituted: the placeholders for this command are ${PROGRAM_PLACEHOLDERS[kind].map((name) => `{${name}}`).join(", ")}`,
        ),
      );
  }
  for (const [kind, placeholders] of [
    ["write", ["{key}", "{value}"]],
    ["read", ["{key}"]],
  ] as const)
    for (const placeholder of placeholders)
      if (clients !== undefined && !clients[kind].some((text) => text.includes(placeholder)))
        violations.push(ruleError([...PROGRAM, "clients", kind], `the command must contain ${placeholder}`));
  return violations;
}
