// Generates the locales that a copy needs and this host lacks. They are kept next to the data directory, and glibc finds them through LOCPATH.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import {
  listDirectory,
  makeDirectory,
  readBytes,
  readText,
  removeTree,
} from "../../../../platform/runtime/files/files.ts";
import { findExecutable, runCommand } from "../../../../platform/runtime/process.ts";
import { hostCannotTestError } from "../../../backup/rehearsal-contract.ts";
import { AUTO_CONF } from "../../config/restore-overrides.ts";
import { readDatabaseLocales } from "./shared-catalogs.ts";

const LOCALE_NAME = /^([a-z]{2,3}_[A-Z]{2})(?:\.([\w-]+))?(@\w+)?$/;
const GENERATE_WITHIN_MS = 120_000;
/** initdb creates a collation for each locale that `locale -a` lists, and the real program ignores LOCPATH. */
const LISTING_PROGRAM = '#!/bin/sh\necho C.utf8; ls "$LOCPATH"\n';

const localesDirectoryOf = (dataDirectory: string): string => `${dataDirectory}.locales`;
/** As glibc spells a code set in the name of a directory. */
const normalised = (locale: string): string =>
  locale.replace(/\.[\w-]+/, (codeSet) => codeSet.toLowerCase().replaceAll(/[-_]/g, ""));

export const missingLocaleError = (locale: string, where: string, orElse = "") =>
  hostCannotTestError(
    `the backup needs the locale ${locale}, which this host lacks`,
    where,
    `install that locale (on Debian: dpkg-reconfigure locales)${orElse}`,
  );

export const generatedLocales = (dataDirectory: string): Promise<string[]> =>
  listDirectory(join(localesDirectoryOf(dataDirectory), "locales"));

/** Wraps a program that works on the directory. With LOCPATH, glibc no longer reads the host's archive of locales. */
export async function withLocales(
  dataDirectory: string,
  argv: readonly string[],
): Promise<readonly string[]> {
  if ((await generatedLocales(dataDirectory)).length === 0) return argv;
  const script = 'export LOCPATH="$0/locales" PATH="$0:$PATH"; exec "$@"';
  return ["sh", "-c", script, localesDirectoryOf(dataDirectory), ...argv];
}

/** Throws HOST_CANNOT_TEST. */
export async function generateLocale(
  locale: string,
  dataDirectory: string,
  signal: AbortSignal,
): Promise<void> {
  const [, territory, codeSet, modifier = ""] = LOCALE_NAME.exec(locale) ?? [];
  if (territory === undefined)
    throw hostCannotTestError(
      `the backup needs the locale ${locale}, which Linux does not have`,
      dataDirectory,
      "load an archive under another name with dump.database, which gives it the locale C.UTF-8",
    );
  const charmap = (codeSet ?? (modifier === "@euro" ? "ISO-8859-15" : "ISO-8859-1"))
    .toUpperCase()
    .replace(/^UTF8$/, "UTF-8")
    .replace(/^ISO8859-?/, "ISO-8859-");
  const directory = localesDirectoryOf(dataDirectory);
  const target = join(await makeDirectory(join(directory, "locales")), normalised(locale));
  await writeFile(join(directory, "locale"), LISTING_PROGRAM, { mode: 0o755 });
  const localedef = await findExecutable("localedef");
  if (localedef !== null)
    await runCommand([localedef, "--no-archive", "-i", territory + modifier, "-f", charmap, target], {
      signal,
      timeoutMs: GENERATE_WITHIN_MS,
    });
  // Its exit code is 1 after a warning too.
  if ((await readBytes(join(target, "LC_NUMERIC"))) !== null) return;
  await removeTree(target);
  throw missingLocaleError(
    locale,
    dataDirectory,
    ", or the package locales (glibc-locale-source), from which Outlast generates it",
  );
}

/** For a physical backup. If the host lacks one locale, all are generated. */
export async function provideLocales(dataDirectory: string, signal: AbortSignal): Promise<void> {
  const texts = await Promise.all(
    ["postgresql.conf", AUTO_CONF].map((name) => readText(join(dataDirectory, name))),
  );
  const configured = [...texts.join("\n").matchAll(/^\s*lc_\w+\s*=?\s*'([^']*)'/gm)].map(
    ([, name = ""]) => name,
  );
  const needed = [...new Set([...(await readDatabaseLocales(dataDirectory)), ...configured])].filter((name) =>
    LOCALE_NAME.test(name),
  );
  if (needed.length === 0 || (await findExecutable("locale")) === null) return;
  const installed = (await runCommand(["locale", "-a"], { signal })).stdout.split("\n").map(normalised);
  if (needed.every((name) => installed.includes(normalised(name)))) return;
  for (const name of needed) await generateLocale(name, dataDirectory, signal);
}
