// Warns of acknowledged writes that a site had to give up outside an ordinary failover, and of the problems of a backup that it has
// restored, until an operator removes the notice.
import { join } from "node:path";
import { type Problem, unverified, warning } from "../../../core/problem.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { currentHost } from "../../host.ts";

export interface NoticeOptions {
  readonly dataDirectory: string;
  readonly log: Log;
}

const WRITES_NOTICE = "unreviewed-writes.txt";
const RESTORE_NOTICE = "unreviewed-restore.txt";
/** A restore can report every table, and the store keeps a step's result. */
const SHOWN_MAX = 3;

const readCauses = async (file: string): Promise<string[]> =>
  ((await currentHost().readText(file)) ?? "").split("\n").filter(Boolean);

/** A disk that refuses the notice must not hold up a failover. */
async function note({ dataDirectory, log }: NoticeOptions, name: string, cause: string): Promise<void> {
  const file = join(dataDirectory, name);
  try {
    if (!(await readCauses(file)).includes(cause))
      await currentHost().appendFile(file, `${cause}\n`, { flush: true });
  } catch (reason) {
    log.error(`${cause}; ${file} cannot be written: ${errorMessage(reason)}`);
  }
}

export const noteUnreviewedWrites = (options: NoticeOptions, cause: string): Promise<void> =>
  note(options, WRITES_NOTICE, cause);

export async function unreviewedWriteProblems(dataDirectory: string): Promise<Problem[]> {
  const file = join(dataDirectory, WRITES_NOTICE);
  const causes = await readCauses(file);
  const remedy = `look for writes that you need in ${dataDirectory}, under divergent/ and member-before-*, then remove ${file}`;
  return causes.length === 0 ? [] : [warning("DIVERGENT_WRITES_UNREVIEWED", causes.join("; "), remedy)];
}

const summarise = (causes: readonly string[]): string =>
  causes.slice(0, SHOWN_MAX).join("; ") +
  (causes.length > SHOWN_MAX ? `; and ${causes.length - SHOWN_MAX} more` : "");

/** Logs and records the problems. Returns `description`, which names the backup, followed by a summary of them. */
export async function noteRestoreProblems(
  options: NoticeOptions,
  description: string,
  problems: readonly Problem[],
): Promise<string> {
  for (const { code, what, next } of problems) {
    const line = `${description}: ${what} (${code}); ${next}`.replaceAll("\n", " ");
    options.log.warning(line);
    await note(options, RESTORE_NOTICE, line);
  }
  const causes = problems.map(({ code, what }) => `${what} (${code})`);
  return causes.length === 0 ? description : `${description}; warning: ${summarise(causes)}`;
}

export async function unreviewedRestoreProblems(dataDirectory: string): Promise<Problem[]> {
  const file = join(dataDirectory, RESTORE_NOTICE);
  const causes = await readCauses(file);
  const cause = `a failover restored ${summarise(causes)}`;
  const remedy = `review each problem in ${file}, then remove that file`;
  return causes.length === 0 ? [] : [unverified("RESTORE_UNREVIEWED", cause, remedy)];
}
