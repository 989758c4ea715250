// Finds listeners without connecting to them. A connection cannot tell a hung listener from none, and one to a free local port
// in the ephemeral range eventually connects to itself, which then blocks that port for a minute.
import { once } from "node:events";
import { open } from "node:fs/promises";
import { createServer } from "node:net";
import { ifMissing } from "../runtime/files/expected-errors.ts";

const SOCKET_LINE = /^\s*\d+: \w+:(\w+) \S+ (\w+)/;
const LISTEN = "0A";

/** The kernel lists listeners first (Documentation/networking/proc_net_tcp.rst), so the connections are not read. */
async function listsListener(table: string, port: number): Promise<boolean> {
  await using file = await open(table).catch(ifMissing(null)); // IPv6 may be disabled.
  for await (const line of file?.readLines() ?? []) {
    const [, localPort, state] = SOCKET_LINE.exec(line) ?? [];
    if (localPort === undefined) continue;
    if (state !== LISTEN) return false;
    if (Number.parseInt(localPort, 16) === port) return true;
  }
  return false;
}

/** Whether a listener keeps other processes from binding the address. */
export async function hasListener(host: string, port: number): Promise<boolean> {
  if (!(await listsListener("/proc/net/tcp", port)) && !(await listsListener("/proc/net/tcp6", port)))
    return false;
  // Only the kernel knows whether it conflicts: it may be on another address, or on [::] for IPv6 only.
  const server = createServer((socket) => socket.resetAndDestroy()).listen({ host, port });
  try {
    await once(server, "listening");
    return false;
  } catch (cause) {
    return (cause as NodeJS.ErrnoException).code === "EADDRINUSE";
  } finally {
    server.close();
  }
}
