// Reads the `notify` setting of a plan, of a rehearsal file, or of a file that has nothing else.
import type { NotifySpec } from "../core/notify/message.ts";
import { usageError } from "../core/outcome.ts";
import { errorMessage } from "../platform/runtime/error-message.ts";
import { readUserText } from "../platform/runtime/files/files.ts";
import { isMap } from "../platform/yaml/fields.ts";
import { formatYamlFinding } from "../platform/yaml/finding.ts";
import { type LocatedDocument, readYaml } from "../platform/yaml/read-yaml.ts";
import { notifySchema } from "./schema/notify.ts";

function find(raw: unknown): LocatedDocument {
  if (isMap(raw) && "notify" in raw) return { at: ["notify"], value: raw["notify"] };
  const spec = isMap(raw) ? raw["spec"] : null;
  return isMap(spec) && "notify" in spec
    ? { at: ["spec", "notify"], value: spec["notify"] }
    : { problem: "the file has neither notify nor spec.notify" };
}

/** Throws (exit 2) if the file has no valid setting. */
export async function loadNotifySpec(file: string): Promise<NotifySpec> {
  const text = await readUserText(file).catch((cause: unknown) => {
    throw usageError(
      `the notify setting cannot be read: ${errorMessage(cause)}`,
      file,
      "check the path, and the file's permissions",
    );
  });
  const { value, findings } = readYaml(text, file, "a notify setting", notifySchema, {
    find,
  });
  if (value !== null && findings().length === 0) return value;
  throw usageError(
    findings().map(formatYamlFinding).join("\n"),
    file,
    "write the setting as in docs/how-to/notify.md",
  );
}
