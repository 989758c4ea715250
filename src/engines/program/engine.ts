// Runs a program for which Outlast has no driver. The plan says how to start, probe and stop it. The program knows of
// no other site, so its disk must be replicated (src/storage/volumes/member).
import { done, type Reading, type Outcome } from "../../core/outcome.ts";
import type { Plan } from "../../core/plan/plan.ts";
import { type ProgramSpec, fillPlaceholders } from "../../core/plan/program.ts";
import { type Clock, systemClock } from "../../platform/runtime/clock.ts";
import { probeApplication } from "../../platform/protocols/application-probe.ts";
import { listDirectory, makeDirectory } from "../../platform/runtime/files/files.ts";
import type {
  Engine,
  MemberLocation,
  MemberObservation,
  LaunchSpec,
  MemberSpec,
  EngineInstallation,
} from "../contracts/engine.ts";
import { standaloneReplication } from "../shared/standalone-member.ts";
import { programClient } from "./client.ts";
import { startAsUser, unprivilegedUserOf, withProbeAsUser } from "./program-user.ts";
import { findExecutable, isExecutableFile, runCommand } from "../../platform/runtime/process.ts";
import { definiteFailure } from "../shared/failures.ts";

/** Reserved at every site, in addition to the plan's client port. No traffic is routed to them. */
const RESERVED_PORTS = { replication: 7411, readOnly: 7412 } as const;

export interface ProgramEngineOptions {
  /** If absent, only the engine's static facts can be used. */
  readonly program?: ProgramSpec | undefined;
  readonly clock?: Clock;
}

const requireProgram = (program: ProgramSpec | undefined): ProgramSpec => {
  if (program === undefined) throw new RangeError("the plan has no definition of the program");
  return program;
};
const programOf = ({ workload }: Pick<Plan, "workload">): ProgramSpec => requireProgram(workload.program);

export function programEngine({ program, clock = systemClock }: ProgramEngineOptions): Engine {
  const observerOf =
    (spec: ProgramSpec, { name, address, listenAddress = address }: MemberLocation) =>
    async (signal: AbortSignal): Promise<Reading<MemberObservation>> => {
      const sinceMs = clock.nowMs();
      const failureReason = await probeApplication(withProbeAsUser(spec), listenAddress, signal);
      return failureReason === null
        ? { kind: "known", value: servingObservation(name), atMs: clock.nowMs() }
        : { kind: "unknown", reason: failureReason, sinceMs };
    };
  return {
    kind: "program",
    provision: () => provisionProgram(requireProgram(program)),
    launch: (_installed, member, plan) => programLaunch(programOf(plan), member),
    hasData: async (directory) => (await listDirectory(directory)).length > 0,
    attach: (member) => ({
      observe: observerOf(requireProgram(program), member),
      [Symbol.asyncDispose]: async () => undefined,
    }),
    client: programClient,
    replication: {
      ports: { ...RESERVED_PORTS, readWrite: program?.port ?? 0 },
      maxHealthyLag: 0,
      attach: ({ member, plan }) =>
        standaloneReplication(member, {
          observe: observerOf(programOf(plan), member),
          async initialise() {
            await makeDirectory(member.memberDirectory);
            return done(undefined);
          },
        }),
    },
  };
}

export const servingObservation = (name: string): MemberObservation => ({
  role: "leader",
  term: 0,
  position: 0,
  leader: name,
  quorum: true,
  alarms: [],
});

const CHDIR_AND_EXEC = 'cd -- "$1" && shift && exec "$@"';

/** The working directory is on the volume, so that files written outside {data} are replicated too. */
export function programLaunch(
  program: ProgramSpec,
  {
    memberDirectory: directory,
    address,
    listenAddress = address,
  }: Pick<MemberSpec, "memberDirectory" | "address" | "listenAddress">,
): LaunchSpec {
  const { port, stop } = program;
  const user = unprivilegedUserOf(program);
  const command = fillPlaceholders(program.command, { data: directory, address: listenAddress, port });
  return {
    argv:
      user === null
        ? ["sh", "-c", CHDIR_AND_EXEC, "sh", directory, ...command]
        : startAsUser(user, { directory, port }, command),
    env: {},
    inheritsEnvironment: true,
    stopGraceMs: 2_000,
    ...(stop === "SIGINT" ? { stopSignal: stop } : {}),
  };
}

/** Locates the user's program. It is never downloaded. */
export async function provisionProgram(
  program: Pick<ProgramSpec, "command" | "user">,
): Promise<Outcome<EngineInstallation>> {
  const { command } = program;
  const user = unprivilegedUserOf(program);
  if (user !== null && (await runCommand(["getent", "passwd", user])).code !== 0)
    return definiteFailure(
      "PROGRAM_USER_MISSING",
      `the user "${user}" does not exist on this machine`,
      "spec.workload.program.user",
      `create it at every data site, for example with 'useradd --system ${user}'`,
    );
  const [name = ""] = command;
  const path = name.includes("/")
    ? (await isExecutableFile(name))
      ? name
      : null
    : await findExecutable(name);
  if (path !== null)
    return done({ engine: "program", version: name, programs: { program: path }, source: path });
  return definiteFailure(
    "PROGRAM_NOT_FOUND",
    `the program "${name}" was not found or is not executable`,
    name.includes("/") ? name : "PATH",
    "install it at every data site, or give its absolute path in spec.workload.program.command",
  );
}
