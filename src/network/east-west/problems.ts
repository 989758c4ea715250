// Lists the problems that a tunnel member reports about itself and its links. Pure.
import type { TunnelLinkStatus, TunnelProblem, TunnelStatus } from "../../core/api/tunnel.ts";
import { externalCode } from "../../core/outcome.ts";
import { isFailing, type LocatedProblem, problemJson, severityField } from "../../core/problem.ts";

/** `where` is the member that has reported the problem, or that did not answer. */
export interface EastWestProblem extends LocatedProblem {
  /** Null unless the problem concerns a link. */
  readonly otherEnd: string | null;
}

export const eastWestProblem = (
  severity: "failing" | "unknown",
  [where, otherEnd]: readonly [member: string, peer: string | null],
  { code, what, next }: Omit<TunnelProblem, "where">,
): EastWestProblem => ({ code: externalCode(code), what, where, next, otherEnd, ...severityField(severity) });

/** Converts a status or a verification of the tunnel to its JSON form. */
export const eastWestJson = (report: { readonly problems: readonly EastWestProblem[] }): object => ({
  ...report,
  problems: report.problems.map((problem) => {
    const { where: member, otherEnd: peer, what, next } = problem;
    return { ...problemJson(problem), member, peer, definite: isFailing(problem), what, next };
  }),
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
