// Chooses an address at which a restored copy can run beside other servers, as any user.
import { createHash } from "node:crypto";
import { canListen } from "../../../../platform/runtime/can-listen.ts";
import type { PostgresqlSettings } from "../../config/setting-lines.ts";

/** Above the ports that clusters usually get, below the kernel's ephemeral ports. */
const PORTS = { first: 20_000, count: 10_000, tries: 100 };
const SOCKET_DIRECTORY_BYTES_MAX = 107 - "/.s.PGSQL.20000".length;

/** Returns options for the start command. A server that is configured without TCP stays without it. */
export const spareAddress = async (
  dataDirectory: string,
  { port = "5432", listen_addresses: addresses }: PostgresqlSettings,
): Promise<PostgresqlSettings> => ({
  port: String(await freePort(dataDirectory, port)),
  listen_addresses: addresses === "" ? "" : "localhost",
  unix_socket_directories: socketDirectoryFor(dataDirectory),
});

/** Derived from the path, so that copies that are not running yet get different ports. */
async function freePort(dataDirectory: string, productionPort: string): Promise<number> {
  const offset = createHash("sha256").update(dataDirectory).digest().readUInt32BE(0);
  const ports = Array.from({ length: PORTS.tries }, (_, at) => PORTS.first + ((offset + at) % PORTS.count));
  for (const port of ports) if (String(port) !== productionPort && (await canListen(port))) return port;
  return PORTS.first + (offset % PORTS.count); // no loopback here, so none could be checked
}

/** The data directory admits only the server's user. The setting is a list, and a socket's path is limited. */
const socketDirectoryFor = (dataDirectory: string): string =>
  Buffer.byteLength(dataDirectory) <= SOCKET_DIRECTORY_BYTES_MAX && !/[,"]/.test(dataDirectory)
    ? dataDirectory
    : "/tmp";
