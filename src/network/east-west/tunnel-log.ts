// Tracks a member's own problems, and logs them and the state of its links when they change.
import type { TunnelProblem } from "../../core/api/tunnel.ts";
import { OutlastError } from "../../core/outcome.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { linkHealth, rotationProblem, replacementProblem } from "./exchange/diagnose.ts";
import type { ExchangeState } from "./exchange/state.ts";

/** Links are normally down for a moment after a start or a new key. */
const SETTLE_MS = 3_000;

/**
 * In order of precedence. The first two keep the member from carrying traffic. A secret file with the wrong owner is also
 * unreadable, and only the permission problem names the remedy.
 */
const PARTS = ["wireguard", "network", "volume", "permission", "secret"] as const;
type Part = (typeof PARTS)[number];

export interface TunnelLog {
  /** Runs the operation. If it throws, returns null and records the problem until the part next succeeds. */
  attempt<T>(part: Part, operation: () => Promise<T>): Promise<T | null>;
  problem(parts?: readonly Part[]): TunnelProblem | null;
  observe(state: ExchangeState, nowMs: number): void;
}

const describe = ({ code, what, next }: TunnelProblem): string => `${code} ${what}; ${next}`;

function asProblem(cause: unknown, member: string): TunnelProblem {
  if (!(cause instanceof OutlastError))
    return {
      code: "TUNNEL_DEVICE_FAILED",
      what: String(cause),
      where: `member ${member}`,
      next: "check the tunnel's log",
    };
  const { code, what, where, next } = cause.failure;
  return { code, what, where, next };
}

export function startTunnelLog(log: Log, member: string, mtu: number): TunnelLog {
  const problems = new Map<Part, TunnelProblem>();
  const logged = new Map<string, string>();
  const onChange = (subject: string, level: "info" | "warning" | "error", message: string) => {
    if (logged.get(subject) !== message && message !== "") log[level](message);
    logged.set(subject, message);
  };
  return {
    async attempt(part, operation) {
      try {
        const value = await operation();
        if (problems.delete(part)) onChange(part, "info", `the tunnel's ${part} problem has cleared`);
        return value;
      } catch (cause) {
        const problem = asProblem(cause, member);
        problems.set(part, problem);
        onChange(part, "error", describe(problem));
        return null;
      }
    },
    problem: (parts = PARTS) => parts.map((part) => problems.get(part)).find(Boolean) ?? null,
    observe(state, nowMs) {
      const replaced = replacementProblem(state);
      if (replaced !== null) return onChange("standing", "error", describe(replaced));
      onChange("key", "info", `the public key of ${member} is ${state.identity.publicKey}`);
      onChange(
        "rotation",
        "warning",
        state.rotationBlockedBy.length > 0 ? describe(rotationProblem(state)) : "",
      );
      for (const [name, link] of state.links) {
        const { identity, member: peer } = link;
        // A member without an endpoint, such as a workstation, may never be started.
        if (identity === null && peer.endpoint === null && link.refusal === null) continue;
        if (identity !== null) {
          const instance = `incarnation ${identity.incarnation}, run ${identity.run}`;
          onChange(
            `identity ${name}`,
            "info",
            `the public key of ${name} is ${identity.publicKey} (${instance})`,
          );
        }
        const { state: health, problem } = linkHealth(state, link, mtu, nowMs);
        if (problem === null) onChange(`link ${name}`, "info", `the link to ${name} is up`);
        else if (nowMs > link.keyChangedAtMs + SETTLE_MS)
          onChange(`link ${name}`, "warning", `the link to ${name} is ${health}: ${describe(problem)}`);
      }
    },
  };
}
