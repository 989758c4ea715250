// Continuously verifies everything that this site needs to serve, to be promoted and to rejoin (docs/how-to/monitoring.md#failover-readiness).
import type { Problem } from "../../../core/problem.ts";
import { ownTlsIdentity } from "../../../platform/certificates/tls-identity.ts";
import type { AgentContext } from "../loop/site-resources.ts";
import { type FailoverAgentOptions, requireReplication } from "../loop/options.ts";
import { servedEpoch } from "../member/commit-probe.ts";
import type { MemberPoller } from "../member/poller.ts";
import { unreviewedRestoreProblems, unreviewedWriteProblems } from "../standby/unreviewed-writes.ts";
import { newExposedPasswordCheck, syncEnginePassword } from "../store/engine-password.ts";
import { certificateProblems } from "./certificate.ts";
import { newDatabaseCheck } from "./databases.ts";
import { diskProblems } from "./disks.ts";
import { newEngineCheck } from "./engine-check.ts";
import { type LogIn, newPeerCheck } from "./peers.ts";
import { newBinaryCheck } from "./binaries.ts";
import { type ReadinessCheck, recurringCheck, CHECK_TIMEOUT_MS } from "./recurring-check.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";

export interface ReadinessChecksOptions extends AgentContext {
  readonly options: Pick<
    FailoverAgentOptions,
    "plan" | "engine" | "installed" | "storeInstalled" | "dataDirectory"
  >;
  readonly poller: MemberPoller;
}

export interface ReadinessChecks {
  /** The time of the oldest current check result, or null if a check has none. */
  verifiedAtMs(): number | null;
  /** Why the engine cannot serve clients although it responds to the agent, or null if no outage is known. */
  outage(): string | null;
  /** The store revision of the replication password that this site uses, or null if it has none. */
  passwordRevision(): number | null;
  /** Its storage had failed when this site was last the primary. */
  hasFailedAsPrimary(): boolean;
  /** Opens the named databases now, or all if none are named, and returns their problems. */
  recheckDatabases(signal: AbortSignal, names?: readonly string[]): Promise<readonly Problem[]>;
  run(): Promise<unknown>;
}

const INTERVAL_MS = 3_000;
const TEST_START_TIMEOUT_MS = 30_000;
/** These do not matter on a site that is never promoted, such as a reporting replica with its own rules. */
const PROMOTION_ONLY_CODES = [
  "READ_ONLY_BY_SETTING",
  "ACCESS_RULES_DIFFER",
  "WAL_SENDERS_EXHAUSTED",
  "DATABASE_UNUSABLE",
];

