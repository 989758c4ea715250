// Creates the isolated environment of a rehearsal, and sends requests to the process in it.
//
//   WORKSPACE/data/NAME   a restored database or directory; the environment sees it at the same path, or at the application's
//   WORKSPACE/logs/NAME   its log
import { join } from "node:path";
import { definiteError, OutlastError } from "../../core/outcome.ts";
import type { SandboxTools } from "../../platform/linux/sandbox/command.ts";
import { isBelow } from "../../platform/linux/sandbox/host-paths.ts";
import { programPaths } from "../../platform/linux/sandbox/program-paths.ts";
import { isolationError, startSandbox } from "../../platform/linux/sandbox/sandbox.ts";
import { lineRpcClient } from "../../platform/protocols/rpc/line-rpc.ts";
import { makeDirectory } from "../../platform/runtime/files/files.ts";
import { outlastCommand, runCommand } from "../../platform/runtime/process.ts";
import type { AddressPlan } from "./addresses.ts";
import {
  type DnsForwarding,
  type EnvironmentResponse,
  LOG_DIRECTORY,
  type MethodInput,
  type MethodName,
  type MethodOutput,
} from "./inside/protocol.ts";
import type { ResolvedSource, SourceContext } from "./sources.ts";
import type { RehearsalSpec } from "./spec.ts";

export interface Environment extends AsyncDisposable {
  /** Throws the failure that the environment reports, or ENVIRONMENT_FAILED if it has ended. */
  request<Name extends MethodName>(method: Name, input: MethodInput<Name>): Promise<MethodOutput<Name>>;
  /** The path of a script that runs its arguments, or a shell, in the environment. */
  readonly enterCommand: string;
}

/** A lab's network, which the environment joins. */
export interface EnvironmentNetwork {
  /** Runs its arguments in that network, with all capabilities. */
  readonly joinCommand: readonly string[];
  /** The address of each host name in that network. */
  readonly names: Readonly<Record<string, string>>;
  readonly forwarding: DnsForwarding;
  /** The addresses at which that network has a database. */
  readonly addresses: readonly string[];
}

export interface EnvironmentPlan {
  readonly spec: RehearsalSpec;
  readonly sources: readonly ResolvedSource[];
  readonly addressPlan: AddressPlan;
  readonly workspace: string;
  readonly tools: SandboxTools;
  readonly hiddenFiles: readonly Buffer[];
  /** If absent, the environment has only a loopback interface. */
  readonly network?: EnvironmentNetwork | undefined;
}

const HOSTNAME = "rehearsal";
/** Takes the place of root, which database servers refuse. */
const ORDINARY_USER = { uid: 1_000, name: "rehearsal" };
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** MongoDB's memory allocator aborts without it. */
const CPU_LIST = "/sys/devices/system/cpu/possible";
/** The variables with which restic, pgBackRest, GPG and the AWS tools find credentials in files. */
const CREDENTIAL_VARIABLES = [
  "AWS_SHARED_CREDENTIALS_FILE",
  "AWS_CONFIG_FILE",
  "AWS_WEB_IDENTITY_TOKEN_FILE",
  "PGBACKREST_CONFIG",
  "GNUPGHOME",
];

export const dataDirectoryOf = (workspace: string, name: string): string => join(workspace, "data", name);

/** The files next to a SQLite database that are part of its data, if they exist. */
const journalsOf = (path: string): string[] => [`${path}-wal`, `${path}-journal`];

export const credentialPaths = ({ sources }: RehearsalSpec, { home, env }: SourceContext): string[] =>
  [
    ...sources.flatMap(({ keyFile, repository: { passwordFile, tokenDirectory, storage } }) => [
      keyFile,
      passwordFile,
      tokenDirectory,
      "credentialsFile" in storage ? storage.credentialsFile : null,
    ]),
    ...CREDENTIAL_VARIABLES.map((name) => env[name]),
    join(home, ".aws"),
    join(home, ".ssh"),
    join(home, ".gnupg"),
    "/etc/pgbackrest",
    "/etc/pgbackrest.conf",
  ].filter((path): path is string => path?.startsWith("/") === true);

