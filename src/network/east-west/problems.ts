// Lists the problems that a tunnel member reports about itself and its links. Pure.
import type { TunnelLinkStatus, TunnelProblem, TunnelStatus } from "../../core/api/tunnel.ts";
import { externalCode } from "../../core/outcome.ts";
import { type Problem, problemFromFailure } from "../../core/problem.ts";

/** `member`, `what`, `next` and `definite` are the earlier JSON fields for the location, cause, remedy and severity. */
export interface EastWestProblem extends Problem, Pick<TunnelProblem, "what" | "next"> {
  /** The member that has reported the problem, or that did not answer. */
  readonly member: string;
  /** The other end, for a problem of a link. */
  readonly peer: string | null;
  readonly definite: boolean;
}

export const eastWestProblem = (
  severity: "failing" | "unknown",
  [member, peer]: readonly [member: string, peer: string | null],
  { code, what, next }: Omit<TunnelProblem, "where">,
): EastWestProblem => ({
  ...problemFromFailure(severity, { code: externalCode(code), what, next }),
  location: member,
  member,
  peer,
  definite: severity === "failing",
  what,
  next,
});

/** A member gives a problem for every link that is not up, and for itself unless it is active (exchange/diagnose.ts). */
export function reportedTunnelProblems(
  { member, state, problem, links }: TunnelStatus,
  isExpected: (link: TunnelLinkStatus) => boolean,
): EastWestProblem[] {
  // The links of a retired member are all down for that one reason.
  const expected = state === "active" ? links.filter(isExpected) : [];
  return [{ peer: null, problem }, ...expected].flatMap((each) =>
    each.problem === null ? [] : [eastWestProblem("failing", [member, each.peer], each.problem)],
  );
}
