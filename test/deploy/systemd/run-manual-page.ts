// Runs the commands of a manual page on test servers, as a reader would.
import assert from "node:assert/strict";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import type { ManualCommand } from "./manual-page.ts";
import type { EmulatedServer, ServerNetwork } from "./emulated-servers.ts";

/** How long `outlast status` is repeated until it reports healthy. */
const HEALTHY_TIMEOUT_MS = 90_000;
const COMMAND_TIMEOUT_MS = 240_000;

export interface ManualPageSession extends AsyncDisposable {
  /** Returns the command's output. A non-zero exit code fails the test. */
  type(server: string, command: string, timeoutMs?: number): Promise<string>;
  /** Returns the command's stdout and stderr, whatever its exit code. */
  try(server: string, command: string): Promise<string>;
  /** Like `type`, on every running server at once. */
  each(command: string): Promise<readonly string[]>;
  boot(name: string, address: string): Promise<void>;
  /** Cuts a server's power, and discards its disk. */
  lose(name: string): Promise<void>;
  server(name: string): EmulatedServer;
  /** A failure of `action` names the step, and includes every server's recent logs. */
  step<T>(name: string, action: () => Promise<T>): Promise<T>;
  /** Runs the commands of a section, optionally filtered by `wanted`. */
  section(
    typed: readonly ManualCommand[],
    heading: string,
    wanted?: (typed: ManualCommand) => boolean,
  ): Promise<void>;
}

export async function startManualPageSession(
  wire: ServerNetwork,
  addresses: Readonly<Record<string, string>>,
  /** Returns the script that runs on a server before systemd. */
  setupOf: (name: string) => string = () => "",
): Promise<ManualPageSession> {
  const stack = new AsyncDisposableStack();
  const servers = new Map<string, EmulatedServer>();
  /** Each server's `export` commands, which stay in effect as in an open shell. */
  const exported = new Map<string, string>();
  const boot = async (name: string, address: string) => {
    servers.set(name, stack.use(await wire.startServer(name, address, setupOf(name))));
    exported.set(name, "");
  };
  const server = (name: string) => servers.get(name) ?? assert.fail(`there is no server ${name}`);
  const ask = (name: string, command: string, timeoutMs = COMMAND_TIMEOUT_MS) => {
    const earlier = exported.get(name) ?? "";
    if (command.startsWith("export ")) exported.set(name, `${earlier}${command}; `);
    return server(name).type(`${earlier}${command}`, timeoutMs);
  };
  /** The manual says in words that the file of `--join` is copied from another server. */
  const carryToken = async (name: string, command: string) => {
    const file = /--join ([\w-]+)/.exec(command)?.[1];
    if (file === undefined) return;
    for (const source of [name, ...servers.keys()]) {
      const { stdout } = await ask(source, `cat ${file} || cat /etc/outlast/certificates/${file}`);
      if (stdout === "") continue;
      if (source !== name) await ask(name, writeCommand(file, stdout));
      return;
    }
    assert.fail(`no server has the file ${file}`);
  };
  const type = async (name: string, command: string, timeoutMs?: number) => {
    await carryToken(name, command);
    const untilMs = clock.nowMs() + HEALTHY_TIMEOUT_MS;
    for (;;) {
      const { code, stdout, stderr } = await ask(name, command, timeoutMs);
      if (code === 0) return stdout;
      // On a slow machine another site may have more WAL than the target. The error then tells the user to retry.
      const again =
        command.startsWith("outlast status") || /ANOTHER_SERVES|has not caught up in time/.test(stderr);
      if (!again || clock.nowMs() > untilMs)
        assert.fail(`${name}# ${command}\n${stdout}${stderr}exit code ${code}\n${await recentLogs(name)}`);
      await clock.sleep(500);
    }
  };
  const recentLogs = async (name: string) =>
    (
      await ask(
        name,
        "journalctl -u outlast-agent -n 30 -o short-precise --no-hostname; tail -n 20 /var/lib/outlast/agent/*/member.log",
      )
    ).stdout;
  try {
    for (const [name, address] of Object.entries(addresses)) await boot(name, address);
  } catch (cause) {
    await stack.disposeAsync();
    throw cause;
  }
  return {
    type,
    boot,
    server,
    async lose(name) {
      await server(name)[Symbol.asyncDispose]();
      servers.delete(name);
    },
    each: (command) => Promise.all([...servers.keys()].map((name) => type(name, command))),
    try: async (name, command) => {
      const { stdout, stderr } = await ask(name, command);
      return `${stdout}${stderr}`;
    },
    async step(step, action) {
      try {
        const result = await action();
        logStep(step);
        return result;
      } catch (cause) {
        const logs = [...servers.keys()].map(async (name) => `--- ${name}\n${await recentLogs(name)}`);
        throw new Error(`${step}: ${String(cause)}\n${(await Promise.all(logs)).join("")}`, { cause });
      }
    },
    async section(typed, heading, wanted = () => true) {
      const lines = typed.filter((line) => line.heading === heading && wanted(line));
      assert.ok(lines.length > 0, `the page has no commands under ${heading}`);
      for (const { server: target, command } of lines) {
        const on = target === "each" ? [...servers.keys()] : [target];
        await Promise.all(on.map((name) => type(name, command)));
      }
      logStep(heading);
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** Returns the command that writes a file. `text` ends in a newline. */
export const writeCommand = (path: string, text: string): string => `cat >${path} <<'END'\n${text}END`;

export const logStep = (step: string): void =>
  void process.stdout.write(`${process.uptime().toFixed(0)} s: ${step}\n`);

/** Creates the file join-token, so that all sites can be installed at once with `--join join-token`. */
export const createTokenCommand = (plan: string): string =>
  `outlast certificates token -f ${plan} --create --certificates new >join-token`;
