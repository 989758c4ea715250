// The process that runs in a rehearsal's isolated environment. It starts the copies and the application, and runs the checks, as the
// rehearsal requests. When it exits, the kernel kills everything that it has started.
import { access, constants, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { definiteError, OutlastError } from "../../../core/outcome.ts";
import type {
  CopyServer,
  CopyServerSpec,
  RehearsalDriver,
} from "../../../engines/backup/rehearsal-contract.ts";
import { rehearsalDriverFor } from "../../../engines/table.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { makeDirectory, OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import { logDirectoryOf, logTail } from "./commands.ts";
import { inspectCopy } from "./inspect.ts";
import { runProbe, serverNamed } from "./probes.ts";
import {
  CA_FILE,
  type EnvironmentResponse,
  type MethodInput,
  type MethodName,
  type MethodOutput,
} from "./protocol.ts";
import { RESOLVER_ADDRESS, startResolver } from "./resolver.ts";
import { startService } from "./services.ts";
import { type RepeatedChecks, repeatChecks } from "./repeat-checks.ts";

type Handlers = { readonly [Name in MethodName]: (input: MethodInput<Name>) => Promise<MethodOutput<Name>> };

const RUNTIME_DIRECTORY = dirname(CA_FILE);
const TLS: CopyServerSpec["tls"] = {
  certificateFile: join(RUNTIME_DIRECTORY, "server.crt"),
  keyFile: join(RUNTIME_DIRECTORY, "server.key"),
};
const CERTIFICATE_DAYS = 60;
/** A restored server needs no recovery, and so starts within seconds. */
const SERVER_START_MS = 600_000;
/** Importing the certificate library blocks this process for a while, so a load starts its first program before that. */
const CERTIFICATE_DELAY_MS = 100;
const DUMP_LOAD_MS = 7 * 24 * 3_600_000;

async function driverOf(engine: string): Promise<RehearsalDriver> {
  const driver = await rehearsalDriverFor(engine);
  if (driver === undefined) throw new RangeError(`${engine} cannot be rehearsed`);
  return driver;
}

async function writeSystemFiles({ user, names }: MethodInput<"open">): Promise<void> {
  const id = process.getuid?.();
  const files = {
    passwd: [`${user.name}:x:${id}:${id}::${user.home}:/bin/sh`, "nobody:x:65534:65534::/:/bin/false"],
    group: [`${user.name}:x:${id}:`, "nogroup:x:65534:"],
    hosts: Object.entries(names).map(([name, address]) => `${address} ${name}`),
    "resolv.conf": [`nameserver ${RESOLVER_ADDRESS}`],
    "nsswitch.conf": ["passwd: files", "group: files", "hosts: files dns"],
  };
  await makeDirectory("/etc");
  for (const [name, lines] of Object.entries(files))
    await writeFile(join("/etc", name), `${lines.join("\n")}\n`).catch((cause: NodeJS.ErrnoException) => {
      if (cause.code !== "EROFS") throw cause; // the rehearsal allows the host's version of this file
    });
  await makeDirectory(user.home);
}

/** Applications that use a hosted database usually insist on TLS. */
async function writeCertificates({
  names,
  forwarding,
  addresses,
  remoteAddresses,
}: MethodInput<"open">): Promise<void> {
  const { issueCa, issueCertificate } = await import("../../../platform/certificates/issue.ts");
  const validity = { from: new Date(clock.wall()), days: CERTIFICATE_DAYS };
  const authority = await issueCa("rehearsal", validity);
  const holder = {
    name: "rehearsal",
    directory: "",
    addresses: ["127.0.0.1", ...addresses, ...remoteAddresses],
    dnsNames: [...Object.keys(names), ...(forwarding?.names ?? [])],
  };
  const { certificate, key } = await issueCertificate(holder, "rehearsal", authority, validity);
  await makeDirectory(RUNTIME_DIRECTORY);
  await writeFile(CA_FILE, authority.certificate);
  await writeFile(TLS.certificateFile, certificate);
  await writeFile(TLS.keyFile, key, { mode: OWNER_ONLY });
}

async function requireReadable(path: string): Promise<void> {
  await access(path, constants.R_OK).catch((cause: unknown) => {
    throw definiteError(
      "ISOLATION_FAILED",
      4,
      `this path cannot be read in the environment: ${errorMessage(cause)}`,
      path,
      "run the rehearsal as a user that can read it without root's privileges, such as the application's own user",
    );
  });
}

function createHandlers(): Handlers {
  const targets = { servers: new Map<string, CopyServer>(), addresses: ["127.0.0.1", "::1"] };
  const exitSignals = new Map<string, AbortSignal>();
  let repeatedChecks: RepeatedChecks | null = null;
  let unresolvedNames: ReadonlySet<string> = new Set();
  let certificates: Promise<void> | null = null;
  let provideCertificates = (): Promise<void> =>
    Promise.reject(new RangeError("the environment is not open"));
  return {
    async open(input) {
      for (const path of input.paths) await requireReadable(path);
      await writeSystemFiles(input);
      provideCertificates = () => (certificates ??= writeCertificates(input));
      targets.addresses.push(...input.addresses);
      unresolvedNames = await startResolver(input.names, input.forwarding);
      return null;
    },
    async loadDump({ name, engine, ...task }) {
      const logDirectory = await logDirectoryOf(name);
      const driver = await driverOf(engine);
      const [loaded] = await Promise.all([
        driver.loadDump({ ...task, logDirectory }, AbortSignal.timeout(DUMP_LOAD_MS)),
        clock.sleep(CERTIFICATE_DELAY_MS).then(provideCertificates),
      ]);
      return loaded;
    },
    async verifyPages({ name, engine, ...copy }) {
      await (await driverOf(engine)).verifyPages?.({ ...copy, logDirectory: await logDirectoryOf(name) });
      return null;
    },
    async startDatabase({ name, engine, ...spec }) {
      await provideCertificates();
      const directories = {
        logDirectory: await logDirectoryOf(name),
        runtimeDirectory: await makeDirectory(join(RUNTIME_DIRECTORY, name)),
      };
      const driver = await driverOf(engine);
      const server = await driver.serve(
        { ...spec, ...directories, tls: TLS },
        AbortSignal.timeout(SERVER_START_MS),
      );
      targets.servers.set(name, server);
      exitSignals.set(name, server.exited);
      return null;
    },
    inspect: async ({ name, ...scope }) => await inspectCopy(serverNamed(name, targets), scope),
    async handOverToLab({ name, ...lab }) {
      const server = targets.servers.get(name);
      if (server?.handOverToLab === undefined) throw new RangeError(`a lab cannot take over ${name}`);
      const primary = await server.handOverToLab(lab, AbortSignal.timeout(SERVER_START_MS));
      targets.servers.set(name, { ...server, query: primary.query });
      exitSignals.delete(name);
      return primary.uncountedLosses;
    },
    async startService(service) {
      await provideCertificates();
      const exited = await startService(service, targets);
      if (exited !== null) exitSignals.set(service.name, exited);
      return null;
    },
    async probe({ probe, timeoutMs }) {
      if (probe.kind === "command") await provideCertificates();
      return await runProbe(probe, targets, timeoutMs, null);
    },
    async repeatChecks({ checks, originNs }) {
      repeatedChecks = repeatChecks(checks, targets, BigInt(originNs));
      return null;
    },
    takeAttempts: async () => repeatedChecks?.takeAttempts() ?? [],
    exited: async () => [...exitSignals].filter(([, { aborted }]) => aborted).map(([name]) => name),
    logTail: ({ name }) => logTail(name),
    unresolvedNames: async () => [...unresolvedNames].toSorted(),
  };
}

function failureResponse(cause: unknown): EnvironmentResponse {
  const { code, definite, what, where, next } =
    cause instanceof OutlastError
      ? cause.failure
      : definiteError(
          "ENVIRONMENT_FAILED",
          1,
          errorMessage(cause),
          "the isolated environment",
          "check free disk space and memory",
        ).failure;
  return { failure: { code, definite, what, where, next } };
}

/** Returns when the input ends. */
export async function serveEnvironment(input: Readable, output: Writable): Promise<void> {
  const handlers = createHandlers();
  for await (const line of createInterface({ input })) {
    const request = JSON.parse(line) as { readonly method: MethodName; readonly input: never };
    const response = await handlers[request.method](request.input).then(
      (value) => ({ value }),
      failureResponse,
    );
    output.write(`${JSON.stringify(response)}\n`);
  }
}