export function startReadinessChecks(context: ReadinessChecksOptions): ReadinessChecks {
  const { site, plan, spec, member, options, clock } = context;
  const replication = requireReplication(options.engine);
  const checks = replication.checks?.({ installed: options.installed, member: spec });
  const engineCheck =
    checks === undefined ? null : newEngineCheck({ ...context, fullPlan: options.plan, checks });
  const standbyChecks = checks?.standbys;
  const databaseCheck = checks?.databases && newDatabaseCheck(checks.databases, context);
  const binaries = [
    ...Object.values(options.installed.programs).map((path) => ({
      path,
      testCommand: checks?.testRunCommand?.(path) ?? null,
    })),
    ...Object.values(options.storeInstalled.programs).map((path) => ({ path, testCommand: null })),
  ];
  const directories = async () => [
    options.dataDirectory,
    ...(standbyChecks?.directories !== undefined && (await member.hasData())
      ? await standbyChecks.directories()
      : []),
  ];
  /** Peers admit a new site one by one, so its logins are not checked until it has data. */
  const onceSeeded =
    (logIn: LogIn): LogIn =>
    async (peer, signal) =>
      (await member.hasData()) ? await logIn(peer, signal) : { kind: "answered", problems: [] };
  const peers = plan.voters
    .filter(({ name }) => name !== site)
    .map((peer) =>
      standbyChecks?.logIn === undefined ||
      !plan.hasStandbys ||
      !plan.members.some(({ name }) => name === peer.name)
        ? peer
        : {
            ...peer,
            engine: { port: replication.ports.replication, logIn: onceSeeded(standbyChecks.logIn) },
          },
    );
  let passwordRevision: number | null = null;
  async function syncPassword(signal: AbortSignal): Promise<[]> {
    const [file, formatFile] = [spec.passwordFile, replication.formatPasswordFile];
    if (replication.rotatesPassword !== true || file === undefined || formatFile === undefined) return [];
    const password = {
      file,
      formatFile,
      dataDirectory: spec.memberDirectory,
      storeClient: context.storeClient,
    };
    passwordRevision = (await syncEnginePassword(password, signal)) ?? passwordRevision;
    return [];
  }

  function siteProblems(): Problem[] {
    const reading = context.poller.observed();
    return [...context.problems.all(), ...((reading.kind === "known" && reading.value.problems) || [])];
  }

  const policyCheck = plan.policy.readinessCheck;
  const allChecks: readonly Omit<ReadinessCheck, "intervalMs">[] = [
    { name: "programs", run: newBinaryCheck(binaries, clock) },
    {
      name: "disks",
      run: async () => await diskProblems(await directories(), engineCheck?.walHolders() ?? []),
    },
    { name: "certificate", run: () => certificateProblems(ownTlsIdentity(), new Date(clock.wall())) },
    {
      name: "the configuration",
      timeoutMs: TEST_START_TIMEOUT_MS,
      run: async (signal) => {
        const reading = context.poller.observed();
        // An error that the running server sees in its files is in the status already.
        const isSkipped = reading.kind === "unknown" || reading.value.settings?.broken != null;
        return isSkipped ? [] : ((await standbyChecks?.restartProblems?.(signal)) ?? []);
      },
    },
    { name: "the store's filter", run: async () => context.storeFilter.problems() },
    { name: "divergent writes", run: () => unreviewedWriteProblems(options.dataDirectory) },
    { name: "restored backups", run: () => unreviewedRestoreProblems(options.dataDirectory) },
    { name: "the password file", run: syncPassword },
    ...(spec.passwordFile === undefined
      ? []
      : [
          {
            name: "the stored password",
            run: newExposedPasswordCheck(context.storeClient, replication.rotatesPassword === true),
          },
        ]),
    ...peers.map((peer) => ({
      name: `site ${peer.name}`,
      run: newPeerCheck(peer, plan.self.address),
      timeoutMs: linkTimeoutMs(CHECK_TIMEOUT_MS, "session", peer),
      subject: () => String(passwordRevision),
    })),
    ...(engineCheck === null
      ? []
      : [{ name: "the database", run: engineCheck.run, subject: engineCheck.subject }]),
    ...(databaseCheck === undefined ? [] : [databaseCheck]),
    ...(policyCheck === undefined
      ? []
      : [
          {
            name: policyCheck.name,
            run: (signal: AbortSignal) => policyCheck.run(signal, siteProblems()),
            subject: () => String(servedEpoch(context.decisions.state())),
          },
        ]),
  ];
  const applies = ({ code }: Problem) =>
    plan.candidates.includes(site) || !PROMOTION_ONLY_CODES.includes(code);
  const recurringChecks = allChecks.map((check) => {
    const run: ReadinessCheck["run"] = async (signal) => (await check.run(signal))?.filter(applies) ?? null;
    return recurringCheck({ ...check, run, intervalMs: INTERVAL_MS }, context);
  });

  function verifiedAtMs(): number | null {
    const times = recurringChecks.map((check) => check.verifiedAtMs());
    return times.includes(null) ? null : Math.min(...times.map(Number));
  }

  return {
    verifiedAtMs,
    passwordRevision: () => passwordRevision,
    outage: () => engineCheck?.outage() ?? null,
    hasFailedAsPrimary: () => engineCheck?.hasFailedAsPrimary() === true,
    recheckDatabases: async (signal, names) =>
      (await (names === undefined
        ? checks?.databases?.examineAll(signal)
        : checks?.databases?.examineNamed(names, signal))) ?? [],
    run: () => Promise.all(recurringChecks.map((check) => check.run())),
  };
}
