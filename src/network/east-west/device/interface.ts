// Creates and repairs a member's network interface, with its address and routes. Without WireGuard in the kernel it is a
// persistent TUN device, so that the address and the routes outlive wireguard-go.
import * as z from "zod";
import { definiteError } from "../../../core/outcome.ts";
import { familyOf } from "../../../core/plan/site-address.ts";
import { hostPrefix } from "../../../platform/protocols/ip-address.ts";
import { runCommand, runCommandOk } from "../../../platform/runtime/process.ts";

const TIMEOUT = { timeoutMs: 10_000 } as const;
/** Marks the tunnel's own routes (ip-route(8)), so that those of other software on the interface are left alone. */
const ROUTE_PROTOCOL = "79";

const interfacesSchema = z.array(
  z.object({
    mtu: z.number(),
    flags: z.array(z.string()),
    ifalias: z.string().optional(),
    linkinfo: z.object({ info_kind: z.string() }).optional(),
    addr_info: z.array(z.object({ local: z.string(), prefixlen: z.number(), scope: z.string() })),
  }),
);
const routesSchema = z.array(z.object({ dst: z.string() }));

export interface InterfaceReading {
  readonly isKernel: boolean;
  readonly isUp: boolean;
  readonly mtu: number;
  readonly alias: string | null;
  /** With their prefix lengths. */
  readonly addresses: readonly string[];
}

export interface InterfaceSpec {
  readonly name: string;
  readonly address: string;
  readonly mtu: number;
  readonly routes: readonly string[];
}

/** Returns null if the interface does not exist. */
export async function readInterface(ip: string, name: string): Promise<InterfaceReading | null> {
  const argv = [ip, "-json", "-details", "address", "show", "dev", name];
  const firstAttempt = await runCommand(argv, TIMEOUT);
  if (firstAttempt.code !== 0 && firstAttempt.stderr.includes("does not exist")) return null;
  const { stdout } = firstAttempt.code === 0 ? firstAttempt : await runCommandOk(argv, TIMEOUT); // throws with ip's message
  const [current] = interfacesSchema.parse(JSON.parse(stdout));
  if (current === undefined) return null;
  return {
    isKernel: current.linkinfo?.info_kind === "wireguard",
    isUp: current.flags.includes("UP"),
    mtu: current.mtu,
    alias: current.ifalias ?? null,
    addresses: current.addr_info.flatMap(({ local, prefixlen, scope }) =>
      scope === "global" ? [`${local}/${prefixlen}`] : [],
    ),
  };
}

/** Prefers the kernel's implementation. Throws TUNNEL_DEVICE_FAILED. */
export async function createInterface(ip: string, name: string): Promise<InterfaceReading> {
  const kernel = await runCommand([ip, "link", "add", name, "type", "wireguard"], TIMEOUT);
  const tun =
    kernel.code === 0 ? null : await runCommand([ip, "tuntap", "add", "dev", name, "mode", "tun"], TIMEOUT);
  const created = await readInterface(ip, name);
  if (created !== null) return created;
  throw definiteError(
    "TUNNEL_DEVICE_FAILED",
    3,
    `neither a WireGuard interface (${kernel.stderr.trim()}) nor a TUN interface (${tun?.stderr.trim()}) could be created`,
    `interface ${name}`,
    "run the tunnel with CAP_NET_ADMIN, and load the wireguard module or give the process access to /dev/net/tun",
  );
}

/** The commands for `ip -batch` that turn what was found into what is wanted. */
export function interfaceCommands(
  spec: InterfaceSpec,
  current: InterfaceReading,
  routes: readonly string[],
): string[] {
  const device = `dev ${spec.name}`;
  const ownPrefix = hostPrefix(spec.address);
  const hasAddress = current.addresses.includes(ownPrefix);
  // Removing an address also removes the routes that have it as their source.
  const existingRoutes = hasAddress ? routes : [];
  const source = (prefix: string) =>
    familyOf(prefix) === familyOf(spec.address) ? ` src ${spec.address}` : "";
  return [
    ...routes
      .filter((prefix) => !hasAddress || !spec.routes.includes(prefix))
      .map((prefix) => `route delete ${prefix} ${device} proto ${ROUTE_PROTOCOL}`),
    ...current.addresses
      .filter((address) => address !== ownPrefix)
      .map((address) => `address delete ${address} ${device}`),
    ...(current.isUp && current.mtu === spec.mtu ? [] : [`link set ${device} mtu ${spec.mtu} up`]),
    ...(hasAddress ? [] : [`address add ${ownPrefix} ${device}${familyOf(ownPrefix) === 6 ? " nodad" : ""}`]),
    ...spec.routes
      .filter((prefix) => !existingRoutes.includes(prefix))
      .map((prefix) => `route add ${prefix} ${device} proto ${ROUTE_PROTOCOL}${source(prefix)}`),
  ];
}

/** Returns whether anything had to be changed. Throws TUNNEL_DEVICE_FAILED, after attempting every change. */
export async function configureInterface(
  ip: string,
  spec: InterfaceSpec,
  current: InterfaceReading,
): Promise<boolean> {
  const query = ["route", "show", "table", "all", "dev", spec.name, "proto", ROUTE_PROTOCOL];
  const { stdout } = await runCommandOk([ip, "-json", ...query], TIMEOUT);
  const routes = routesSchema
    .parse(JSON.parse(stdout))
    .map(({ dst }) => (dst.includes("/") ? dst : hostPrefix(dst)));
  const commands = interfaceCommands(spec, current, routes);
  if (commands.length === 0) return false;
  const { code, stderr } = await runCommand([ip, "-force", "-batch", "-"], {
    ...TIMEOUT,
    input: `${commands.join("\n")}\n`,
  });
  if (code === 0) return true;
  const failedCommand = commands[Number(/Command failed -:(\d+)/.exec(stderr)?.[1]) - 1] ?? "-batch";
  throw definiteError(
    "TUNNEL_DEVICE_FAILED",
    3,
    `'ip ${failedCommand}' failed: ${stderr.split("\n")[0]}`,
    `interface ${spec.name}`,
    "check that no other interface or route of this machine uses the tunnel's addresses, and that the process has CAP_NET_ADMIN",
  );
}

export async function changeInterface(ip: string, name: string, ...args: readonly string[]): Promise<void> {
  await runCommandOk([ip, "link", "set", "dev", name, ...args], TIMEOUT);
}

/** wireguard-go exits when its interface is deleted. */
export async function deleteInterface(ip: string, name: string): Promise<void> {
  if ((await readInterface(ip, name)) !== null)
    await runCommandOk([ip, "link", "delete", "dev", name], TIMEOUT);
}
