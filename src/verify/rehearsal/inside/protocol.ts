// The requests that a rehearsal sends to the process in its isolated environment. Each request and response is one line of JSON.
import type { Failure } from "../../../core/outcome.ts";
import type { Problem } from "../../../core/problem.ts";
import type {
  CopyLocation,
  CopyServerSpec,
  DumpLoadTask,
  Inventory,
  LabPrimarySpec,
  LoadedDump,
} from "../../../engines/backup/rehearsal-contract.ts";
import type { CheckAttempt } from "../../drills/application.ts";
import type { CheckSpec, Probe, ServiceSpec } from "../spec.ts";

/** In the environment, each process has a directory here with the file `log`. */
export const LOG_DIRECTORY = "/var/log/outlast";
/** The certificate of the authority that signs the certificates of the copies. */
export const CA_FILE = "/run/outlast/ca.crt";

export interface ProbeResult {
  /** Null if the probe passed. It contains no user data. */
  readonly reason: string | null;
  /** A query's result, the start of an HTTP response, the end of a command's output, or an error message. It may contain user data. */
  readonly output: string;
}

/** Names that another DNS server answers for. */
export interface DnsForwarding {
  readonly names: readonly string[];
  readonly server: string;
}

interface Named {
  readonly name: string;
  readonly engine: string;
}

export interface EnvironmentMethods {
  /** Must come first. It fails if one of `paths` cannot be read. */
  open(input: {
    readonly user: { readonly name: string; readonly home: string };
    readonly names: Readonly<Record<string, string>>;
    readonly forwarding: DnsForwarding | null;
    /** The certificate is also valid for these, which are not on the loopback interface. */
    readonly remoteAddresses: readonly string[];
    readonly addresses: readonly string[];
    readonly paths: readonly string[];
  }): null;
  loadDump(input: Named & Omit<DumpLoadTask, "logDirectory">): LoadedDump;
  verifyPages(input: Named & Omit<CopyLocation, "logDirectory">): null;
  startDatabase(input: Named & Omit<CopyServerSpec, "logDirectory" | "runtimeDirectory" | "tls">): null;
  /** Returns a failed probe's result if a table cannot be read. */
  inspect(input: {
    readonly name: string;
    readonly readsRows: boolean;
    readonly verifiesIndexes: boolean;
  }): { readonly inventory: Inventory; readonly defects: readonly Problem[] } | ProbeResult;
  /** Stops a database so that a lab can adopt it. Its SQL checks then go to the lab. Returns `LabPrimary.uncountedLosses`. */
  handOverToLab(input: LabPrimarySpec & { readonly name: string }): readonly string[];
  startService(input: ServiceSpec): null;
  probe(input: { readonly probe: Probe; readonly timeoutMs: number }): ProbeResult;
  /** Repeats the checks until the environment ends. `originNs` is time 0 on the monotonic clock. */
  repeatChecks(input: { readonly checks: readonly CheckSpec[]; readonly originNs: string }): null;
  /** Each repeated check's attempts since the last call. */
  takeAttempts(input: null): readonly (readonly CheckAttempt[])[];
  /** The databases and services that have exited although they should run. */
  exited(input: null): readonly string[];
  /** The last lines of a database's or service's log. */
  logTail(input: { readonly name: string }): string;
  unresolvedNames(input: null): readonly string[];
}

export type MethodName = keyof EnvironmentMethods;
export type MethodInput<Name extends MethodName> = Parameters<EnvironmentMethods[Name]>[0];
export type MethodOutput<Name extends MethodName> = ReturnType<EnvironmentMethods[Name]>;

export type EnvironmentResponse<T = unknown> =
  | { readonly value: T }
  | { readonly failure: Omit<Failure, "cause"> };
