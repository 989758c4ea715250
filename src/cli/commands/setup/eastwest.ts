// `outlast eastwest init | run | status | verify | rotate`: manages the tunnel between a plan's sites;
// docs/how-to/east-west.md.
import { Command } from "commander";
import { eastWestJson } from "../../../network/east-west/problems.ts";
import { DEFAULT_SECRET_FILE } from "../../../core/plan/east-west.ts";
import { assessEastWest } from "../../../network/east-west/plan/assess.ts";
import { ensureTunnelSecret } from "../../../network/east-west/plan/create-secret.ts";
import { formatEastWestStatus, formatEastWestVerification } from "../../../network/east-west/plan/format.ts";
import { requireEastWest } from "../../../network/east-west/plan/plan-members.ts";
import { queryTunnelMembers } from "../../../network/east-west/plan/query.ts";
import { rotateKeys, type RotateKeysOptions } from "../../../network/east-west/plan/rotate.ts";
import { type RunMemberOptions, runTunnelMember } from "../../../network/east-west/plan/run-member.ts";
import { verifyEastWest } from "../../../network/east-west/plan/verify.ts";
import { checkRoutingPlan } from "../../../plan/load.ts";
import { printJson, printLine, printProgress } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { collect, numberBetween, parsePort } from "../../options/parsers.ts";
import { hiddenOption, outputOption, planOption } from "../../options/shared.ts";
import { problemsExitCode } from "../../../core/problem.ts";

interface QueryOptions {
  readonly file: string;
  readonly timeout: number;
  readonly state?: string;
  readonly output: "text" | "json";
}

const loadTunnelPlan = async (file: string) => requireEastWest(await checkRoutingPlan(file));

async function init({
  file,
  secretFile,
}: {
  readonly file?: string;
  readonly secretFile?: string;
}): Promise<void> {
  const path =
    secretFile ??
    (file === undefined ? DEFAULT_SECRET_FILE : (await loadTunnelPlan(file)).eastWest.secretFile);
  const isNew = (await ensureTunnelSecret(path)) === "created";
  printLine(isNew ? `created ${path}` : `${path} already exists, and was kept`);
  printProgress(
    "next, on servers: copy it to spec.eastWest.secretFile on every member, readable by root only",
  );
  printProgress(
    "next, on Kubernetes: store it in every cluster, in the Secret outlast-PLAN-east-west (for a cluster set, outlast-clusterset)",
  );
}

async function query({ file, timeout, state }: QueryOptions) {
  const signal = interruptSignal();
  const plan = await loadTunnelPlan(file);
  return { plan, signal, reports: await queryTunnelMembers(plan, { timeoutMs: timeout, state, signal }) };
}

async function status(options: QueryOptions): Promise<void> {
  const { plan, reports, signal } = await query(options);
  const assessment = assessEastWest(plan, reports);
  if (options.output === "json") printJson(eastWestJson(assessment));
  else process.stdout.write(formatEastWestStatus(assessment));
  process.exitCode = signal.aborted ? 130 : problemsExitCode(assessment.problems);
}

async function verify(options: QueryOptions): Promise<void> {
  const { plan, reports, signal } = await query(options);
  const verification = await verifyEastWest(plan, reports, signal);
  if (options.output === "json") printJson(eastWestJson(verification));
  else process.stdout.write(formatEastWestVerification(verification));
  process.exitCode = signal.aborted ? 130 : problemsExitCode(verification.problems);
}

const SECRET_FILE = [
  "--secret-file <path>",
  "file with the shared secret (default: spec.eastWest.secretFile)",
] as const;
const STATE = [
  "--state <directory>",
  "the local member's state (default: /var/lib/outlast/east-west/WORKLOAD)",
] as const;

export function build(): Command {
  const eastwest = new Command("eastwest").description(
    "Run and check the WireGuard tunnel between a plan's sites",
  );
  const queryCommand = (name: string, description: string): Command =>
    eastwest
      .command(name)
      .description(description)
      .addOption(planOption())
      .option(
        "--timeout <ms>",
        "report a member as unknown if it does not respond within this time",
        numberBetween(50, 5_000),
        2_000,
      )
      .option(...STATE);
  eastwest
    .command("init")
    .description("Create the secret that all members share, unless the file exists")
    .addOption(planOption().makeOptionMandatory(false))
    .option(...SECRET_FILE)
    .action(init);
  eastwest
    .command("run")
    .description(
      "Run this machine's member until it is stopped; its links stay up afterwards (needs CAP_NET_ADMIN)",
    )
    .addOption(planOption())
    .requiredOption(
      "--member <name>",
      "a site, gateway/REGION or host/NAME; another machine that runs as this member is retired",
    )
    .option(...STATE)
    .option(
      "--listen-port <port>",
      "UDP port (default: the port of the member's endpoint, or 7420)",
      parsePort,
    )
    .option(...SECRET_FILE)
    .addOption(
      hiddenOption("--status-host <address>", "also serve status on this address").argParser(collect),
    )
    .action(async (options: Omit<RunMemberOptions, "isInPod"> & { readonly file: string }) => {
      const signal = interruptSignal();
      const isInPod = "KUBERNETES_SERVICE_HOST" in process.env;
      await runTunnelMember(await loadTunnelPlan(options.file), { ...options, isInPod }, signal);
    });
  queryCommand(
    "status",
    "Show every member and link, and why a link is down (exit code 1 if one is, 5 if that is unknown)",
  )
    .addOption(outputOption())
    .action(status);
  queryCommand(
    "verify",
    "Measure every link, and fail if packets of the full MTU are lost, if over 20% more probes are lost than planned, or if the round trip exceeds the plan's by more than 25% plus 5 ms",
  )
    .addOption(outputOption())
    .action(verify);
  queryCommand(
    "rotate",
    "Replace the members' WireGuard keys now, one member at a time, without closing connections",
  )
    .option("--member <name>", "rotate only this member's key")
    .option(...SECRET_FILE)
    .action(async (options: QueryOptions & RotateKeysOptions) => {
      const { plan, reports, signal } = await query(options);
      await rotateKeys(plan, reports, options, printLine, signal);
    });
  return eastwest;
}
