// Probes a program's client port with the plan's own probe, which is the only exchange known to suit the program.
import type { ProgramSpec } from "../../core/plan/program.ts";
import { probeApplication } from "../../platform/protocols/application-probe.ts";
import { httpPortProbe } from "../../platform/protocols/http/port-probe.ts";
import { type PortProbe, probeConnection } from "../../platform/protocols/tcp/port-probe.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import type { CreateClientProbe } from "../contracts/client-probe.ts";
import { withProbeAsUser } from "./program-user.ts";

/** A command that takes longer may be waiting for a connection. */
const COMMAND_HEAD_START_MS = 1_000;

/** The program may log a connection that sends nothing. */
const probeBareConnection: PortProbe = async (address, port, signal) => {
  const result = await probeConnection(address, port, signal);
  return result.kind === "connected" ? { ...result, leavesTrace: true } : result;
};

/** A command does not say why it failed, so a connection then decides whether the path is blocked. */
const commandProbe =
  (program: ProgramSpec): PortProbe =>
  async (address, port, signal) => {
    const commandEnded = new AbortController();
    const succeeds = probeApplication({ ...program, port }, address, signal)
      .then((failure) => failure === null)
      .finally(() => commandEnded.abort());
    await systemClock.sleep(COMMAND_HEAD_START_MS, commandEnded.signal);
    if (commandEnded.signal.aborted && (await succeeds)) return { kind: "reply" };
    const connection = await probeBareConnection(address, port, signal);
    return (await succeeds) && connection.kind === "connected" ? { kind: "reply" } : connection;
  };

export const programClientProbe: CreateClientProbe = ({ agent, program }) => {
  if (program === undefined) throw new RangeError("the plan has no definition of the program");
  const { probe } = program;
  if (probe.kind === "http") return httpPortProbe(probe.path, false);
  if (probe.kind === "tcp") return probeConnection;
  const takesAddress = probe.command.some((argument) => argument.includes("{address}"));
  return agent !== null && takesAddress ? commandProbe(withProbeAsUser(program)) : probeBareConnection;
};
