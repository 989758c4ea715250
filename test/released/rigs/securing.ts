// What the rigs that run 'outlast secure' share: the command line, the sites' join tokens, and probes for clear text.
import { join } from "node:path";
import { readRecordedStage } from "../../../src/platform/certificates/stage-file.ts";
import { outlastCommand, runCommand, startProcess } from "../../../src/platform/runtime/process.ts";
import type { RigAgents } from "../../support/rig/agents.ts";
import { logProgress } from "../../support/rig/rig-drill.ts";
import { rigAddressOf, type RigSiteName } from "../../support/rig/sites.ts";
import { until } from "../../support/until.ts";
import { twoReleases } from "./two-releases.ts";

export const WITHIN_MS = 120_000;

/** Whether the port answers a request in clear text, from the rig or from inside a site. */
export async function answers(address: string, port: number, from?: RigSiteName): Promise<boolean> {
  const script = `fetch("http://${address}:${port}/version", { signal: AbortSignal.timeout(10000) }).then(({ status }) => process.exit(status === 400 ? 1 : 0))`;
  const inside = from === undefined ? [] : ["ip", "netns", "exec", from];
  return (await runCommand([...inside, process.execPath, "-e", script])).code === 0;
}

export async function clearTextPortsOf(
  sites: readonly RigSiteName[],
  ports: readonly number[],
): Promise<string[]> {
  const found: string[] = [];
  for (const site of sites)
    for (const port of ports)
      if (await answers(rigAddressOf(site), port, site)) found.push(`${site}:${port}`);
  return found;
}

/** `released` is the directory of the earlier release. */
export function securingRig(directory: string, released: string) {
  const releases = twoReleases(released);
  const planFile = join(directory, "plan.yaml");
  const certificatesOf = (holder: string) => join(directory, `certificates-${holder}`);
  const cli = (...args: string[]) =>
    outlastCommand(...args, "-f", planFile, "--certificates", certificatesOf("shared"));

  const agentCommand = (...args: string[]) =>
    releases.options.agentCommand(
      ...args,
      "--certificates",
      certificatesOf(args[args.indexOf("--site") + 1] ?? ""),
    );

  async function run(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await runCommand(cli(...args), { timeoutMs: 2 * WITHIN_MS });
    return `${code} ${stdout}${stderr}`;
  }

  async function untilStatusPasses(): Promise<void> {
    let last = "";
    await until("status passes", WITHIN_MS, async () => (last = await run("status")).startsWith("0 ")).catch(
      (cause: unknown) => {
        throw new Error(last, { cause });
      },
    );
  }

  /** Returns how often the command was killed. Once, an agent is killed with it. */
  async function secureWithKills(
    agents: RigAgents,
    sites: readonly RigSiteName[],
    standby: RigSiteName,
  ): Promise<number> {
    const stages = () => Promise.all(sites.map((site) => readRecordedStage(join(directory, site))));
    for (let kills = 0; ; kills += 1) {
      const before = await stages();
      const command = await startProcess(cli("secure"), { stdio: ["ignore", "ignore", "inherit"] });
      let code: number | null | undefined;
      void command.exited.then((exit) => (code = exit.code));
      const hasAdvanced = async () => String(await stages()) !== String(before);
      await until(
        "the next step begins",
        2 * WITHIN_MS,
        async () => code !== undefined || (await hasAdvanced()),
        10,
      );
      if (code === 0) return kills;
      if (code !== undefined) throw new Error(`outlast secure exited with ${code}`);
      command.process.kill("SIGKILL");
      const after = await stages();
      logProgress(`killed at ${String(after)}`);
      const index = sites.indexOf(standby);
      if (after[index] === "connect" && before[index] !== "connect")
        await releases.replaceAgent(agents, standby, "this");
      await command.exited;
    }
  }

  const agentOptions = { ...releases.options, agentCommand };
  return { releases, planFile, certificatesOf, agentOptions, run, untilStatusPasses, secureWithKills };
}
