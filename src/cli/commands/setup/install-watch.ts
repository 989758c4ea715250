// `outlast install watch`: runs a watcher as a systemd service; docs/how-to/watch.md.
import { resolve } from "node:path";
import { Command } from "commander";
import { installWatchService } from "../../../deploy/systemd/watch-service.ts";
import { loadNotifySpec } from "../../../plan/load-notify.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { useStandardUmask } from "../../../platform/runtime/standard-environment.ts";
import { type WatchOptions, watchRequestOf, withWatchOptions } from "../../options/watch.ts";

interface Options extends WatchOptions {
  readonly user?: string;
  readonly dryRun?: boolean;
}

const pathFlag = (flag: string, path: string | undefined): string[] =>
  path === undefined ? [] : [flag, resolve(path)];

export function installWatchCommand(): Command {
  /** As they were typed. */
  const settings: string[] = [];
  const command = withWatchOptions(new Command("watch"))
    .description(
      "Install a watcher of any database as a systemd service, with the options of 'outlast watch'",
    )
    .option(
      "--user <user>",
      "system user that runs it (default: the owner of the records' directory or credentials file)",
    )
    .option("--dry-run", "show what would change, without changing anything");
  for (const name of ["objective", "deadline", "listen"])
    command.on(`option:${name}`, (value: string) => void settings.push(`--${name}`, value));
  return command.action(async (url: string | undefined, options: Options) => {
    useStandardUmask();
    const { name, location, ...request } = await watchRequestOf(url, options, printLine);
    if (options.notify !== undefined) await loadNotifySpec(options.notify);
    const targetArgs = [
      "--name",
      name,
      "--records",
      location.kind === "folder" ? location.path : (options.records ?? ""),
      ...pathFlag("--credentials-file", options.credentialsFile),
      ...pathFlag("--application", options.application),
    ];
    const watchArgs = [
      ...settings,
      ...pathFlag("--notify", options.notify),
      ...(options.allowAnonymous === true ? ["--allow-anonymous"] : []),
    ];
    await installWatchService(
      { name, location, url: request.url, targetArgs, watchArgs },
      options,
      printLine,
    );
  });
}
