// Warns of acknowledged writes that a site had to give up outside an ordinary failover, until an operator removes the notice.
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { type SiteProblem, warningProblem } from "../../../core/failover/site-problem.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import type { Log } from "../../../platform/runtime/log.ts";

const noticeFile = (dataDirectory: string): string => join(dataDirectory, "unreviewed-writes.txt");
const readCauses = async (file: string): Promise<string[]> =>
  ((await readText(file)) ?? "").split("\n").filter(Boolean);

/** A disk that refuses the notice must not hold up a failover. */
export async function noteUnreviewedWrites(
  { dataDirectory, log }: { readonly dataDirectory: string; readonly log: Log },
  cause: string,
): Promise<void> {
  const file = noticeFile(dataDirectory);
  try {
    if (!(await readCauses(file)).includes(cause)) await appendFile(file, `${cause}\n`);
  } catch (reason) {
    log.error(`${cause}; ${file} cannot be written: ${errorMessage(reason)}`);
  }
}

export async function unreviewedWriteProblems(dataDirectory: string): Promise<SiteProblem[]> {
  const file = noticeFile(dataDirectory);
  const causes = await readCauses(file);
  const remedy = `look for writes that you need in ${dataDirectory}, under divergent/ and member-before-*, then remove ${file}`;
  return causes.length === 0
    ? []
    : [warningProblem("DIVERGENT_WRITES_UNREVIEWED", causes.join("; "), remedy)];
}
