// Moves this site through the TLS stages at the request of 'outlast secure' (ADR 89). Every step can be repeated. The
// agent and the database keep running; only the store member restarts, because etcd cannot change its listeners.
import { join } from "node:path";
import { isStageBefore, type SecuringProgress, TLS_STAGES, type TlsStage } from "../../core/api/tls-stage.ts";
import { orThrow } from "../../core/outcome.ts";
import { PORTS } from "../../core/plan/plan.ts";
import { useTlsPeerUrl } from "../../engines/etcd/cluster/enable-tls.ts";
import { etcdListenArguments } from "../../engines/etcd/launch.ts";
import { sharedAgentToken } from "../../platform/certificates/join-token.ts";
import { recordStage } from "../../platform/certificates/stage-file.ts";
import { setTlsStage, tlsStage } from "../../platform/certificates/tls-identity.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { OWNER_ONLY, readText, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { serialQueue } from "../../platform/runtime/serial-queue.ts";
import { MEMBER_STOP_GRACE_MS, memberProcess } from "./member/process.ts";
import type { StoreClient } from "./store/client.ts";
import { replaceExposedPassword } from "./store/engine-password.ts";
import { storeDirectory, type StoreMember } from "./store/local-member.ts";

interface Voter {
  readonly name: string;
  readonly address: string;
}

export interface SecuringOptions {
  readonly self: Voter;
  readonly voters: readonly Voter[];
  readonly dataDirectory: string;
  readonly tokenFileOverride: string | null;
  readonly storeMember: Pick<StoreMember, "status">;
  readonly storeClient: Pick<StoreClient, "readKeys" | "swap">;
  /** Absent at a witness. */
  readonly engine?: {
    /** Whether the sites share a password, and whether the engine can change it while it runs. */
    readonly password: "none" | "replaceable" | "fixed";
    /** `passwordRevision` is the store revision of the password that the site must be using, or 0. */
    obstacle(passwordRevision: number, signal: AbortSignal): Promise<string | null>;
  };
  readonly clock: Clock;
  readonly log: Log;
}

export interface Securing {
  /** False if the workload cannot change to TLS while it runs. */
  readonly isSupported: boolean;
  /** Completes `stage`, or only reports if there is none. Throws if a step fails. */
  advance(stage: TlsStage | undefined): Promise<SecuringProgress>;
}

const STORE_PORTS = { client: PORTS.storeClient, peer: PORTS.storePeer };
const STEP_TIMEOUT_MS = 10_000;

let replacedToken: string | null = null;

/** Like the TLS stage, the replacement is process-wide, so that no route can go on accepting the exposed token. */
export const currentAgentToken = (tokenAtStart: string): string => replacedToken ?? tokenAtStart;

export function siteSecuring(options: SecuringOptions): Securing {
  const { self, voters, dataDirectory, storeMember, storeClient, engine, clock, log } = options;
  const serially = serialQueue();
  let passwordRevision = 0;

  async function hasCurrentListeners(pid: number): Promise<boolean> {
    const argv = ((await readText(`/proc/${pid}/cmdline`)) ?? "").split("\0");
    return etcdListenArguments(self, STORE_PORTS).every((argument) => argv.includes(argument));
  }

  async function replaceSecrets(signal: AbortSignal): Promise<void> {
    if (engine?.password === "replaceable")
      passwordRevision = await replaceExposedPassword(
        { storeClient, author: `${self.name}/securing` },
        signal,
      );
    const token = sharedAgentToken();
    await writeFileAtomic(
      options.tokenFileOverride ?? join(dataDirectory, "token"),
      `${token}\n`,
      OWNER_ONLY,
    );
    replacedToken = token;
  }

  async function enter(stage: TlsStage, signal: AbortSignal): Promise<void> {
    const current = tlsStage();
    if (TLS_STAGES.indexOf(stage) > TLS_STAGES.indexOf(current) + 1)
      throw new RangeError(`the stage ${stage} cannot follow ${current}`);
    if (isStageBefore(current, stage)) {
      if (stage === "connect") orThrow(await useTlsPeerUrl(self, voters, STORE_PORTS, signal));
      if (stage === "secured") await replaceSecrets(signal);
      await recordStage(dataDirectory, stage);
      setTlsStage(stage);
      log.info(`entered the TLS stage "${stage}"`);
    }
    const { pid } = storeMember.status();
    if (pid === null || (await hasCurrentListeners(pid))) return;
    const store = await memberProcess({ dataDirectory: storeDirectory(dataDirectory), clock }).attach();
    // The member's supervisor starts it again, with the listeners of this stage.
    await store?.stop(MEMBER_STOP_GRACE_MS);
  }

  async function obstacle(signal: AbortSignal): Promise<string | null> {
    const { pid, because, observed } = storeMember.status();
    if (pid === null) return `the store member is not running: ${because}`;
    if (!(await hasCurrentListeners(pid))) return "the store member has not restarted yet";
    if (observed.kind !== "known") return `the store member does not answer: ${observed.reason}`;
    if (!observed.value.quorum) return "the store member has no quorum";
    return (await engine?.obstacle(passwordRevision, signal)) ?? null;
  }

  return {
    isSupported: engine?.password !== "fixed",
    advance: (stage) =>
      serially(async () => {
        const signal = AbortSignal.timeout(STEP_TIMEOUT_MS);
        if (stage !== undefined) await enter(stage, signal);
        const { observed } = storeMember.status();
        const isLearner = observed.kind === "known" && observed.value.role === "learner";
        return { stage: tlsStage(), obstacle: await obstacle(signal), isLearner };
      }),
  };
}
