// `outlast agent`: supervises one site until SIGTERM.
import { resolve } from "node:path";
import { Command, InvalidArgumentError } from "commander";
import * as z from "zod";
import type { EngineInstallation } from "../../../engines/contracts/engine.ts";
import { ENGINE_KINDS } from "../../../core/plan/plan.ts";
import { openServicePlan } from "../../../plan/applied/plan-file.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { startLog } from "../../../platform/runtime/log.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { certificatesOption, hiddenOption } from "../../options/shared.ts";
import { type AgentSettings, runSiteAgent } from "../../../strategies/wiring/run-agent.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";

const INSTALLATION = z.object({
  engine: z.enum(ENGINE_KINDS),
  version: z.string(),
  programs: z.record(z.string(), z.string()),
  source: z.string(),
});

function installation(text: string): EngineInstallation {
  const { data } = INSTALLATION.safeParse(parseJsonOrNull(text));
  if (data === undefined) throw new InvalidArgumentError("expected an installation as JSON");
  return data;
}

async function runAgent(options: AgentSettings): Promise<void> {
  const signal = interruptSignal();
  const log = startLog("agent", options.site);
  const planFile = await openServicePlan(options.file, resolve(options.data), { clock, log });
  await runSiteAgent(
    { ...options, isInPod: "KUBERNETES_SERVICE_HOST" in process.env },
    planFile,
    log,
    signal,
  );
}

export function build(): Command {
  return new Command("agent")
    .description("Run a site's agent, which starts, monitors and restarts its database and front-end")
    .requiredOption("-f, --file <plan>", "plan file with site addresses")
    .requiredOption("--site <site>", "the site that this agent manages")
    .requiredOption("--data <directory>", "directory for the database and the agent's state")
    .addOption(certificatesOption())
    .addOption(
      hiddenOption("--engine <json>", "use this engine installation instead of provisioning one").argParser(
        installation,
      ),
    )
    .option(
      "--token-file <path>",
      "file with the token that authorises changes (default: generated in the data directory)",
    )
    .option("--switchover-on-stop", "on SIGTERM, first move the primary to another site, for up to 60 s")
    .addOption(hiddenOption("--no-frontend", "run no front-end; clients connect to the database directly"))
    .addOption(
      hiddenOption(
        "--unsafe-no-fsync",
        "positive control for drills: acknowledge writes before they are on disk",
      ),
    )
    .addOption(
      hiddenOption(
        "--unsafe-stale-reads",
        "positive control for drills: the front-end reads without a quorum",
      ),
    )
    .addOption(
      hiddenOption("--unsafe-clock-apart", "positive control for drills: set the first site's clock ahead"),
    )
    .addOption(hiddenOption("--unsafe-no-hints", "positive control for drills: disable hinted handoff"))
    .action(runAgent);
}
