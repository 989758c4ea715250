// Generates the access rules, and the two replication settings that change at run time and have their own file. Pure.
import { familyOf, hostPrefix } from "../../../platform/protocols/ip-address.ts";
import type { SyncStandbyConfig, MemberSpec } from "../../contracts/engine.ts";
import {
  ENCRYPTED_CONNECTION,
  isClearTextRefused,
  isPeerTrafficEncrypted,
} from "../connection/encryption.ts";
import { AGENT_ROLE, LEDGER_DATABASE, LEDGER_ROLE } from "../layout.ts";
import { postgresqlLiteral } from "../literal.ts";
import { POSTGRESQL_PORTS } from "../ports.ts";
import { DRAINING_SETTING } from "../schema.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface ReplicationSettings {
  /** Null if the member has no replication source. */
  readonly primaryAddress: string | null;
  readonly acknowledgement: SyncStandbyConfig;
  /** On a primary: new application work is rejected (src/engines/postgresql/replication/drain.ts). */
  readonly draining?: boolean;
  /** On an adopted standby: its own primary_conninfo and primary_slot_name stay in effect, instead of `source`. */
  readonly keepsUpstream?: boolean;
}

/** Connection parameters for the agent's role. The connection is dropped if data stays unacknowledged for `silenceMaxMs`. */
const agentParameters = (
  source: string,
  { replicationPort, passwordFile }: PeerAccess,
  silenceMaxMs = 5_000,
): readonly string[] => [
  `host=${source}`,
  `port=${replicationPort ?? POSTGRESQL_PORTS.readWrite}`,
  `user=${AGENT_ROLE}`,
  "dbname=postgres",
  `tcp_user_timeout=${silenceMaxMs}`,
  ...(passwordFile === undefined
    ? []
    : [
        ...(isPeerTrafficEncrypted() ? ENCRYPTED_CONNECTION : []),
        `passfile='${passwordFile.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`,
      ]),
];

/** The parameters with which members connect to each other. */
type PeerAccess = Pick<MemberSpec, "replicationPort" | "passwordFile" | "excessRoundTripMs">;

/** Returns this member's primary_conninfo. The source identifies the member by `name`. */
const primaryConninfo = (name: string, source: string, peerAccess: PeerAccess): string =>
  [
    ...agentParameters(source, peerAccess),
    `application_name=${name}`,
    `connect_timeout=${Math.ceil(linkTimeoutMs(2_000, "session", peerAccess) / 1_000)}`,
  ].join(" ");

/** A clone or rewind cannot resume, so it must outlast a brief network outage. The agent cancels it after a failover. */
export const TRANSFER_SILENCE_MAX_MS = 60_000;

/**
 * A clone saturates its disk, and does not answer the WAL sender while a write blocks; standbys get only 5 s. pg_rewind is
 * idle while it reads the local WAL, and disables only the other timeouts itself.
 */
const TRANSFER_SESSION = "options='-c wal_sender_timeout=5min -c idle_session_timeout=0'";

/** The connection string for tools that copy from the source. */
export const cloneConninfo = (source: string, peerAccess: PeerAccess): string =>
  [
    ...agentParameters(source, peerAccess, TRANSFER_SILENCE_MAX_MS),
    "keepalives_idle=2",
    "keepalives_interval=1",
    `keepalives_count=${TRANSFER_SILENCE_MAX_MS / 1_000}`,
    TRANSFER_SESSION,
  ].join(" ");

/** No site can have this name, so a clone never counts as a synchronous standby. PostgreSQL keeps 63 bytes of it. */
export const cloneApplicationName = (site: string): string => `clone_${site}`.slice(0, 63);

/**
 * Formats synchronous_standby_names, which is empty if count is 0. Names are quoted, because site names may contain
 * "-".
 */
export function formatStandbyNames({ count, members }: SyncStandbyConfig): string {
  if (count === 0) return "";
  if (count > members.length)
    throw new RangeError(`${count} synchronous standbys are required, but only ${members.length} are listed`);
  return `ANY ${count} (${members.map((name) => `"${name}"`).join(", ")})`;
}

/** Returns null if the text is not in the format of `formatStandbyNames`. */
export function parseStandbyNames(text: string): SyncStandbyConfig | null {
  if (text.trim() === "") return { count: 0, members: [] };
  const match = /^ANY (\d+) \(("[a-z0-9-]+"(?:, "[a-z0-9-]+")*)\)$/.exec(text.trim());
  if (match === null) return null;
  return { count: Number(match[1]), members: (match[2] ?? "").split(", ").map((name) => name.slice(1, -1)) };
}

export const isDraining = (settings: string): boolean =>
  settings.split("\n").some((line) => line.startsWith(DRAINING_SETTING));

/** Adds or removes the drain setting, and leaves the others unchanged. */
export const withDraining = (settings: string, draining: boolean): string =>
  settings
    .split("\n")
    .filter((line) => !line.startsWith(DRAINING_SETTING))
    .join("\n") + (draining ? `${DRAINING_SETTING} = 'on'\n` : "");

const SETTINGS_HEADER = "# Written by outlast. These settings come last so that they take precedence:";
const MANAGED_SETTING = new RegExp(
  `^\\s*(?:primary_conninfo|synchronous_standby_names|${DRAINING_SETTING})\\b`,
  "i",
);
const TLS_SETTING = /^ssl(?:_cert_file|_key_file)? = /;
/** Also matches the headers that earlier releases wrote. */
const HEADER_PATTERN = /^# Written by outlast/;

