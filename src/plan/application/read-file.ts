// Reads and validates the file that describes an HTTP application.
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { readOptionalUserText } from "../../platform/runtime/files/files.ts";
import { parseApplication } from "./parse.ts";

/**
 * Returns null without a file. Throws APPLICATION_UNREADABLE, or APPLICATION_INVALID with the position of each error
 * (exit 2).
 */
export async function readApplicationFile(file: string | undefined): Promise<string | null> {
  if (file === undefined) return null;
  const text = await readOptionalUserText(file).catch((cause: unknown) => {
    throw unreadable(file, errorMessage(cause));
  });
  if (text === null) throw unreadable(file, "the file does not exist");
  parseApplication(text, file);
  return text;
}

const unreadable = (file: string, what: string): OutlastError =>
  definiteError(
    "APPLICATION_UNREADABLE",
    2,
    `cannot read the application description: ${what}`,
    file,
    "give --application, or a recipe's client.application, the YAML file that describes how to write and list ids (docs/how-to/measure.md)",
  );
