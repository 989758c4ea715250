// Sets up what docs/how-to/adopt.md starts from, with Debian's own tools: a primary with data in Paris, and its standby in Frankfurt.
import { CREATE_SHOP, psqlCommand } from "./live-client.ts";
import {
  type ManualCommand,
  manualCommands,
  manualPlans,
  readPageFor,
  siteAddresses,
} from "./manual-page.ts";
import type { ManualPageSession } from "./run-manual-page.ts";

export const ADOPTION_SECTION = "Adopt a primary and its standby";

export interface AdoptionGuide {
  readonly commands: readonly ManualCommand[];
  readonly plan: string;
  readonly addresses: Readonly<Record<string, string>>;
}

export function readAdoptionGuide(postgresqlVersion: string, page?: string): AdoptionGuide {
  const text = readPageFor("docs/how-to/adopt.md", postgresqlVersion, page);
  const [plan = ""] = manualPlans(text);
  return { commands: manualCommands(text), plan, addresses: siteAddresses(plan) };
}

export const isPackageInstallation = ({ command }: ManualCommand): boolean => command.startsWith("apt-get ");

/** The page keeps the replication password out of its command lines. */
export const WRITE_COPIER_PASSWORD = `runuser -u postgres -- sh -c "umask 077; echo '*:*:*:copier:SECRET' >~postgres/.pgpass"`;

/** The cluster has the locale en_US.UTF-8, and the replication role `copier` with the password SECRET. */
export async function startPlainCluster(
  page: ManualPageSession,
  version: string,
  addresses: AdoptionGuide["addresses"],
): Promise<void> {
  const data = `/var/lib/postgresql/${version}/main`;
  const config = `/etc/postgresql/${version}/main`;
  const rules = ["replication copier", "postgres copier", "shop app"].map(
    (rule) => `'host ${rule} all scram-sha-256'`,
  );
  const create = [
    `pg_createcluster --locale en_US.UTF-8 ${version} main`,
    `echo "listen_addresses = '*'" >${config}/conf.d/own.conf`,
    `printf '%s\\n' ${rules.join(" ")} >>${config}/pg_hba.conf`,
  ].join(" && ");
  const start = `pg_ctlcluster ${version} main start`;
  const createRole = psqlCommand("CREATE ROLE copier REPLICATION LOGIN PASSWORD 'SECRET'");
  const source = `host=${addresses["paris"]} user=copier password=SECRET`;
  const clone = `runuser -u postgres -- pg_basebackup -d '${source}' -D ${data} -R -c fast`;

  await page.each(
    `pg_dropcluster ${version} main && echo 'en_US.UTF-8 UTF-8' >/etc/locale.gen && locale-gen`,
  );
  await page.each(WRITE_COPIER_PASSWORD);
  await Promise.all([
    page.type("paris", `${create} && ${start} && ${createRole} && ${CREATE_SHOP}`),
    page.type("frankfurt", `${create} && rm -rf ${data}`),
  ]);
  await page.type("frankfurt", `${clone} && ${start}`);
}
