// Brings a running server with user databases into line with its site's TLS stage (ADR 89). Each site changes its own
// accounts, because a change in the binlog would reach standbys that are still at the previous stage.
//
//   accept    restart with the site's certificate, because MariaDB cannot enable TLS while it runs
//   connect   also accept the new password; replicate with TLS
//   require   use the new password; demand a certificate from other sites
//   secured   stop accepting the old password
import { done, mapOutcome, type Outcome } from "../../../core/outcome.ts";
import { hasReachedTlsStage } from "../../../platform/certificates/tls-identity.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import type { MemberSecuring, SecuringStep } from "../../contracts/replication.ts";
import { runStatements } from "../../shared/run-statements.ts";
import { readManagedAccounts, setManagedPasswords, type StoredAccount } from "../config/managed-accounts.ts";
import { requireCredentials, writeUserConfig } from "../config/managed-files.ts";
import { accountName, localAgentHosts, sourceCredentialClauses } from "../config/settings.ts";
import { userOptionFile } from "../config/user-config.ts";
import { mariadbCertificateFiles, readMariadbPassword } from "../connection/credentials.ts";
import { AGENT_ACCOUNT, mariadbLayout } from "../layout.ts";
import { isMariadbStandby } from "../status/member.ts";
import type { ActionContext } from "./action-context.ts";
import { killSessions } from "./kill-sessions.ts";

type StepFinder = (context: ActionContext) => Promise<Outcome<SecuringStep | null>>;

/** A server has one certificate, and the other sites accept only that of the workload's CA. */
const ownCertificateStep: StepFinder = async ({ member }) => {
  const file = userOptionFile(member.memberDirectory);
  return done(
    hasReachedTlsStage("accept") || !/^\s*ssl[-_]cert\s*=/m.test((await readText(file)) ?? "")
      ? null
      : {
          obstacle: `the site's certificate would replace yours: make your applications also trust the workload's CA, and remove the ssl options from ${file}`,
        },
  );
};

const restartStep: StepFinder = async ({ member, connections, signal }) => {
  if (!hasReachedTlsStage("accept")) return done(null);
  const text = "SELECT @@global.ssl_cert AS certificate, @@global.have_ssl AS offered";
  return mapOutcome(await connections.query({ text, readOnly: true }, signal), ([row]) => {
    if (row?.["certificate"] !== mariadbCertificateFiles(member.memberDirectory).certificate)
      return {
        obstacle: "MariaDB has not restarted with the site's certificate yet",
        perform: async () => done(await writeUserConfig(member)),
        needsRestart: true,
      };
    return row["offered"] === "YES"
      ? null
      : {
          obstacle:
            "MariaDB does not accept TLS; its log (member.log in the agent's directory) gives the reason",
        };
  });
};

/** The requirement applies only at a login, so the sessions that other agents may have opened in clear text are ended first. */
async function requireCertificates(
  { connections, unloggedConnections, signal }: ActionContext,
  accounts: readonly StoredAccount[],
): Promise<Outcome<unknown>> {
  const text = `SELECT ID AS id, HOST AS origin FROM information_schema.PROCESSLIST WHERE USER = '${AGENT_ACCOUNT}'`;
  const sessions = await connections.query({ text, readOnly: true }, signal);
  if (sessions.kind !== "done") return sessions;
  const hosts = accounts.filter(({ user }) => user === AGENT_ACCOUNT).map(({ host }) => host);
  const ids = sessions.value
    .filter(({ origin }) => hosts.includes(String(origin).replace(/:\d+$/, "")))
    .map(({ id }) => Number(id));
  const killed = await killSessions(connections, ids, signal);
  if (killed.kind !== "done") return killed;
  const statement = `ALTER USER ${accounts.map(accountName).join(", ")} REQUIRE X509`;
  return await runStatements(unloggedConnections, [statement], signal);
}

const accountsStep: StepFinder = async (context) => {
  const { member, connections, unloggedConnections, signal } = context;
  if (!hasReachedTlsStage("require")) return done(null);
  const localHosts = localAgentHosts(member.listenAddress);
  const password = await readMariadbPassword(member.passwordFile);
  return mapOutcome(await readManagedAccounts(connections, signal), (accounts) => {
    const open = accounts.filter(
      ({ user, host, requiresCertificate }) =>
        !requiresCertificate && !(user === AGENT_ACCOUNT && localHosts.includes(host)),
    );
    if (open.length > 0)
      return {
        obstacle: "MariaDB still admits other sites without a certificate",
        perform: () => requireCertificates(context, open),
      };
    return hasReachedTlsStage("secured") && accounts.some(({ hasSeveralPasswords }) => hasSeveralPasswords)
      ? {
          obstacle: "MariaDB still accepts the old password",
          perform: () => setManagedPasswords(unloggedConnections, [password], signal),
        }
      : null;
  });
};

/** The script for the next start always has the credentials with which the standby last connected. */
const replicationStep =
  (reconnect: (context: ActionContext) => Promise<Outcome<unknown>>): StepFinder =>
  async (context) => {
    const status = await context.queryStatus();
    if (status.kind !== "done") return status;
    if (!isMariadbStandby(status.value)) return done(null);
    if (status.value.slave?.Slave_IO_Running !== "Yes")
      return done({ obstacle: "the standby does not stream" });
    const script = await readText(mariadbLayout(context.member.memberDirectory).followScript);
    return mapOutcome(await requireCredentials(context.member), (credentials) =>
      !hasReachedTlsStage("connect") || script?.includes(sourceCredentialClauses(credentials)) === true
        ? null
        : { obstacle: "the standby has not reconnected yet", perform: () => reconnect(context) },
    );
  };

/** `reconnect` must not run at the same time as an action that changes the source. */
export const mariadbSecuring = (
  contextFor: (signal: AbortSignal) => ActionContext,
  reconnect: (context: ActionContext) => Promise<Outcome<unknown>>,
): MemberSecuring => ({
  async acceptPassword(password, signal) {
    const { member, unloggedConnections } = contextFor(signal);
    const current = await readMariadbPassword(member.passwordFile);
    return current === password
      ? done(undefined)
      : await setManagedPasswords(unloggedConnections, [password, current], signal);
  },
  async nextStep(signal) {
    for (const find of [ownCertificateStep, restartStep, accountsStep, replicationStep(reconnect)]) {
      const step = await find(contextFor(signal));
      if (step.kind !== "done") return { obstacle: step.failure.what };
      if (step.value !== null) return step.value;
    }
    return null;
  },
});
