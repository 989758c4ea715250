// Chooses a port and a socket directory for a restored copy that production does not use.
import { createHash } from "node:crypto";
import { createServer } from "node:net";
import { totalmem } from "node:os";
import type { Settings } from "../../engines/postgresql/setting-lines.ts";
import type { CopyHost } from "./inert-settings.ts";
import { enabledSubscriptionNames } from "./shared-catalogs.ts";

/** Above the ports that clusters usually get, below the kernel's ephemeral ports. */
const PORTS = { first: 20_000, count: 10_000, tries: 100 };
const SOCKET_DIRECTORY_BYTES_MAX = 107 - "/.s.PGSQL.20000".length;

export const copyHost = async (
  folder: string,
  settings: Settings,
  hasTlsFiles: boolean,
): Promise<CopyHost> => ({
  port: await freePort(folder, settings["port"]),
  socketDirectory: socketDirectoryFor(folder),
  memoryBytes: totalmem(),
  hasTlsFiles,
  subscriptions: await enabledSubscriptionNames(folder),
});

const isFree = (port: number): Promise<boolean> =>
  new Promise((answer) => {
    const probe = createServer();
    probe.once("error", () => answer(false));
    probe.listen(port, "127.0.0.1", () => probe.close(() => answer(true)));
  });

/** Derived from the path, so that copies that are not running yet get different ports. */
async function freePort(folder: string, production: string | undefined): Promise<number> {
  const offset = createHash("sha256").update(folder).digest().readUInt32BE(0);
  const ports = Array.from({ length: PORTS.tries }, (_, at) => PORTS.first + ((offset + at) % PORTS.count));
  for (const port of ports) if (String(port) !== production && (await isFree(port))) return port;
  return PORTS.first + (offset % PORTS.count); // no loopback here, so none could be checked
}

/** The data directory admits only the server's user. The setting is a list, and a socket's path is limited. */
const socketDirectoryFor = (folder: string): string =>
  Buffer.byteLength(folder) <= SOCKET_DIRECTORY_BYTES_MAX && !/[,"]/.test(folder) ? folder : "/tmp";
