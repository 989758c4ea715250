// Builds the pieces of the guest's shell scripts.
import { readFileSync } from "node:fs";
import { shellQuote } from "../../../../src/core/text/shell-quote.ts";

const PEER = readFileSync(new URL("peer.pl", import.meta.url), "utf8");
export const INSTALL_PEER = `printf %s ${shellQuote(PEER)} >/usr/bin/peer && chmod +x /usr/bin/peer`;

/** Runs a command in a network namespace. */
export const on = (namespace: string, ...argv: readonly (string | number)[]): string =>
  ["ip netns exec", namespace, ...argv.map((each) => shellQuote(String(each)))].join(" ");

export const withInput = (command: string, lines: readonly string[]): string =>
  `printf '%s\\n' ${shellQuote(lines.join("\n"))} | ${command}`;

export const nft = (namespace: string, ...lines: readonly string[]): string =>
  withInput(on(namespace, "nft", "-f", "-"), lines);

export const ip = (namespace: string, ...lines: readonly string[]): string =>
  withInput(`ip -netns ${namespace} -batch -`, lines);

export const sysctls = (namespace: string, values: Readonly<Record<string, string>>): string =>
  on(namespace, "sysctl", "-qw", ...Object.entries(values).map((entry) => entry.join("=")));

export const addNamespaces = (...names: readonly string[]): string[] =>
  names.flatMap((name) => [`ip netns add ${name}`, `ip -netns ${name} link set lo up`]);

/** The network 10.N.0.0/24 and fd00:N::/64, in which `first` has the address 1 and `second` the address 2. */
export function connect(network: number, first: string, second: string): string[] {
  const device = `net${network}`;
  return [
    `ip link add ${device} netns ${first} type veth peer name ${device} netns ${second}`,
    ...[first, second].map((namespace, index) =>
      ip(
        namespace,
        `address add 10.${network}.0.${index + 1}/24 dev ${device}`,
        `address add fd00:${network}::${index + 1}/64 dev ${device} nodad`,
        `link set ${device} up`,
      ),
    ),
  ];
}