/** Returns the lines that a user has added, which are preserved. */
function foreignLines(text: string, managedPattern: RegExp): readonly string[] {
  const lines = text.split("\n").filter((line) => !managedPattern.test(line) && !HEADER_PATTERN.test(line));
  const kept = lines.join("\n").trim();
  return kept === "" ? [] : kept.split("\n");
}

/**
 * Removes the replication settings from a cloned postgresql.auto.conf, and keeps everything else that ALTER SYSTEM has
 * set.
 */
export const withoutReplicationSettings = (text: string): string =>
  text
    .split("\n")
    .filter((line) => !MANAGED_SETTING.test(line))
    .join("\n");

/** Returns the two replication settings, one per line. */
export const replicationSettingLines = (
  name: string,
  { primaryAddress, acknowledgement, keepsUpstream }: ReplicationSettings,
  peerAccess: PeerAccess = {},
): readonly string[] => [
  ...(keepsUpstream === true
    ? []
    : [
        `primary_conninfo = ${postgresqlLiteral(primaryAddress === null ? "" : primaryConninfo(name, primaryAddress, peerAccess))}`,
      ]),
  `synchronous_standby_names = ${postgresqlLiteral(formatStandbyNames(acknowledgement))}`,
];

/** `currentText` is the current content of the file. `tlsLines` enable TLS, and replace earlier ones. */
export const managedSettingsText = (
  name: string,
  settings: ReplicationSettings,
  peerAccess: PeerAccess = {},
  currentText = "",
  tlsLines: readonly string[] = [],
): string => {
  const ownsTls = peerAccess.passwordFile !== undefined;
  const text = [
    ...foreignLines(currentText, MANAGED_SETTING).filter((line) => !ownsTls || !TLS_SETTING.test(line)),
    SETTINGS_HEADER,
    ...tlsLines,
    ...replicationSettingLines(name, settings, peerAccess),
    "",
  ].join("\n");
  return withDraining(text, settings.draining ?? false);
};

const ACCESS_HEADER = "# Written by outlast. These rules come first so that they take precedence:";
const MANAGED_ACCESS = new RegExp(
  `^(?:local|host|hostssl)\\s+(?:(?:all|replication)\\s+${AGENT_ROLE}|${LEDGER_DATABASE}\\s+${LEDGER_ROLE})\\s`,
);

/** The parts of a member that determine who may log in. */
type MemberAccess = Pick<MemberSpec, "members" | "listenAddress" | "passwordFile">;

/** Returns the rules for the agent's role, one per line. */
export const agentAccessOf = ({ members, listenAddress, passwordFile }: MemberAccess): readonly string[] =>
  passwordFile === undefined || listenAddress === undefined
    ? agentAccess(members, listenAddress)
    : passwordAgentAccess(members, listenAddress, isClearTextRefused() ? "hostssl" : "host");

/**
 * Generates the ledger's pg_hba.conf. The superuser and replication are admitted only from the members' addresses, and
 * the application from anywhere that can reach the port. During a drain, application connections are rejected, which is
 * a definite failure. `currentText` is the current content of the file.
 */
export function managedAccessText(member: MemberAccess, draining: boolean = false, currentText = ""): string {
  const anywhere = member.members.some(({ address }) => familyOf(address) === 6) ? "::/0" : "0.0.0.0/0";
  const method = member.passwordFile === undefined ? "trust" : "scram-sha-256";
  return [
    ACCESS_HEADER,
    ...agentAccessOf(member),
    `host ${LEDGER_DATABASE} ${LEDGER_ROLE} ${anywhere} ${draining ? "reject" : method}`,
    ...foreignLines(currentText, MANAGED_ACCESS),
    "",
  ].join("\n");
}

/**
 * The agent's rules with a password. Only root and the engine's user can reach `listenAddress`
 * (docs/how-to/security.md). From other sites the role needs its password, and over a Unix socket it is rejected.
 */
export const passwordAgentAccess = (
  members: MemberSpec["members"],
  listenAddress: string,
  fromOtherSites: "host" | "hostssl" = "host",
): readonly string[] =>
  ["all", "replication"].flatMap((database) => [
    `host ${database} ${AGENT_ROLE} ${hostPrefix(listenAddress)} trust`,
    ...members.map(
      ({ address }) => `${fromOtherSites} ${database} ${AGENT_ROLE} ${hostPrefix(address)} scram-sha-256`,
    ),
    `host ${database} ${AGENT_ROLE} all reject`,
    `local ${database} ${AGENT_ROLE} reject`,
  ]);

/** The agent's rules without a password. */
export function agentAccess(members: MemberSpec["members"], listenAddress?: string): readonly string[] {
  // Connections to any loopback address originate from 127.0.0.1.
  const listenAddresses = listenAddress === undefined ? [] : [{ address: listenAddress }];
  const addresses = [...members, ...listenAddresses].map(({ address }) =>
    address.startsWith("127.") ? "127.0.0.1" : address,
  );
  return [
    `local all ${AGENT_ROLE} trust`,
    ...[...new Set(addresses)].flatMap((address) => [
      `host all ${AGENT_ROLE} ${hostPrefix(address)} trust`,
      `host replication ${AGENT_ROLE} ${hostPrefix(address)} trust`,
    ]),
  ];
}