async function userOf({ user }: RehearsalSpec, { home, signal }: SourceContext) {
  const uid = process.getuid?.() || ORDINARY_USER.uid;
  const own = process.getuid?.() === 0 ? null : await runCommand(["id", "-un"], { signal });
  if (user === null && own?.code === 0) return { uid, name: own.stdout.trim(), home };
  const name = user ?? ORDINARY_USER.name;
  return { uid, name, home: `/home/${name}` };
}

/** Throws ISOLATION_FAILED (exit 4). The environment ends when `context.signal` aborts. */
export async function openEnvironment(plan: EnvironmentPlan, context: SourceContext): Promise<Environment> {
  const { spec, sources, addressPlan, workspace, network } = plan;
  const { signal } = context;
  const shared = [
    { source: join(workspace, "data"), path: join(workspace, "data") },
    { source: join(workspace, "logs"), path: LOG_DIRECTORY },
    ...sources.flatMap(({ spec: { name, path }, server }) =>
      path === null || server !== null ? [] : [{ source: dataDirectoryOf(workspace, name), path }],
    ),
  ];
  for (const { spec: source } of sources) await makeDirectory(dataDirectoryOf(workspace, source.name), 0o700);
  await makeDirectory(join(workspace, "logs"));
  for (const [index, path] of spec.emptyDirectories.entries())
    shared.push({ source: await makeDirectory(join(workspace, "empty", String(index))), path });
  const dumpPaths = sources.flatMap(({ backup }) =>
    backup.kind === "dump" ? [backup, ...backup.following].map(({ file }) => file.path) : [],
  );
  const paths = [...spec.paths, ...dumpPaths];
  const user = await userOf(spec, context);
  await using cleanup = new AsyncDisposableStack();
  const sandbox = cleanup.use(
    await startSandbox(
      {
        directory: workspace,
        hostname: HOSTNAME,
        uid: user.uid,
        env: { PATH, HOME: user.home, USER: user.name, LOGNAME: user.name, LANG: "C.UTF-8" },
        addresses: addressPlan.addresses,
        allowed: [
          ...(await programPaths(sources.map(({ server }) => server?.installation.programs ?? {}))),
          ...paths,
          CPU_LIST,
          ...dumpPaths.flatMap(journalsOf),
        ],
        hidden: credentialPaths(spec, context),
        absentFiles: plan.hiddenFiles,
        shared,
        joinNetworkCommand: network?.joinCommand,
      },
      plan.tools,
      outlastCommand("rehearsal-environment"),
    ),
  );
  const stop = () => void sandbox.stop();
  signal.addEventListener("abort", stop);
  cleanup.defer(() => signal.removeEventListener("abort", stop));
  signal.throwIfAborted();

  const call = lineRpcClient(sandbox.stdin, sandbox.stdout, "the environment has ended");
  const request: Environment["request"] = async (method, input) => {
    const response = await call<EnvironmentResponse<never>>({ method, input }).catch(async (cause: Error) => {
      const stderr = (await sandbox.stop()).trim() || cause.message;
      throw method === "open"
        ? isolationError(stderr)
        : definiteError(
            "ENVIRONMENT_FAILED",
            1,
            stderr,
            "the isolated environment",
            "check free memory, and that no command kills other processes",
          );
    });
    if ("value" in response) return response.value;
    throw new OutlastError(response.failure, method === "open" ? 4 : 1);
  };
  const names = { ...network?.names, ...addressPlan.names, [HOSTNAME]: "127.0.0.1" };
  const visiblePaths = paths.filter((path) => !shared.some((each) => isBelow(each.path, path)));
  await request("open", {
    user,
    names,
    forwarding: network?.forwarding ?? null,
    remoteAddresses: network?.addresses ?? [],
    addresses: addressPlan.addresses,
    paths: visiblePaths,
  });
  return Object.assign(cleanup.move(), { request, enterCommand: sandbox.enterCommand });
}
