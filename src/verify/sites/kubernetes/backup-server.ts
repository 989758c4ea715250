// Runs the backup repository of a lab's clusters: an SFTP server on a gateway host, which no fault hits. A lab never
// touches the plan's own repository.
import { generateKeyPairSync } from "node:crypto";
import { dataSites, type Plan } from "../../../core/plan/plan.ts";
import { newId } from "../../../platform/runtime/random.ts";
import { strategyOf } from "../../../strategies/table.ts";
import { LAB_DIRECTORY } from "../../lab/disks/disks.ts";
import type { LabProcessSpec } from "../../lab/supervisor/host.ts";
import { type LabHost, type LabTopology, topologyOf } from "../../lab/topology.ts";

/** The lab's files in this directory are the keys of the plan's backup Secret. */
export const BACKUP_SECRET_DIRECTORY = "backup-secret";
/** The same for its Secret of roles. */
export const ROLES_SECRET_DIRECTORY = "roles-secret";
const ROLE = { name: "backup", password: "backup" };

const SERVER = "backup-server";
const USER = { name: "vault", id: 7401 };
/** The server confines its user to this directory. */
const ROOT = `${LAB_DIRECTORY}/${SERVER}/root`;
const PASSWORD = "backup.password";

function serverHostOf({ hosts }: LabTopology): LabHost {
  const host = hosts.find(({ kind }) => kind === "gateway");
  if (host === undefined) throw new RangeError("a lab without a gateway");
  return host;
}

/** Points the plan's backups at the lab's sites and server. */
export async function withLabRepository(plan: Plan): Promise<Plan> {
  const facts = strategyOf(plan).engineFacts;
  const installer = "ledgerInstaller" in facts ? await facts.ledgerInstaller?.() : undefined;
  if (plan.backup === undefined || installer === undefined) return plan;
  const topology = topologyOf(plan);
  const { with: _others, ...backupSpec } = plan.backup;
  return {
    ...plan,
    backup: {
      ...backupSpec,
      source: installer.backupSourceUrl(dataSites(topology.plan).flatMap(({ address }) => address ?? [])),
      storage: { kind: "sftp", address: `${USER.name}@${serverHostOf(topology).address}:/repository` },
      passwordFile: `/etc/outlast/${PASSWORD}`,
      ...(backupSpec.proof === null ? { hasTestsOff: true } : {}),
    },
  };
}

const KEY_TYPE = "ssh-ed25519";

/** Encodes values as RFC 4251 §5 does: a number as a uint32, and anything else as a string. */
const sshEncode = (...values: readonly (number | string | Buffer)[]): Buffer =>
  Buffer.concat(
    values.flatMap((value) => {
      const bytes = typeof value === "number" ? Buffer.alloc(0) : Buffer.from(value);
      const head = Buffer.alloc(4);
      head.writeUInt32BE(typeof value === "number" ? value : bytes.length);
      return [head, bytes];
    }),
  );

/** Returns an Ed25519 key pair in OpenSSH's formats (PROTOCOL.key), without a passphrase. */
export function newSshKey(): { readonly privateKey: string; readonly publicKey: string } {
  const { d = "", x = "" } = generateKeyPairSync("ed25519").privateKey.export({ format: "jwk" });
  const point = Buffer.from(x, "base64url");
  const blob = sshEncode(KEY_TYPE, point);
  const secret = sshEncode(0, 0, KEY_TYPE, point, Buffer.concat([Buffer.from(d, "base64url"), point]), "");
  const padding = Buffer.from([1, 2, 3, 4, 5, 6, 7]).subarray(0, -secret.length & 7);
  const file = Buffer.concat([
    Buffer.from("openssh-key-v1\0"),
    sshEncode("none", "none", "", 1, blob, Buffer.concat([secret, padding])),
  ]);
  const armour = (word: string) => `-----${word} OPENSSH PRIVATE KEY-----\n`;
  return {
    privateKey: `${armour("BEGIN")}${file.toString("base64")}\n${armour("END")}`,
    publicKey: `${KEY_TYPE} ${blob.toString("base64")}\n`,
  };
}

export interface BackupServer {
  readonly host: LabHost;
  /** Path below the lab's directory → text. */
  readonly files: Readonly<Record<string, string>>;
  /** Shell lines for the host, which must have its own /etc. */
  readonly prepare: readonly string[];
  readonly program: LabProcessSpec;
}

export function backupServerOf(
  topology: LabTopology,
  sshd: string,
  outlast: (...args: readonly string[]) => readonly string[],
): BackupServer {
  const host = serverHostOf(topology);
  const [hostKey, clientKey] = [newSshKey(), newSshKey()];
  const serverDirectory = `${LAB_DIRECTORY}/${SERVER}`;
  const repository = `${ROOT}/repository`;
  const settings = [
    `ListenAddress ${host.address}`,
    `HostKey ${serverDirectory}/host-key`,
    `AuthorizedKeysFile ${serverDirectory}/authorized-keys`,
    `AllowUsers ${USER.name}`,
    `ChrootDirectory ${ROOT}`,
    "PidFile none",
    "UsePAM no",
    "AuthenticationMethods publickey",
    "DisableForwarding yes",
    "Subsystem sftp internal-sftp",
    "ForceCommand internal-sftp",
  ];
  const passwordFile = `${LAB_DIRECTORY}/${BACKUP_SECRET_DIRECTORY}/${PASSWORD}`;
  const serve = `server=$1; shift
[ -e ${repository}/config ] || "$@" >&2
chown -R ${USER.id}:${USER.id} ${repository}
exec "$server" -D -e -f ${serverDirectory}/sshd.conf`;
  return {
    host,
    files: {
      [`${SERVER}/sshd.conf`]: `${settings.join("\n")}\n`,
      [`${SERVER}/host-key`]: hostKey.privateKey,
      [`${SERVER}/authorized-keys`]: clientKey.publicKey,
      [`${BACKUP_SECRET_DIRECTORY}/ssh-privatekey`]: clientKey.privateKey,
      [`${BACKUP_SECRET_DIRECTORY}/known_hosts`]: `${host.address} ${hostKey.publicKey}`,
      [`${BACKUP_SECRET_DIRECTORY}/${PASSWORD}`]: `${newId()}\n`,
      [`${BACKUP_SECRET_DIRECTORY}/pgpass`]: `*:*:*:${ROLE.name}:${ROLE.password}\n`,
      [`${ROLES_SECRET_DIRECTORY}/${ROLE.name}`]: ROLE.password,
    },
    prepare: [
      `echo '${USER.name}:*:${USER.id}:${USER.id}::/:/bin/sh' >> /etc/passwd`,
      // sshd's privilege separation needs this user and this directory.
      "grep -q ^sshd: /etc/passwd || echo 'sshd:*:65534:65534::/run/sshd:/bin/false' >> /etc/passwd",
      `mkdir -p /run/sshd ${ROOT}`,
      `chmod 755 ${serverDirectory} ${ROOT}`,
      `chmod 644 ${serverDirectory}/authorized-keys`,
      `chmod 600 ${serverDirectory}/host-key ${passwordFile}`,
    ],
    program: {
      name: SERVER,
      restart: true,
      argv: ["sh", "-ec", serve, "sh", sshd].concat(
        outlast("backup", "init", "--repository", repository, "--password-file", passwordFile),
      ),
    },
  };
}
