// Defines the schema of `notify`, which plans, rehearsal files and the files of --notify share.
import * as z from "zod";
import type { NotifySpec } from "../../core/notify/message.ts";
import { expected } from "../../platform/yaml/expected.ts";
import { oneOf } from "../../platform/yaml/scalars.ts";

const ARGV = 'a list of arguments such as ["/usr/local/bin/notify", "--quiet"]';
/** The input is not quoted, because it may be the URL itself. */
const URL_FILE = {
  error: 'expected the absolute path of a file that holds the URL, such as "/etc/outlast/webhook.url"',
};
const urlFile = z
  .string(URL_FILE)
  .regex(/^\/[^\0\r\n]+$/, URL_FILE)
  .optional();

export const commandSchema = z
  .array(z.string(expected("an argument as a string")), expected(`${ARGV} (no shell is involved)`))
  .min(1, { error: `expected ${ARGV}, got an empty list` });

export const notifySchema = z
  .strictObject({
    webhookFile: urlFile,
    format: oneOf(["json", "slack"]).default("json"),
    command: commandSchema.optional(),
    heartbeatFile: urlFile,
  })
  .refine(
    ({ webhookFile, command, heartbeatFile }) => (webhookFile ?? command ?? heartbeatFile) !== undefined,
    {
      error: "expected at least one of webhookFile, command and heartbeatFile",
    },
  ) satisfies z.ZodType<NotifySpec>;
