// Rules for the configuration of a released server that Outlast had bootstrapped or cloned. Pure.
import { isIP } from "node:net";
import { type PostgresqlSettings, formatSettings } from "../config/setting-lines.ts";
import { INITIAL_USER_ACCESS } from "../config/user-config.ts";

/** Both paths must be absolute and normalised. */
export const isWithin = (directory: string, path: string): boolean => `${path}/`.startsWith(`${directory}/`);

/**
 * The settings that Outlast had managed for the server. `address` is null if the user's settings have listen_addresses.
 */
export const releasedSettings = (address: string | null, tls: PostgresqlSettings): string =>
  `# Added by 'outlast release': settings that Outlast used to manage.\n${formatSettings({
    ...(address === null ? {} : { listen_addresses: `localhost, ${address}` }),
    ...tls,
    wal_level: "logical",
  })}`;

/** A clone has the listen_addresses of its source, and cannot bind those. They are replaced by the site's address. */
export function localListenHosts(listed: string, local: readonly string[], site: string): string {
  const isForeign = (each: string) =>
    isIP(each) !== 0 && !/^(?:127\.|0\.0\.0\.0$|::1?$)/.test(each) && !local.includes(each);
  const all = listed.split(",").map((each) => each.trim());
  return all.some(isForeign)
    ? [...new Set(all.map((each) => (isForeign(each) ? site : each)))].join(", ")
    : listed;
}

/** PostgreSQL's rule for ssl_key_file (check_ssl_key_file_permissions). */
export const isUsableKey = (
  { uid, mode }: { readonly uid: number; readonly mode: number },
  server: number,
): boolean => (uid === server ? (mode & 0o077) === 0 : uid === 0 && (mode & 0o037) === 0);

export const SUPERUSER_RULE = "local all postgres trust";

/** The comments that Outlast puts into a new pg_hba.conf, including those of earlier releases. */
export const OUTLAST_COMMENTS: readonly string[] = [
  ...INITIAL_USER_ACCESS.split("\n").filter((line) => line.startsWith("#")),
  "# Yours: who may connect, in PostgreSQL's own words. Outlast reads this file and never writes to it.",
  "# The folder of the socket lets nobody in but the user whose data this is.",
];

/** The socket of an ordinary server is open to every local user, so the superuser must be authenticated as the user postgres. */
export const releasedAccessRules = (text: string): string =>
  text
    .split("\n")
    .filter((line) => !OUTLAST_COMMENTS.includes(line))
    .map((line) => (line === SUPERUSER_RULE ? "local all postgres peer" : line))
    .join("\n");
