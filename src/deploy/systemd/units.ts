// Generates the systemd units. Pure. test/deploy/systemd/units.test.ts checks them with `systemd-analyze verify`.
//
// A killed agent leaves its database running, and the next agent process takes it over (docs/contributing/architecture.md). systemd
// therefore signals only the agent, and never kills the unit's remaining processes.
import { certificatePathsIn } from "../../platform/certificates/certificate-directory.ts";
import { dirname } from "node:path";
import { defaultTunnelDirectory } from "../../network/east-west/plan/local-member.ts";
import {
  AGENT_SERVICE,
  BACKUP_SERVICE,
  installedBackupDirectory,
  INSTALL_PATHS,
  type InstallTarget,
  TUNNEL_SERVICE,
  tunnelMemberName,
} from "./layout.ts";

export interface ServiceCommand {
  /** bin/outlast of the installed package. */
  readonly path: string;
  /** The directory of the running Node.js binary, or null if a service will find Node.js by itself. */
  readonly nodeDirectory: string | null;
}

export interface SystemdUnit {
  readonly name: string;
  readonly text: string;
}

export interface SystemdUnitOptions {
  /** The workload is an etcd whose certificates come from a join token. */
  readonly backsUpEtcdOverTls?: boolean;
  readonly workload: string;
  readonly target: InstallTarget;
  readonly program: ServiceCommand;
  readonly dataDirectory: string;
  readonly balancerDirectory: string;
  /** Whether the plan has backups. Every site then runs a backup scheduler, and one of them is active. */
  readonly hasBackups: boolean;
  /** The system user that a site's services run as. */
  readonly account: string;
  /** Whether the data is on a volume that the agent mounts. Mounting needs root, so the account is then root. */
  readonly mountsDisk: boolean;
  /** Whether the agent starts a user's application. */
  readonly runsApplication?: boolean;
  /** Whether the plan has no workload. A site then has no agent, and a gateway no virtual IP. */
  readonly isBalancerOnly?: boolean;
  readonly hasTunnel?: boolean;
}

/** The default PATH of a systemd service. */
const SERVICE_PATH = ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

export const servicePath = (nodeDirectory: string | null): readonly string[] =>
  nodeDirectory === null ? SERVICE_PATH : [...SERVICE_PATH, nodeDirectory];

/** Escapes a command-line argument for systemd: it is quoted if necessary, and `%` and `$` are literal. */
export function escapeUnitArgument(argument: string): string {
  const plain = argument.replaceAll("%", "%%").replaceAll("$", "$$$$");
  if (/^[\w@%+=:,./$-]+$/.test(plain)) return plain;
  return `"${plain.replaceAll("\\", "\\\\").replaceAll('"', '\\"').replaceAll("\n", "\\n")}"`;
}

export const commandLine = (args: readonly string[]): string => args.map(escapeUnitArgument).join(" ");

export const UNIT_HEADER =
  "# Created by 'outlast install' and removed by 'outlast uninstall'. For local settings, use: systemctl edit UNIT";

const environmentDirective = (assignment: string): string =>
  `Environment=${escapeUnitArgument(assignment).replaceAll("$$", "$")}`;

export const pathDirectives = (nodeDirectory: string | null): string[] =>
  nodeDirectory === null ? [] : [environmentDirective(`PATH=${servicePath(nodeDirectory).join(":")}`)];

/**
 * Firewalls that flush all rules when they start. A flush closes a fence and never opens it, but forces the agent to
 * restart.
 */
const FIREWALLS = ["nftables", "firewalld", "ufw", "netfilter-persistent", "docker"];

/** For nftables rules and routes. Reading the rules of iptables-legacy takes a raw socket. */
const FIREWALL_CAPABILITIES = ["CAP_NET_ADMIN", "CAP_NET_RAW"];

const HOMES = ["/home", "/root", "/run/user"];
const isInHome = (path: string): boolean =>
  HOMES.some((home) => path === home || path.startsWith(`${home}/`));

/**
 * Removes privileges that neither an agent nor a balancer needs. `namespaces` is "user" if root starts an engine, which
 * then runs in a user namespace (src/platform/linux/unprivileged-user.ts).
 */
const hardening = (namespaces: "yes" | "user") => [
  "NoNewPrivileges=yes",
  "ProtectSystem=full",
  "ProtectKernelModules=yes",
  "ProtectKernelLogs=yes",
  "ProtectControlGroups=yes",
  "ProtectHostname=yes",
  `RestrictNamespaces=${namespaces}`,
  "RestrictRealtime=yes",
  "RestrictSUIDSGID=yes",
  "LockPersonality=yes",
  "SystemCallArchitectures=native",
  "# ProtectKernelTunables is not set, because the service writes network settings in /proc/sys.",
];

