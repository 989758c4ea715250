// Checks that every database can be opened at this site. A site where one cannot is impaired (state-machine/promotable.ts).
import type { Problem } from "../../../core/problem.ts";
import type { DatabaseChecks } from "../../../engines/contracts/engine.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import type { ReadinessCheck } from "./recurring-check.ts";

/** Reports nothing, and only marks that the databases have been opened since the agent started. */
const FIRST_RESULT = "first check of the databases";

export function newDatabaseCheck(
  checks: DatabaseChecks,
  { member, problems }: Pick<AgentContext, "member" | "problems">,
): Omit<ReadinessCheck, "intervalMs"> {
  let lastProblems: readonly Problem[] = [];
  problems.expect(FIRST_RESULT);
  return {
    name: "the user databases",
    subject: () => String(member.process()),
    async run(signal) {
      const process = member.process();
      // A restart installs no locale, so the last result holds while the engine is down.
      if (process === null) return lastProblems;
      const databaseProblems = await checks.examine(process, signal);
      if (databaseProblems?.every(({ promotion }) => promotion === undefined) === true)
        problems.report(FIRST_RESULT, []);
      lastProblems = databaseProblems ?? lastProblems;
      return databaseProblems;
    },
  };
}
