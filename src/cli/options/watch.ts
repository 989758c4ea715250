// Defines the options of `outlast watch`, which `watch clean` and `install watch` share.
import { type Command, Option } from "commander";
import { usageError } from "../../core/outcome.ts";
import { readUserText } from "../../platform/runtime/files/files.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { parseRecordsLocation } from "../../storage/proof/location.ts";
import { type DrillObjectives, NO_OBJECTIVES } from "../../verify/sites/contract.ts";
import type { WatchRequest } from "../../verify/watch/session.ts";
import { parseObjectives } from "./objective.ts";
import { recordsOptions } from "./records.ts";
import { allowAnonymousOption, deadlineOption, notifyOption } from "./shared.ts";

export interface WatchOptions {
  readonly urlFile?: string;
  readonly name?: string;
  readonly records?: string;
  readonly credentialsFile?: string;
  readonly application?: string;
  readonly objective?: DrillObjectives;
  readonly deadline?: number;
  readonly notify?: string;
  readonly listen?: string;
  readonly allowAnonymous?: boolean;
}

async function urlOf(url: string | undefined, file: string | undefined): Promise<string> {
  if (url !== undefined && file === undefined) return url;
  if (url !== undefined || file === undefined)
    throw usageError(
      "a watch needs one connection string",
      "outlast watch",
      "give it as the argument, or in a file with --url-file",
    );
  const text = await readUserText(file).catch((cause: unknown) => {
    throw usageError(
      `the connection string cannot be read: ${errorMessage(cause)}`,
      file,
      "check --url-file, and the file's permissions",
    );
  });
  return text.trim();
}

export async function watchRequestOf(
  url: string | undefined,
  options: WatchOptions,
  log: WatchRequest["log"],
): Promise<WatchRequest> {
  const {
    name,
    records,
    credentialsFile,
    objective: objectives = NO_OBJECTIVES,
    deadline: deadlineMs = 0,
  } = options;
  if (name === undefined || records === undefined)
    throw usageError(
      "a watch needs a name, and a location for its records",
      "outlast watch",
      "add --name and --records, as in --name shop --records /mnt/records",
    );
  if (objectives.poolRecoveryTimeMs !== undefined || objectives.consistency !== null)
    throw usageError(
      "a watcher measures only the RTO and the loss",
      "--objective",
      "remove 'pools' and 'consistent', or use 'outlast measure'",
    );
  return {
    url: await urlOf(url, options.urlFile),
    name,
    location: parseRecordsLocation(records, credentialsFile),
    applicationFile: options.application,
    objectives,
    deadlineMs,
    log,
  };
}

export function withWatchTarget(command: Command): Command {
  for (const option of recordsOptions("the watch")) command.addOption(option);
  return command
    .argument("[url]", "connection string, as for 'outlast measure'")
    .option(
      "--url-file <file>",
      "read the connection string from this file, so that no other user sees its password",
    )
    .option(
      "--application <file>",
      "for an http:// target: YAML file that describes how to write, list and remove ids",
    );
}

export const withWatchOptions = (command: Command): Command =>
  withWatchTarget(command)
    .addOption(
      new Option(
        "--objective <text>",
        "objectives by which each incident is judged, such as 'rto 30s, rpo 0'",
      ).argParser(parseObjectives),
    )
    .addOption(deadlineOption())
    .addOption(notifyOption())
    .option("--listen <address:port>", "serve Prometheus metrics at /metrics")
    .addOption(allowAnonymousOption());
