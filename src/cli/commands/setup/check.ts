// `outlast check`: explains a plan (-f), or checks that this machine can run a lab (--preflight).
import { Command } from "commander";
import { type Failure, type OutlastError, usageError } from "../../../core/outcome.ts";
import { loopDeviceProblem } from "../../../platform/linux/loop-devices.ts";
import { type LabPreflight, runLabPreflight } from "../../../platform/linux/lab-preflight.ts";
import { printLine, printProgress } from "../../../platform/runtime/print.ts";
import { findExecutable, interruptSignal, runCommand } from "../../../platform/runtime/process.ts";
import { fileSize } from "../../../platform/runtime/files/files.ts";
import { btrfsDiskObstacle } from "../../../storage/volumes/asynchronous/disk.ts";
import { volumeMountObstacle } from "../../../storage/volumes/mount.ts";
import { defaultCacheDirectory } from "../../../platform/runtime/directories.ts";
import { evidenceOption, givenOptions, outputOption } from "../../options/shared.ts";
import type { CheckPlanOptions } from "../../../verify/sessions/check-plan.ts";
import { hasApplicationBackups } from "../../../deploy/kubernetes/application-backups/check/detect.ts";

const printMissing = ({ code, what, where, next }: Failure): void =>
  printLine(`missing ${code} ${what}\n  at: ${where}\n  do: ${next}`);

function printFeature(feature: string, available: string, problem: OutlastError | null): void {
  if (problem === null) printLine(`ok ${available}`);
  else printLine(`${feature} are unavailable: ${problem.failure.what}\n  do: ${problem.failure.next}`);
}

/** There is no plan here, so PostgreSQL's default ports stand in. `install` checks the plan's own. */
const SITE_WITHOUT_PLAN = { address: "127.0.0.1", ports: [5432, 5433, 5434] };

/** Returns false if this host cannot fence a site. A lab does not depend on that, because it has its own namespaces. */
async function checkFence(signal: AbortSignal): Promise<boolean> {
  const nft = await findExecutable("nft");
  if (nft === null || (await runCommand([nft, "list", "tables"], { signal })).code !== 0) {
    printLine(
      "note, if this machine is to be a site: the fence was not tested, because that needs root and nftables",
    );
    return true;
  }
  const { findFenceObstacle } = await import("../../../failover/fence/check-host.ts");
  const obstacle = await findFenceObstacle({ nft }, SITE_WITHOUT_PLAN, signal);
  if (obstacle === null) printLine("ok an open fence passes a connection, and a lapsed one stops it");
  else printMissing(obstacle);
  return obstacle === null;
}

async function checkMachine(): Promise<void> {
  const signal = interruptSignal();
  const versions = await (await import("../../../deploy/preflight-versions.ts")).reportToolVersions(signal);
  for (const line of versions.lines) printLine(line);
  // The lab's checks run these tools, so they would only fail less clearly.
  const { passed, missing, gatewayProblem }: LabPreflight =
    versions.failures.length > 0
      ? { passed: [], missing: versions.failures }
      : await runLabPreflight(defaultCacheDirectory(), signal, printProgress);
  for (const passedCheck of passed) printLine(`ok ${passedCheck}`);
  for (const failure of missing) printMissing(failure);
  if (versions.failures.length === 0 && !(await checkFence(signal))) process.exitCode = 1;
  printFeature("power-loss drills", "disks for power-loss drills", await loopDeviceProblem());
  printFeature(
    "synchronous volumes",
    "synchronous volumes, using nbdfuse and a loop device",
    await volumeMountObstacle(),
  );
  printFeature(
    "asynchronous volumes",
    "asynchronous volumes, using btrfs snapshots",
    await btrfsDiskObstacle(),
  );
  if ((await fileSize("/dev/nbd0")) !== null)
    printLine("ok volumes on the kernel's nbd driver, attached manually (docs/how-to/volumes.md)");
  if (gatewayProblem !== undefined)
    printLine(
      `note, if this machine is to be a gateway: ${gatewayProblem.code} ${gatewayProblem.what}, unless a rule accepts them\n  do: ${gatewayProblem.next}`,
    );
  if (missing.length === 0) printLine("this machine can run a lab");
  else process.exitCode = 1;
}

interface Options extends CheckPlanOptions {
  readonly file?: string;
  readonly preflight?: boolean;
  readonly pair?: readonly string[];
}

export function build(): Command {
  let fileCount = 0;
  return new Command("check")
    .option(
      "-f, --file <plan>",
      "validate and explain this plan, or the recovery order of these ApplicationBackups",
    )
    .on("option:file", () => (fileCount += 1))
    .addOption(outputOption(["text", "json", "sarif"]))
    .option("--strict", "exit with code 1 if the plan has a warning")
    .addOption(evidenceOption())
    .option("--preflight", "check the versions of outside tools, and that this machine can run a lab")
    .option(
      "--pair <url...>",
      "check that two PostgreSQL databases can replicate active/active (docs/how-to/active-active.md)",
    )
    .action(async ({ file, preflight: isPreflight, pair, ...options }: Options, command: Command) => {
      if (fileCount > 1) {
        const message = `-f was given ${fileCount} times, but only one plan is checked`;
        if (options.strict === true)
          throw usageError(message, "outlast check", "run the command once for each plan");
        printProgress(`warning: ${message}: ${file}`);
      }
      if (file === undefined && isPreflight !== true && pair === undefined)
        throw usageError(
          "nothing to check",
          "outlast check",
          "give -f PLAN, --preflight, or --pair with two databases",
        );
      const planOnlyOption = givenOptions(command).find((name) => ["strict", "evidence"].includes(name));
      if (file === undefined && planOnlyOption !== undefined)
        throw usageError(`--${planOnlyOption} applies only to a plan`, "outlast check", "give -f PLAN");
      if (options.output !== "text" && (isPreflight === true || pair !== undefined))
        throw usageError(
          `--preflight and --pair have no ${options.output} output`,
          "outlast check",
          "run them separately, without -o",
        );
      if (file !== undefined) {
        const text = await (await import("../../../plan/load.ts")).readPlanText(file);
        const check = hasApplicationBackups(text)
          ? (await import("../../../deploy/kubernetes/application-backups/check/print.ts"))
              .checkApplicationsFile
          : (await import("../../../verify/sessions/check-plan.ts")).checkPlanFile;
        if (!(await check(file, text, options))) process.exitCode = 1;
      }
      if (isPreflight === true) await checkMachine();
      if (pair !== undefined) await (await import("./check-pair.ts")).checkPair(pair);
    });
}
