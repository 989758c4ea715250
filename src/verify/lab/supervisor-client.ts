// The client for a running lab's supervisor, used from outside its namespaces. The socket is reached through
// /proc/PID/root.
import { OutlastError } from "../../core/outcome.ts";
import { type RpcError, callSocketRpc } from "../../platform/protocols/rpc/socket-rpc.ts";
import type { LabControlMethod, LabControlMethods } from "./supervisor/control-socket.ts";
import { LAB_CONTROL_SOCKET, type LabStatus } from "./supervisor/supervisor.ts";

export interface LabSupervisorClient {
  /** The supervisor's PID in this process's namespace. */
  readonly supervisorPid: number;
  call<M extends LabControlMethod>(
    method: M,
    input: LabControlMethods[M]["input"],
    signal?: AbortSignal,
  ): Promise<LabControlMethods[M]["output"]>;
  /** Translates a path inside the lab to one that is valid outside. */
  pathOf(insidePath: string): string;
}

/** A generous timeout for all calls except `ended`, which waits until its process exits or the caller aborts. */
const RESPONSE_TIMEOUT_MS = 120_000;

export function connectLabSupervisor(name: string, supervisorPid: number): LabSupervisorClient {
  const pathOf = (insidePath: string) => `/proc/${supervisorPid}/root${insidePath}`;
  return {
    supervisorPid,
    pathOf,
    call: (method, input, signal) =>
      callSocketRpc<LabControlMethods, typeof method>(pathOf(LAB_CONTROL_SOCKET), method, input as never, {
        signal,
        withinMs: method === "ended" ? null : RESPONSE_TIMEOUT_MS,
      }).catch((cause: RpcError) => {
        throw new OutlastError({
          code: "LAB_CALL_FAILED",
          definite: cause.definite,
          what: `lab ${name}: ${method}: ${cause.message}`,
          where: `lab supervisor, PID ${supervisorPid}`,
          next: "check 'outlast lab status'; 'outlast lab down' stops a lab even if its supervisor does not respond",
          cause,
        });
      }) as never,
  };
}

/** Returns a lab's hosts. `outlast lab status -o json` prints the status unchanged, so the field keeps its released name. */
export const labHostsOf = (status: Pick<LabStatus, "places">) => status.places;
