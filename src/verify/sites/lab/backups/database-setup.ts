// Sets up the backups of a user database as a user would (docs/how-to/backup.md): an empty repository, and a backup
// scheduler at every data site, of which one is active.
import type { LabProcessSpec } from "../../../lab/supervisor/host.ts";
import type { Plan } from "../../../../core/plan/plan.ts";
import { certificatePathsIn } from "../../../../platform/certificates/certificate-directory.ts";
import { outlastCommand } from "../../../../platform/runtime/process.ts";
import { newId } from "../../../../platform/runtime/random.ts";
import { OWNER_ONLY, writeFileAtomic } from "../../../../platform/runtime/files/files.ts";
import { hostDiskPath, LAB_PLAN_FILE } from "../../../lab/supervisor/supervisor.ts";
import type { LabHost } from "../../../lab/topology.ts";
import type { LedgerInstaller } from "../../../../engines/contracts/engine.ts";
import type { LabDrillContext } from "../request.ts";
import { LAB_REPOSITORY_PASSWORD_FILE, LAB_REPOSITORY } from "./restore-drill-plan.ts";
import { memberDirectoryOnHost } from "../user-databases/install-ledger.ts";

const FILLED_WITHIN_MS = 300_000;

/** The repository is initialised later. */
export const writeRepositoryPassword = ({ lab }: LabDrillContext): Promise<void> =>
  writeFileAtomic(lab.pathOf(LAB_REPOSITORY_PASSWORD_FILE), `${newId()}\n`, OWNER_ONLY);

/** Enlarges the primary's database, so that a restore has something to do. */
export async function addFiller(
  installer: LedgerInstaller,
  primary: string,
  bytes: number,
  { lab, topology, signal }: LabDrillContext,
): Promise<void> {
  if (installer.fill === undefined) throw new RangeError("this engine cannot be filled with data");
  const timeoutSignal = AbortSignal.any([signal, AbortSignal.timeout(FILLED_WITHIN_MS)]);
  await installer.fill(lab.pathOf(memberDirectoryOnHost(topology, primary)), bytes, timeoutSignal);
}

/** A shell wrapper that runs its command once the repository has been initialised. */
const WAIT_FOR_REPOSITORY = 'until [ -e "$0" ]; do sleep 0.5; done; exec "$@"';

/** An etcd workload with TLS admits the scheduler with the certificate that the site's agent has written. */
function etcdCredentials(host: LabHost): string[] {
  const { authority, certificate, key } = certificatePathsIn(`${hostDiskPath(host)}/agent/certificates`);
  return ["env", `ETCDCTL_CACERT=${authority}`, `ETCDCTL_CERT=${certificate}`, `ETCDCTL_KEY=${key}`];
}

/** The backup scheduler that `outlast install` sets up at every data site. Here it first waits for the repository. */
export const backupSchedulerProcess = (plan: Plan, host: LabHost): LabProcessSpec => {
  const directory = `${hostDiskPath(host)}/backup`;
  const run = outlastCommand("backup", "run", "-f", LAB_PLAN_FILE, "--work-dir", directory);
  const credentials = plan.certificates === "none" ? [] : etcdCredentials(host);
  return {
    name: "backup",
    restart: true,
    argv: ["sh", "-c", WAIT_FOR_REPOSITORY, `${LAB_REPOSITORY}/config`, ...credentials, ...run],
  };
};
