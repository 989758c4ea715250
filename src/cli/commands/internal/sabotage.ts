// `outlast sabotage`: deletes an acknowledged write, as a drill's positive control. src/verify/sites/engine/clients.ts starts it
// in a lab.
import { Command } from "commander";
import { loadPlan } from "../../../plan/load.ts";
import { systemClock } from "../../../platform/runtime/clock.ts";
import { type CertificatesOption, loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { deleteJournalEntry } from "../../../verify/ledger/delete-journal-entry.ts";
import { certificatesOption } from "../../options/shared.ts";

interface Options extends CertificatesOption {
  readonly file: string;
  readonly unsafeDeleteJournal: string;
}

export function build(): Command {
  return new Command("sabotage")
    .requiredOption("-f, --file <plan>", "plan file with site addresses")
    .requiredOption("--unsafe-delete-journal <id>", "the entry to delete")
    .addOption(certificatesOption())
    .action(async ({ file, unsafeDeleteJournal, certificates }: Options) => {
      const plan = await loadPlan(file);

      await loadTlsIdentity(plan, { certificates }, null, systemClock);
      await deleteJournalEntry(plan, unsafeDeleteJournal);
    });
}
