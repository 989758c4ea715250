// `outlast lab up | status | exec | logs | down`: manages emulated sites for exploration and experiments.
import { createReadStream, statSync } from "node:fs";
import { Command, Option } from "commander";
import { isRecipePlan } from "../../../core/plan/recipe-plan.ts";
import { CERTIFICATES_VARIABLE } from "../../../platform/runtime/directories.ts";
import { printJson, printLine, printLines, printProgress } from "../../../platform/runtime/print.ts";
import { connectLab, findLabs } from "../../../verify/lab/find-labs.ts";
import type { DiskKind } from "../../../verify/lab/disks/disks.ts";
import type { LinkDriverKind } from "../../../verify/lab/link.ts";
import { LAB_PLAN_FILE } from "../../../verify/lab/supervisor/supervisor.ts";
import { LAB_TOKEN_FILE } from "../../../verify/lab/lab-config.ts";
import { loadLabPlan } from "../../../plan/load.ts";
import { newSeed } from "../../../platform/runtime/random.ts";
import { interruptSignal, startProcess } from "../../../platform/runtime/process.ts";
import {
  commandOnLabHost,
  findLabLogs,
  formatLabReport,
  readLabReport,
  stopLab,
} from "../../../verify/sessions/running-lab.ts";
import { LAB_CERTIFICATES, openLab, provisionLab } from "../../../verify/sessions/open-lab.ts";
import { rejectOptionsForPlan } from "../../options/drill-locations.ts";
import {
  imageOption,
  kubernetesOption,
  linksOption,
  manifestsOption,
  provisionClustersIfRequested,
} from "../../options/lab.ts";
import { outputOption, PLAN_VARIABLE, planOption, TOKEN_VARIABLE } from "../../options/shared.ts";

interface LabOption {
  readonly lab?: string;
}

interface UpOptions extends LabOption {
  readonly file: string;
  readonly disks: DiskKind;
  readonly links: LinkDriverKind;
  readonly kubernetes?: boolean;
}

async function up({ file, lab, disks, links, ...clusterOptions }: UpOptions): Promise<void> {
  const plan = await loadLabPlan(file);
  const signal = interruptSignal();
  const name = lab ?? plan.name;
  let nextCommand = `outlast lab exec --lab ${name} ${plan.sites[0]?.name} -- outlast status`;
  if (isRecipePlan(plan)) {
    rejectOptionsForPlan(true, Object.keys(clusterOptions));
    const { startRecipeLab } = await import("../../../verify/sessions/recipe-commands.ts");
    printLine(`clients connect to ${await startRecipeLab(plan, { name, disks, links }, signal)}`);
    nextCommand = `outlast lab logs --lab ${name} ${plan.sites[0]?.name} ${plan.recipe.processes[0]?.name}`;
  } else {
    const clusters = await provisionClustersIfRequested(clusterOptions, plan, signal);
    // Only pods can reach the overlay addresses.
    if (clusters.clusters?.managed)
      nextCommand = nextCommand.replace("outlast status", "kubectl get recoveryplans");
    await openLab(plan, await provisionLab(plan, signal, links), {
      name,
      seed: newSeed(),
      detached: true,
      signal,
      disks,
      agentArguments: [],
      ...clusters,
    });
  }
  printLine(`lab ${name} is up: ${plan.sites.map((site) => site.name).join(", ")}`);
  printProgress(`next: ${nextCommand}; outlast lab status --lab ${name}; outlast lab down --lab ${name}`);
}

async function status({ lab, output }: LabOption & { output: string }): Promise<void> {
  const supervisor = connectLab(lab ?? null);
  const report = await readLabReport(supervisor);
  if (output === "json") printJson(report);
  else printLines(formatLabReport(report, supervisor.supervisorPid));
}

async function exec(hostName: string, argv: readonly string[], { lab }: LabOption): Promise<void> {
  const supervisor = connectLab(lab ?? null);
  const command = await commandOnLabHost(supervisor, hostName, argv[0] === "--" ? argv.slice(1) : argv);
  const child = await startProcess(command, {
    stdio: "inherit",
    inheritsEnvironment: true,
    env: {
      [PLAN_VARIABLE]: LAB_PLAN_FILE,
      [TOKEN_VARIABLE]: LAB_TOKEN_FILE,
      [CERTIFICATES_VARIABLE]: LAB_CERTIFICATES,
    },
  });
  const { code } = await child.exited;
  process.exitCode = code ?? 1;
}

async function logs(hostName: string, processName: string, { lab }: LabOption): Promise<void> {
  const supervisor = connectLab(lab ?? null);

  for (const path of await findLabLogs(supervisor, hostName, processName)) {
    if (statSync(path).size === 0) continue;
    for await (const chunk of createReadStream(path)) {
      if (!process.stdout.writable) return; // The pipe was closed.
      process.stdout.write(chunk as Buffer);
    }
  }
}

async function down({ lab, all }: LabOption & { all?: boolean }): Promise<void> {
  const names = all === true ? findLabs().map((running) => running.name) : [lab ?? null];
  if (names.length === 0) printLine("no lab is running");
  for (const name of names) {
    await stopLab(connectLab(name), printProgress);
    printLine("lab stopped and removed");
  }
}

export function build(): Command {
  const command = new Command("lab").description(
    "Manage labs: sites emulated on this machine, connected by a real network",
  );
  command.enablePositionalOptions();
  const LAB = [
    "--lab <name>",
    "name of the lab (default: the plan's name, or the only running lab)",
  ] as const;
  command
    .command("up")
    .description("Start a lab that runs until 'outlast lab down'")
    .addOption(planOption())
    .option(...LAB)
    .addOption(
      new Option(
        "--disks <kind>",
        "storage for the sites' data; 'loop' is ext4 that can lose power, and needs root",
      )
        .choices(["memory", "loop"])
        .default("memory"),
    )
    .addOption(linksOption())
    .addOption(kubernetesOption())
    .addOption(manifestsOption())
    .addOption(imageOption())
    .action(up);
  command
    .command("status")
    .description("Show the hosts, processes, faults and links of a lab")
    .option(...LAB)
    .addOption(outputOption())
    .action(status);
  command
    .command("exec")
    .description("Run a command on a lab host")
    .argument("<host>", "a site, gateway/REGION or clients/REGION")
    .argument("[command...]", "the command and its arguments, after -- (default: a shell)")
    .option(...LAB)
    .passThroughOptions()
    .action(exec);
  command
    .command("logs")
    .description("Print the log of a lab process")
    .argument("<host>", "a site, gateway/REGION, clients/REGION, or 'lab' for the supervisor")
    .argument("<process>", "process name, as 'outlast lab status' prints it")
    .option(...LAB)
    .action(logs);
  command
    .command("down")
    .description("Stop a lab and delete its data")
    .option(...LAB)
    .option("--all", "stop all of your labs on this machine")
    .action(down);
  return command;
}
