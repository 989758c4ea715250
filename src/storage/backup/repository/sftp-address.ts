// Parses the address of an SFTP repository as restic does. Pure.
import { unescape as percentDecode } from "node:querystring";

const URL_FORM = /^\/\/(?:(?<user>[^/]+)@)?(?<host>\[[^\]]+\]|[^:/]+)(?::(?<port>\d+))?(?:\/(?<path>.*)|$)/;
const SCP_FORM = /^(?:(?<user>[^:/]+)@)?(?<host>\[[^\]]+\]|[^:/]+):(?<path>.*)/;

/** Returns null if `address` is not a restic SFTP address. */
export function parseSftpAddress(address: string) {
  const {
    user,
    host: bracketed,
    port,
    path = "",
  } = (URL_FORM.exec(address) ?? SCP_FORM.exec(address))?.groups ?? {};
  const host = bracketed?.replace(/^\[|\]$/g, "");
  if (host === undefined || host.startsWith("-")) return null;
  const decode = (text: string) => (address.startsWith("//") ? percentDecode(text) : text);
  return { user: user && decode(user), host, port, path: decode(path) };
}

/** Returns the ssh arguments for the repository's server; null if `address` is not a restic SFTP address. */
export function sftpSshArguments(address: string): readonly string[] | null {
  const server = parseSftpAddress(address);
  if (server === null) return null;
  const { user, host, port } = server;
  return [
    ...(port === undefined ? [] : ["-p", port]),
    ...(user === undefined ? [] : ["-l", user]),
    host,
    "-s",
    "sftp",
  ];
}

/** For a command of OpenSSH's sftp, which takes wildcards in quotes literally. */
export const quoteSftpPath = (path: string): string => `"${path.replaceAll(/["\\]/g, "\\$&")}"`;
