// Describes an application for which Outlast has no driver. Its commands still contain placeholders such as {data} and
// {address}.
import { definiteError, type OutlastError } from "../outcome.ts";
import { bracketed } from "../text/host-port.ts";

export type ProgramProbe =
  | { readonly kind: "command"; readonly command: readonly string[] } // healthy if it exits with 0
  | { readonly kind: "http"; readonly path: string } // healthy if the status is 200 to 299
  | { readonly kind: "tcp" }; // healthy if the connection is accepted

/** The commands that a drill's clients run. Both exit with 0 if the application responded. */
export interface ProgramClients {
  readonly write: readonly string[];
  /** Prints the value, if there is one. */
  readonly read: readonly string[];
}

export interface ProgramSpec {
  /** Empty with `claims`. */
  readonly command: readonly string[];
  /** The account that runs `command` and a probe command. If absent, they run as root. */
  readonly user?: string;
  /** The PersistentVolumeClaims of an application that Kubernetes runs. */
  readonly claims?: readonly string[];
  /** The client port at every site. */
  readonly port: number;
  readonly probe: ProgramProbe;
  readonly probeTimeoutMs: number;
  /** The signal for a graceful shutdown. */
  readonly stop: "SIGTERM" | "SIGINT";
  /** If absent, a drill cannot measure data loss. */
  readonly clients?: ProgramClients;
}

/** The placeholders that each command may contain, in braces. */
export const PROGRAM_PLACEHOLDERS = {
  command: ["data", "address", "port"],
  probe: ["address", "port"],
  write: ["address", "port", "key", "value"],
  read: ["address", "port", "key"],
} as const;

/**
 * Substitutes placeholders. Other names in braces are left unchanged, because they may be the application's own syntax.
 * An IPv6 address is put in brackets where it is part of a URL or is followed by a port.
 */
export const fillPlaceholders = (
  command: readonly string[],
  values: Readonly<Record<string, string | number>>,
): string[] =>
  command.map((argument) =>
    argument.replaceAll(/\{([a-z]+)\}/g, (placeholder, name: string, offset: number) => {
      if (!Object.hasOwn(values, name)) return placeholder;
      const isAuthority =
        argument[offset + placeholder.length] === ":" || /\/\/(?:[^/]*@)?$/.test(argument.slice(0, offset));
      return name === "address" && isAuthority ? bracketed(String(values[name])) : String(values[name]);
    }),
  );

/** Returns the placeholders that are not in `knownNames`. */
export const unknownPlaceholders = (command: readonly string[], knownNames: readonly string[]): string[] =>
  command.flatMap((argument) =>
    [...argument.matchAll(/\{([a-z]+)\}/g)].flatMap(([placeholder, name = ""]) =>
      knownNames.includes(name) ? [] : [placeholder],
    ),
  );

export const claimsNeedKubernetes = (): OutlastError =>
  definiteError(
    "CLAIMS_NEED_KUBERNETES",
    3,
    "a plan with claims runs only on Kubernetes",
    "spec.workload.program.claims",
    "apply the plan with kubectl, add --kubernetes for a lab, or replace the claims with a command",
  );
