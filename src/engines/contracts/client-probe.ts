// Defines how an engine's client port is probed as a client reaches it (docs/adr/0060-client-path-probes.md).
import type { ProgramSpec } from "../../core/plan/program.ts";
import type { PortProbe } from "../../platform/protocols/tcp/port-probe.ts";

export interface ClientProbeOptions {
  /** The agent's credentials, as in `MemberLocation`. Null on a gateway, which has neither credentials nor programs. */
  readonly agent: { readonly passwordFile?: string | undefined } | null;
  /** The program's definition, if the plan's engine is "program". */
  readonly program?: ProgramSpec | undefined;
}

/** The probe runs every few seconds, so it must leave no log line and no failed login, or else set `leavesTrace`. */
export type CreateClientProbe = (options: ClientProbeOptions) => PortProbe;
