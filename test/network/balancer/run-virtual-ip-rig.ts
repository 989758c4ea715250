// Runs virtual-ip-rig.ts in private namespaces that end with it.
import { fileURLToPath } from "node:url";
import { runCommandOk } from "../../../src/platform/runtime/process.ts";
import { privateNamespaces } from "../../support/private-namespaces.ts";

export interface ClosedConnections {
  readonly count: number;
  readonly never: number;
  readonly worstMs: number | null;
  readonly errors: readonly string[];
  readonly sites: readonly string[];
}
interface OpenedConnections {
  readonly sites: readonly string[];
  readonly open: number;
}
export interface VirtualIpRigResult
  extends Record<"idle" | "pending" | "unacknowledged" | "opening" | "many", ClosedConnections> {
  readonly early: { readonly report: readonly { readonly error: string }[] };
  readonly reused: OpenedConnections;
  readonly returned: OpenedConnections;
  readonly drained: readonly (number | null)[];
  readonly moved: OpenedConnections;
  readonly weighted: OpenedConnections;
  readonly repaired: OpenedConnections;
  readonly repairedMs: number;
  /** The delay of the gateway's own timers during the run, caused by other load on this machine. */
  readonly latenessMs: number;
  readonly adopted: readonly string[];
  readonly forwarding: {
    readonly before: object | null;
    readonly blocked: { readonly code: string; readonly what: string; readonly next: string } | null;
    readonly after: object | null;
    readonly through: OpenedConnections;
    /** The entries that the probes left in the connection tracking table. */
    readonly entries: string;
  };
  readonly applyMs: number;
  readonly left: string;
  readonly events: readonly { readonly event: string; readonly count?: number }[];
}

export async function runVirtualIpRig(...args: string[]): Promise<VirtualIpRigResult> {
  const { env, unshare } = await privateNamespaces();
  const rig = fileURLToPath(new URL("virtual-ip-rig.ts", import.meta.url));
  const argv = [...unshare, process.execPath, rig, "main", ...args];
  const finished = await runCommandOk(argv, { env, timeoutMs: 90_000 });
  return JSON.parse(finished.stdout) as VirtualIpRigResult;
}
