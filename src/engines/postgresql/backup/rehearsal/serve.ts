// Starts a restored PostgreSQL for a rehearsal, with its own settings, extensions and passwords, at the addresses of the environment.
import { join } from "node:path";
import { makeDirectory, readText, writeFileAtomic } from "../../../../platform/runtime/files/files.ts";
import type { CopyServer, CopyServerSpec } from "../../../backup/rehearsal-contract.ts";
import { startTemporaryServer } from "../../../shared/temporary-server.ts";
import {
  AUTO_CONF,
  CONFIG_FILE_MODE,
  readRestoreNote,
  withoutOverrides,
} from "../../config/restore-overrides.ts";
import { settingArguments } from "../../launch.ts";
import { postgresqlStartError } from "../isolated/isolated-server.ts";
import { isolatedConnectionOptions, logInToIsolated, queryIsolated } from "../isolated/login.ts";
import { readBootstrapSuperuser } from "../isolated/shared-catalogs.ts";
import { generatedLocales, missingLocaleError, withLocales } from "../isolated/locales.ts";
import { findPostgresqlDefects } from "./defects.ts";
import { takeInventory } from "./inventory.ts";
import { hostErrorOf } from "./load-errors.ts";
import { prepareLabPrimary } from "./lab-primary.ts";

/** A restore turns these off in a copy. Applications may depend on them, and here they cannot reach production. */
const REENABLED = /_preload_libraries$|^max_logical_replication_workers$/;
const COPY_SETTINGS = {
  ssl: "on",
  ...Object.fromEntries(
    ["ca_file", "crl_file", "crl_dir", "dh_params_file"].map((name) => [`ssl_${name}`, ""]),
  ),
  ssl_ciphers: "HIGH:!aNULL", // production's list may allow only RSA certificates
  jit: "off", // a downloaded server lacks LLVM
  logging_collector: "off",
  log_destination: "stderr",
  lc_messages: "C",
};
/** The last checkpoint writes all of shared_buffers. */
const STOP_WITHIN_MS = 600_000;
const DEFAULT_SOCKET_DIRECTORIES = ["/run/postgresql", "/tmp"];
const ROLES_WITHOUT_PASSWORD = String.raw`SELECT rolname FROM pg_authid WHERE rolcanlogin AND rolpassword IS NULL AND rolname !~ '[\r\n]|^/'`;

/**
 * Pure. Production's rules name networks and system users that do not exist here. A role without a password has used another
 * method, which cannot be rehearsed. The method md5 also accepts SCRAM.
 */
const accessRules = (trustedRoles: readonly string[]): string =>
  [
    "local all all trust",
    ...trustedRoles.map((role) => `host all "${role.replaceAll('"', '""')}" all trust`),
    "host all all all md5\n",
  ].join("\n");

async function reenableFeatures(dataDirectory: string): Promise<void> {
  const overrides = Object.entries((await readRestoreNote(dataDirectory))?.overrides ?? {});
  const file = join(dataDirectory, AUTO_CONF);
  const reenabled = Object.fromEntries(overrides.filter(([name]) => REENABLED.test(name)));
  await writeFileAtomic(file, withoutOverrides((await readText(file)) ?? "", reenabled), CONFIG_FILE_MODE);
}

export async function servePostgresqlCopy(spec: CopyServerSpec, signal: AbortSignal): Promise<CopyServer> {
  const { dataDirectory, runtimeDirectory, port, tls } = spec;
  const hbaFile = join(runtimeDirectory, "pg_hba.conf");
  const socketDirectories = [runtimeDirectory, ...(spec.hasDefaultSocket ? DEFAULT_SOCKET_DIRECTORIES : [])];
  for (const directory of socketDirectories) await makeDirectory(directory);
  await writeFileAtomic(hbaFile, accessRules([]));
  await reenableFeatures(dataDirectory);
  const settings = {
    listen_addresses: spec.addresses.join(),
    port: String(port),
    unix_socket_directories: socketDirectories.join(),
    unix_socket_permissions: "0777", // the application may run as any user
    hba_file: hbaFile,
    ssl_cert_file: tls.certificateFile,
    ssl_key_file: tls.keyFile,
    ...COPY_SETTINGS,
  };
  const server = await startTemporaryServer(
    await withLocales(dataDirectory, [
      spec.programs["postgres"] ?? "postgres",
      "-D",
      dataDirectory,
      ...settingArguments(settings),
    ]),
    { directory: spec.logDirectory, stopSignal: "SIGINT" },
  );
  const version = Number.parseInt((await readText(join(dataDirectory, "PG_VERSION"))) ?? "", 10);
  const admin = await readBootstrapSuperuser(dataDirectory);
  const options = { ...isolatedConnectionOptions(runtimeDirectory, admin, version), port };
  const session = await server.waitFor(() => logInToIsolated(options, dataDirectory), signal);
  if (session === null) {
    const log = await server.log();
    throw (
      hostErrorOf(/FATAL: +(.*)/.exec(log)?.[1] ?? "", dataDirectory, version) ??
      postgresqlStartError(log, dataDirectory)
    );
  }

  const { rows } = await session.client.query<{ rolname: string }>(ROLES_WITHOUT_PASSWORD);
  const rules = accessRules(rows.map(({ rolname }) => rolname));
  await writeFileAtomic(hbaFile, rules);
  // The postmaster handles this signal before it accepts another connection.
  await session.client.query("SELECT pg_reload_conf()");
  const query: CopyServer["query"] = (each, querySignal) => queryIsolated(session, each, querySignal);
  return {
    exited: server.exited,
    query,
    inventory: ({ readsRows }, querySignal) => takeInventory(session, readsRows, querySignal),
    findDefects: (scope, querySignal) =>
      findPostgresqlDefects(session, { ...scope, isFromDump: spec.isFromDump }, querySignal),
    async handOverToLab(lab, handOverSignal) {
      const [locale] = await generatedLocales(dataDirectory);
      if (locale !== undefined) throw missingLocaleError(locale, dataDirectory); // a lab's sites have only the host's
      const copy = { spec, session, accessRules: rules, settings: COPY_SETTINGS };
      const labPrimary = await prepareLabPrimary(copy, lab, handOverSignal);
      if (!(await server.stop(STOP_WITHIN_MS))) throw postgresqlStartError(await server.log(), dataDirectory);
      return labPrimary;
    },
  };
}
