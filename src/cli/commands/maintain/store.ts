// `outlast store free-space`: frees space in an etcd cluster that is full or nearly full; docs/how-to/troubleshooting.md.
import { Command } from "commander";
import { freeStoreSpace } from "../../../failover/client/free-store-space.ts";
import { loadPlan } from "../../../plan/load.ts";
import { systemClock as clock } from "../../../platform/runtime/clock.ts";
import { printLine } from "../../../platform/runtime/print.ts";
import { interruptSignal } from "../../../platform/runtime/process.ts";
import { type CertificatesOption, loadTlsIdentity } from "../../../platform/certificates/load-identity.ts";
import { certificatesOption, planOption } from "../../options/shared.ts";
import { strategyOf } from "../../../strategies/table.ts";

async function freeSpace({ file, ...rest }: CertificatesOption & { readonly file: string }): Promise<void> {
  const signal = interruptSignal();
  const plan = await loadPlan(file);
  await loadTlsIdentity(plan, rest, null, clock);
  const strategy = strategyOf(plan);
  await freeStoreSpace(
    plan,
    { ports: strategy.ports.etcd, assess: (answers) => strategy.assessStatus(answers) },
    printLine,
    signal,
  );
}

export function build(): Command {
  const store = new Command("store").description(
    "Maintain the etcd cluster that holds a workload's data or its failover state",
  );
  store
    .command("free-space")
    .description(
      "Free space in etcd: compact it, defragment each member in turn, and clear the NOSPACE alarm",
    )
    .addOption(planOption("plan file with site addresses"))
    .addOption(certificatesOption())
    .action(freeSpace);
  return store;
}
