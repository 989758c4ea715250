// Reads the file of --notify.
import * as z from "zod";
import type { NotifySpec } from "../core/notify/message.ts";
import { usageError } from "../core/outcome.ts";
import { formatYamlFinding } from "../platform/yaml/finding.ts";
import { readYaml } from "../platform/yaml/read-yaml.ts";
import { readPlanText } from "./load.ts";
import { notifySchema } from "./schema/notify.ts";

const fileSchema = z.strictObject({ notify: notifySchema });

/** Throws (exit 2) if the file has no valid setting. */
export async function loadNotifySpec(file: string): Promise<NotifySpec> {
  const { value, findings } = readYaml(await readPlanText(file), file, "a notify setting", fileSchema);
  if (value !== null && findings().length === 0) return value.notify;
  throw usageError(
    findings().map(formatYamlFinding).join("\n"),
    file,
    "write the setting as in docs/how-to/notify.md",
  );
}
