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
import { configuredOptions } from "../data/clone-server.ts";
import { AGENT_ACCOUNT, mariadbLayout } from "../layout.ts";
import { isMariadbStandby } from "../status/member.ts";
import type { ActionContext } from "./action-context.ts";
import { applyRelayLog, reconnectMariadbStandby } from "./follow.ts";
import { killSessions } from "./kill-sessions.ts";

type StepFinder = (context: ActionContext) => Promise<Outcome<SecuringStep | null>>;
type Step = (context: ActionContext) => Promise<Outcome<unknown>>;
/** Runs a step that starts or stops replication, so that it never overlaps an action that does. */
type StepRunner = (context: ActionContext, step: Step) => Promise<Outcome<unknown>>;

/** A server has one certificate, and the other sites accept only that of the workload's CA. */
const ownCertificateStep: StepFinder = async (context) => {
  if (hasReachedTlsStage("accept")) return done(null);
  const file = userOptionFile(context.member.memberDirectory);
  return mapOutcome(await configuredOptions(context), (options) =>
    /(?:^|\s)--(?:loose[-_])?ssl[-_]cert=\S/.test(options)
      ? {
          obstacle: `the site's certificate would replace yours: make your applications also trust the workload's CA, and remove the ssl options from ${file} and the files that it includes`,
        }
      : null,
  );
};

/** Such a plugin can reject the derived password, and the current one when it is set again beside it. */
const passwordValidationStep: StepFinder = async ({ connections, signal }) => {
  if (hasReachedTlsStage("secured")) return done(null);
  const text =
    "SELECT PLUGIN_NAME AS name FROM information_schema.PLUGINS WHERE PLUGIN_TYPE = 'PASSWORD VALIDATION' AND PLUGIN_STATUS = 'ACTIVE'";
  return mapOutcome(await connections.query({ text, readOnly: true }, signal), ([row]) =>
    row === undefined
      ? null
      : {
          obstacle: `the plugin ${String(row["name"])} may reject the sites' new password: until the workload is secured, remove it from this server's settings, and run 'UNINSTALL PLUGIN ${String(row["name"])}' there`,
        },
  );
};

/** A restart discards the relay log, which may have the only copy of acknowledged writes outside the primary. */
const prepareRestart: Step = async (context) => {
  await writeUserConfig(context.member);
  const status = await context.queryStatus();
  return status.kind === "done" ? await applyRelayLog(context, status.value) : status;
};

const restartStep =
  (run: StepRunner): StepFinder =>
  async (context) => {
    const { member, connections, signal } = context;
    if (!hasReachedTlsStage("accept")) return done(null);
    const text = "SELECT @@global.ssl_cert AS certificate, @@global.have_ssl AS offered";
    return mapOutcome(await connections.query({ text, readOnly: true }, signal), ([row]) => {
      if (row?.["certificate"] !== mariadbCertificateFiles(member.memberDirectory).certificate)
        return {
          obstacle: "MariaDB has not restarted with the site's certificate yet",
          perform: () => run(context, prepareRestart),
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

async function killAgentSessions(
  { connections, signal }: ActionContext,
  accounts: readonly StoredAccount[],
): Promise<Outcome<unknown>> {
  const text = `SELECT ID AS id, HOST AS origin FROM information_schema.PROCESSLIST WHERE USER = '${AGENT_ACCOUNT}'`;
  const sessions = await connections.query({ text, readOnly: true }, signal);
  if (sessions.kind !== "done") return sessions;
  const hosts = accounts.filter(({ user }) => user === AGENT_ACCOUNT).map(({ host }) => host);
  const ids = sessions.value
    .filter(({ origin }) => hosts.includes(String(origin).replace(/:\d+$/, "")))
    .map(({ id }) => Number(id));
  return await killSessions(connections, ids, signal);
}

/**
 * The requirement applies only at a login, so the sessions that other agents may have opened in clear text are ended: before
 * the change, because an interrupted step is not repeated after it, and again for those that logged in meanwhile.
 */
async function requireCertificates(
  context: ActionContext,
  accounts: readonly StoredAccount[],
): Promise<Outcome<unknown>> {
  const killed = await killAgentSessions(context, accounts);
  if (killed.kind !== "done") return killed;
  const statement = `ALTER USER ${accounts.map(accountName).join(", ")} REQUIRE X509`;
  const altered = await runStatements(context.unloggedConnections, [statement], context.signal);
  return altered.kind === "done" ? await killAgentSessions(context, accounts) : altered;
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
  (run: StepRunner): StepFinder =>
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
        : {
            obstacle: "the standby has not reconnected yet",
            perform: () => run(context, reconnectMariadbStandby),
          },
    );
  };

export const mariadbSecuring = (
  contextFor: (signal: AbortSignal) => ActionContext,
  run: StepRunner,
): MemberSecuring => ({
  async acceptPassword(password, signal) {
    const { member, unloggedConnections } = contextFor(signal);
    const current = await readMariadbPassword(member.passwordFile);
    return current === password
      ? done(undefined)
      : await setManagedPasswords(unloggedConnections, [password, current], signal);
  },
  async dropOldPassword(signal) {
    const { member, unloggedConnections } = contextFor(signal);
    return await setManagedPasswords(
      unloggedConnections,
      [await readMariadbPassword(member.passwordFile)],
      signal,
    );
  },
  async nextStep(signal) {
    for (const find of [
      ownCertificateStep,
      passwordValidationStep,
      restartStep(run),
      accountsStep,
      replicationStep(run),
    ]) {
      const step = await find(contextFor(signal));
      if (step.kind !== "done") return { obstacle: step.failure.what };
      if (step.value !== null) return step.value;
    }
    return null;
  },
});
