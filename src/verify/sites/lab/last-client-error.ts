// Explains why a drill's clients never succeeded, from the histories that they are still writing.
import * as z from "zod";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";
import { readText } from "../../../platform/runtime/files/files.ts";

const failedSchema = z.object({ error: z.string(), errorMessage: z.string().optional() });

/** Returns a clause for an error message, which is empty if no request has failed. The last line may be incomplete. */
export async function lastClientErrorClause(historyPaths: readonly string[]): Promise<string> {
  for (const path of historyPaths)
    for (const line of ((await readText(path)) ?? "").split("\n").reverse()) {
      const failed = failedSchema.safeParse(parseJsonOrNull(line)).data;
      if (failed !== undefined)
        return `; the last error was ${[failed.error, failed.errorMessage ?? []].flat().join(" ")}`;
    }
  return "";
}