const HARDENING_OF_MOUNTS = [
  "# No option that creates a private mount namespace, such as ProtectSystem= or PrivateTmp=, may be set: the agent's mounts must be",
  "# visible to the next agent and to the administrator.",
  "NoNewPrivileges=yes",
  "RestrictNamespaces=user mnt",
  "RestrictRealtime=yes",
  "RestrictSUIDSGID=yes",
  "LockPersonality=yes",
  "SystemCallArchitectures=native",
];

interface Service {
  readonly description: string;
  readonly command: readonly string[];
  /** The site's user, or "root" for a gateway, because only root can read the conntrack table. */
  readonly user: string;
  readonly capabilities: readonly string[];
  readonly directives: readonly string[];
  readonly hardening: readonly string[];
  readonly cache?: string;
}

const TUNNEL_DEPENDENCY = [
  "# Not Requires=, because the tunnel's links stay up while its service restarts. At shutdown, After= keeps the tunnel running",
  "# until this service has stopped.",
  `Wants=${TUNNEL_SERVICE}`,
  `After=${TUNNEL_SERVICE}`,
];

function unitText({ program, dataDirectory, hasTunnel }: SystemdUnitOptions, service: Service): string {
  const { user, capabilities, directives, cache = INSTALL_PATHS.cache } = service;
  const { nodeDirectory } = program;
  const seesHomes =
    service.hardening === HARDENING_OF_MOUNTS ||
    [program.path, dataDirectory, nodeDirectory ?? ""].some(isInHome);
  const capabilityList = capabilities.join(" ");
  const lines = [
    UNIT_HEADER,
    "[Unit]",
    `Description=${service.description.replaceAll("%", "%%")}`,
    "Wants=network-online.target",
    `After=network.target network-online.target ${FIREWALLS.map((name) => `${name}.service`).join(" ")}`,
    ...(hasTunnel === true ? TUNNEL_DEPENDENCY : []),
    "# Restart without limit: this machine's address or the other sites may become available later.",
    "StartLimitIntervalSec=0",
    "",
    "[Service]",
    "# The service is ready once it listens on its port. It may first have to download the engine, so there is no start timeout.",
    "Type=notify",
    "NotifyAccess=all",
    "TimeoutStartSec=infinity",
    `ExecStart=${commandLine([program.path, ...service.command])}`,
    "Restart=always",
    "RestartSec=2",
    "# A restart does not fix an invalid plan (exit code 2) or a refusal (exit code 4).",
    "RestartPreventExitStatus=2 4",
    "SuccessExitStatus=130",
    `User=${user}`,
    ...(user === "root" ? [] : [`Group=${user}`, `AmbientCapabilities=${capabilityList}`]),
    `CapabilityBoundingSet=${capabilityList}`,
    `Environment=OUTLAST_CACHE=${cache}`,
    ...pathDirectives(nodeDirectory),
    "UMask=0077",
    ...directives,
    ...service.hardening,
    ...(seesHomes ? [] : ["ProtectHome=yes"]),
    "",
    "[Install]",
    "WantedBy=multi-user.target",
  ];
  return `${lines.join("\n")}\n`;
}

export const AGENT_STOP_TIMEOUT_S = 180;

const AGENT_DIRECTIVES = [
  "# Only the agent is signalled. On 'stop' and 'restart' it moves the primary to another site, and shuts the database down cleanly.",
  "# 'reload' restarts only the agent, with the binary and the plan that are now installed, and the new agent reattaches to the",
  "# running database.",
  "KillMode=process",
  "# The kill is delayed, because systemd treats a reload as failed if the main process exits before ExecReload does.",
  "ExecReload=/bin/sh -c '{ sleep 0.2; kill -KILL $MAINPID; } &'",
  "# Up to 60 s for the switchover, and 120 s for the shutdown.",
  `TimeoutStopSec=${AGENT_STOP_TIMEOUT_S}`,
  "# Keep the database running if the OOM killer terminates one of its backends.",
  "OOMPolicy=continue",
  "# PrivateTmp is not set, because systemd would remove the directory while the database outlives its agent.",
];

/** Linux requires this capability to map the host's root into a user namespace (user_namespaces(7)). */
const ROOT_ENGINE_CAPABILITIES = ["CAP_SETFCAP"];

/** An application may bind a low port and change its user. The agent must then signal it, see its open files, and replicate that user's files. */
const APPLICATION_CAPABILITIES = [
  "CAP_NET_BIND_SERVICE",
  "CAP_SETUID",
  "CAP_SETGID",
  "CAP_CHOWN",
  "CAP_FOWNER",
  "CAP_DAC_OVERRIDE",
  "CAP_KILL",
  "CAP_SYS_PTRACE",
];

const APPLICATION_DIRECTIVES = [
  "# With User= and system call filters, systemd 257 drops this capability unless it is ambient.",
  "AmbientCapabilities=CAP_SETUID",
];

const TUNNEL_DIRECTIVES = [
  "# Only the tunnel's process is signalled, so that wireguard-go keeps the links up across a restart.",
  "KillMode=process",
];

