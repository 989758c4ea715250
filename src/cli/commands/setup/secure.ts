// `outlast secure`: moves a running workload from clear text to TLS; docs/how-to/upgrade.md#move-a-running-workload-to-tls.
import { Command } from "commander";
import { definiteError } from "../../../core/outcome.ts";
import { canEncryptReplication } from "../../../engines/member-tls.ts";
import { secureWorkload } from "../../../failover/client/secure-workload.ts";
import { loadAddressedPlan } from "../../../plan/load.ts";
import { readJoinToken, securingSecret } from "../../../platform/certificates/join-token.ts";
import { type CertificatesOption, loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { certificatesOption, planOption } from "../../options/shared.ts";

async function secure(options: CertificatesOption & { readonly file: string }): Promise<void> {
  const signal = interruptSignal();
  const plan = await loadAddressedPlan(options.file);
  if (plan.certificates === "none")
    throw definiteError(
      "SECURE_REFUSED",
      4,
      "the plan asks for clear text with 'certificates: none'; nothing was changed",
      options.file,
      "remove the key from the plan on every machine, reload the agents and restart the balancers one site at a time, and run the command again",
    );
  if (!canEncryptReplication(plan))
    throw definiteError(
      "SECURE_UNSUPPORTED",
      4,
      `${plan.workload.engine} cannot use TLS between its members; nothing was changed`,
      options.file,
      "accept clear text with 'certificates: none' under spec, or move the data to a plan with the tunnel (docs/how-to/east-west.md)",
    );
  if ((await readJoinToken(options.certificates, plan.name))?.kind === "site")
    await loadTlsIdentity({ ...plan, certificates: "required" }, options, null, clock);
  const secret = securingSecret();
  if (secret === null)
    throw definiteError(
      "SECURE_REFUSED",
      4,
      "this machine does not have the sites' join token; nothing was changed",
      options.certificates,
      "create it at one site with 'outlast certificates token --create', store it on every other site and gateway with 'outlast install --join FILE', and run this command at a site",
    );
  await secureWorkload(plan, { secret, signal, print: printLine });
  printLine(`${plan.name} uses TLS and refuses clear text. Copies of the agents' old token no longer work.`);
}

export const build = (): Command =>
  new Command("secure")
    .description("Move a running workload from clear text to TLS, and replace the secrets that were exposed")
    .addOption(planOption("plan file with site addresses"))
    .addOption(certificatesOption())
    .action(secure);
