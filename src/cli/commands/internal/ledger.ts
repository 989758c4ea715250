// `outlast ledger`: wires up the engine's driver and runs one site's front-end until SIGTERM.
import { flushCompileCache } from "node:module";
import { Command } from "commander";
import { startLedger } from "../../../verify/ledger/server.ts";
import { loadPlan } from "../../../plan/load.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { logStarted, runUntilAborted, startLog } from "../../../platform/runtime/log.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import {
  type CertificatesOption,
  loadTlsIdentity,
  reloadTlsIdentity,
} from "../../../platform/certificates/load-identity.ts";
import { rejectUnknownSites } from "../../../core/plan/known-sites.ts";
import { parsePositiveNumber } from "../../options/parsers.ts";
import { outlastVersion } from "../../../platform/runtime/version.ts";
import { loadMemberClient } from "../../../strategies/wiring/engine-drivers.ts";
import { certificatesOption } from "../../options/shared.ts";

interface Options extends CertificatesOption {
  readonly file: string;
  readonly site: string;
  readonly deadline: number;
  readonly passwordFile?: string;
  readonly unsafeStaleReads?: boolean;
}

export function build(): Command {
  return new Command("ledger")
    .requiredOption("-f, --file <plan>", "plan file with site addresses")
    .requiredOption("--site <site>", "the site that this front-end serves")
    .option("--deadline <seconds>", "database timeout per request", parsePositiveNumber, 5)
    .option("--password-file <file>", "the agent's file with the database password")
    .option("--unsafe-stale-reads", "positive control for drills: read without a quorum")
    .addOption(certificatesOption())
    .action(async (options: Options) => {
      const signal = interruptSignal();
      const plan = await loadPlan(options.file);
      rejectUnknownSites(plan, { "--site": options.site });
      await loadTlsIdentity(plan, options, options, systemClock);
      const log = startLog("ledger", options.site);
      await using _identity = reloadTlsIdentity(plan, options, options, { clock: systemClock, log });
      await using _ledger = await startLedger({
        plan,
        site: options.site,
        version: outlastVersion(),
        client: await loadMemberClient(plan.workload.engine, plan, () => options.passwordFile),
        deadlineMs: options.deadline * 1000,
        readMode: options.unsafeStaleReads === true ? "replica" : "linearizable",
        clock: systemClock,
        log,
      });
      flushCompileCache(); // For the driver, which was imported after the command.
      logStarted(log);
      await runUntilAborted(log, signal);
    });
}
