// Finds listeners without connecting to them. A connection cannot tell a hung listener from none, and one to a free local port
// in the ephemeral range eventually connects to itself, which then blocks that port for a minute.
import { once } from "node:events";
import { open } from "node:fs/promises";
import { createServer, isIPv6 } from "node:net";
import { endianness } from "node:os";
import { canonicalAddress, formatAddress } from "../protocols/ip-address.ts";
import { ifMissing } from "../runtime/files/expected-errors.ts";

const SOCKET_LINE = /^\s*\d+: (\w+):(\w+) \S+ (\w+)/;
const LISTEN = "0A";

/** The table prints each 32-bit word of an address in the machine's byte order. */
function addressOf(hexadecimal: string): string {
  const words = Buffer.from(hexadecimal, "hex");
  const bytes = endianness() === "LE" ? words.swap32() : words;
  const isMapped = bytes.toString("hex").startsWith("00000000000000000000ffff");
  return formatAddress(
    bytes.length === 4 || isMapped ? { family: 4, bytes: bytes.subarray(-4) } : { family: 6, bytes },
  );
}

/** The kernel lists listeners first (Documentation/networking/proc_net_tcp.rst), so the connections are not read. */
async function listeningAddresses(table: string, port: number): Promise<string[]> {
  await using file = await open(table).catch(ifMissing(null)); // IPv6 may be disabled.
  const addresses: string[] = [];
  for await (const line of file?.readLines() ?? []) {
    const [, address, localPort = "", state] = SOCKET_LINE.exec(line) ?? [];
    if (address === undefined) continue;
    if (state !== LISTEN) break;
    if (Number.parseInt(localPort, 16) === port) addresses.push(addressOf(address));
  }
  return addresses;
}

/** Whether a listener keeps other processes from binding `host`, which is an IP address. */
export async function hasListener(host: string, port: number): Promise<boolean> {
  const addresses = [
    ...(await listeningAddresses("/proc/net/tcp", port)),
    ...(await listeningAddresses("/proc/net/tcp6", port)),
  ];
  if (addresses.includes(canonicalAddress(host))) return true;
  if (isIPv6(host)) return addresses.includes("::");
  return addresses.includes("0.0.0.0") || (addresses.includes("::") && (await isBindRefused(host, port)));
}

/** The table does not say whether a listener on [::] is for IPv6 only. */
async function isBindRefused(host: string, port: number): Promise<boolean> {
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
