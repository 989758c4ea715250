// Turns libpq's ssl… parameters into Node's TLS options.
import { join } from "node:path";
import { type ConnectionOptions, createSecureContext } from "node:tls";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import {
  parseEnumOption,
  readOptionFile,
  invalidOption,
  TLS_VERSIONS,
  unsupportedOption,
} from "../../connection-string/option-values.ts";
import { type LibpqKeyword, SSL_MODES } from "./keywords.ts";
import type { LibpqParameters } from "./parameters.ts";

export interface LibpqTls {
  readonly mode: (typeof SSL_MODES)[number];
  /** The handshake begins without an SSLRequest (PostgreSQL 17). */
  readonly direct: boolean;
  readonly options: ConnectionOptions;
}

/** Throws TARGET_OPTION or TARGET_FILE (exit 2). */
export async function resolveLibpqTls(
  parameters: LibpqParameters,
  home: string,
  where: string,
): Promise<LibpqTls> {
  const usesSystemCa = parameters.get("sslrootcert") === "system";
  const requestedMode = parseEnumOption("sslmode", parameters.get("sslmode") ?? "prefer", SSL_MODES, where);
  if (usesSystemCa && requestedMode === "disable")
    throw invalidOption("sslrootcert=system contradicts sslmode=disable", where, "use sslmode=verify-full");
  // Anybody can get a certificate from a public CA, so the name must be checked too.
  const mode = usesSystemCa ? "verify-full" : requestedMode;
  const negotiation = parameters.get("sslnegotiation") ?? "postgres";
  const direct = parseEnumOption("sslnegotiation", negotiation, ["postgres", "direct"], where) === "direct";
  if (direct && SSL_MODES.indexOf(mode) < SSL_MODES.indexOf("require"))
    throw invalidOption(`sslnegotiation=direct contradicts sslmode=${mode}`, where, "use sslmode=require");
  const certificateMode = parameters.get("sslcertmode") ?? "allow";
  if (parseEnumOption("sslcertmode", certificateMode, ["disable", "allow", "require"], where) === "require")
    throw unsupportedOption("sslcertmode=require", where);
  if (mode === "disable") return { mode, direct, options: {} };
  if (parameters.get("sslcrldir"))
    throw unsupportedOption("sslcrldir", where, "specify the CRL file in sslcrl");
  if ((parameters.get("sslsni") || "1") !== "1") throw unsupportedOption("sslsni=0", where);

  const read = async (keyword: LibpqKeyword, defaultFile: string): Promise<string | undefined> => {
    const path = parameters.get(keyword);
    if (path) return await readOptionFile(path, `the ${keyword} file`, where);
    return (await readText(join(home, ".postgresql", defaultFile))) ?? undefined;
  };
  const version = (keyword: LibpqKeyword) => {
    const value = parameters.get(keyword)?.replace(/^tlsv/i, "TLSv");
    return value ? parseEnumOption(keyword, value, TLS_VERSIONS, where) : undefined;
  };
  const ca = usesSystemCa ? undefined : await read("sslrootcert", "root.crt");
  const sendsCertificate = certificateMode === "allow";
  const context = {
    ca,
    cert: sendsCertificate ? await read("sslcert", "postgresql.crt") : undefined,
    key: sendsCertificate ? await read("sslkey", "postgresql.key") : undefined,
    crl: (await read("sslcrl", "root.crl"))?.split(/(?<=-----END X509 CRL-----)\s*(?=-)/),
    passphrase: parameters.get("sslpassword"),
    minVersion: version("ssl_min_protocol_version"),
    maxVersion: version("ssl_max_protocol_version"),
  };
  // As in libpq, require with a root certificate checks the chain.
  const rejectUnauthorized = mode.startsWith("verify") || (mode === "require" && ca !== undefined);
  try {
    return { mode, direct, options: { rejectUnauthorized, secureContext: createSecureContext(context) } };
  } catch (cause) {
    throw invalidOption(
      `the TLS files cannot be used: ${errorMessage(cause)}`,
      where,
      "use PEM files for sslrootcert, sslcert, sslkey and sslcrl, and sslpassword for an encrypted key",
    );
  }
}