function tunnelUnit(options: SystemdUnitOptions): SystemdUnit {
  const member = tunnelMemberName(options.target);
  const directory = defaultTunnelDirectory(options.workload);
  return {
    name: TUNNEL_SERVICE,
    text: unitText(
      { ...options, hasTunnel: false },
      {
        description: `Outlast tunnel for ${member} (${options.workload})`,
        command: ["eastwest", "run", "-f", INSTALL_PATHS.plan, "--member", member, "--state", directory],
        user: "root",
        capabilities: ["CAP_NET_ADMIN"],
        directives: TUNNEL_DIRECTIVES,
        hardening: hardening("yes"),
        // Root must not run programs from the service user's cache.
        cache: `${directory}/cache`,
      },
    ),
  };
}

/** The main unit comes first. The tunnel comes last, because services are stopped in this order. */
export const buildSystemdUnits = (options: SystemdUnitOptions): readonly SystemdUnit[] => [
  ...(options.target.kind === "host" ? [] : workloadUnits(options)),
  ...(options.hasTunnel === true ? [tunnelUnit(options)] : []),
];

/** The scheduler presents the certificate that the agent has written. */
function etcdCredentials(dataDirectory: string): string[] {
  const { authority, certificate, key } = certificatePathsIn(`${dataDirectory}/certificates`);
  return [`ETCDCTL_CACERT=${authority}`, `ETCDCTL_CERT=${certificate}`, `ETCDCTL_KEY=${key}`].map(
    environmentDirective,
  );
}

function workloadUnits(options: SystemdUnitOptions): readonly SystemdUnit[] {
  const {
    workload,
    target,
    dataDirectory,
    balancerDirectory,
    account,
    hasBackups,
    mountsDisk,
    runsApplication = false,
    isBalancerOnly = false,
  } = options;
  const balancer = (description: string, user: string, ...capabilities: string[]): SystemdUnit => ({
    name: "outlast-balancer.service",
    text: unitText(options, {
      description,
      command: [
        "balancer",
        "-f",
        INSTALL_PATHS.plan,
        `--${target.kind}`,
        target.name,
        "--state",
        balancerDirectory,
      ],
      user,
      capabilities,
      directives: ["PrivateTmp=yes"],
      hardening: hardening("yes"),
    }),
  });
  if (target.kind === "region") {
    const description = `Outlast gateway for region ${target.name} (${workload})`;
    return [
      isBalancerOnly
        ? balancer(description, account)
        : balancer(description, "root", ...FIREWALL_CAPABILITIES),
    ];
  }
  const dnsServer = balancer(
    `Outlast DNS server for site ${target.name} (${workload})`,
    account,
    "CAP_NET_BIND_SERVICE",
  );
  if (isBalancerOnly) return [dnsServer];
  const agent = unitText(options, {
    description: `Outlast agent for site ${target.name} (${workload})`,
    command: [
      "agent",
      "-f",
      INSTALL_PATHS.plan,
      "--site",
      target.name,
      "--data",
      dataDirectory,
      "--switchover-on-stop",
    ],
    user: account,
    capabilities: [
      ...FIREWALL_CAPABILITIES,
      ...(mountsDisk ? ["CAP_SYS_ADMIN", ...ROOT_ENGINE_CAPABILITIES] : []),
      ...(runsApplication ? APPLICATION_CAPABILITIES : []),
    ],
    directives: [...AGENT_DIRECTIVES, ...(runsApplication ? APPLICATION_DIRECTIVES : [])],
    hardening: mountsDisk ? HARDENING_OF_MOUNTS : hardening("yes"),
  });
  const backups = unitText(options, {
    description: `Outlast backup scheduler for ${workload}`,
    command: ["backup", "run", "-f", INSTALL_PATHS.plan, "--work-dir", installedBackupDirectory(workload)],
    user: account,
    capabilities: mountsDisk ? ROOT_ENGINE_CAPABILITIES : [],
    hardening: hardening(mountsDisk ? "user" : "yes"),
    directives: [
      `Environment=PGPASSFILE=${INSTALL_PATHS.backupPasswords}`,
      ...(options.backsUpEtcdOverTls === true ? etcdCredentials(dataDirectory) : []),
      "PrivateTmp=yes",
      "RestartSec=30",
      "# A stop that leaves unarchived WAL or binlog is a failure, even if the scheduler was still starting.",
      `ExecStopPost=${commandLine([options.program.path, "check-spool", installedBackupDirectory(workload)])}`,
    ],
  });
  return [
    { name: AGENT_SERVICE, text: agent },
    dnsServer,
    ...(hasBackups ? [{ name: BACKUP_SERVICE, text: backups }] : []),
  ];
}

/** Returns null if a service finds Node.js by itself, in the package or on its PATH (bin/choose-node). */
export function nodeDirectoryForService(execPath: string): string | null {
  const directory = dirname(execPath);
  return SERVICE_PATH.includes(directory) || /\/node-linux-\w+\/bin$/.test(directory) ? null : directory;
}
