// Moves this site through the TLS stages at the request of 'outlast secure' (ADR 89). Every step can be repeated. The
// agent keeps running. The site's etcd member restarts, because etcd cannot change its listeners.
import { join } from "node:path";
import {
  isStageBefore,
  type SecuringProgress,
  type SecuringRequest,
  TLS_STAGES,
  type TlsStage,
} from "../../core/api/tls-stage.ts";
import { orThrow } from "../../core/outcome.ts";
import { useTlsPeerUrl } from "../../engines/etcd/cluster/enable-tls.ts";
import { etcdListenArguments } from "../../engines/etcd/launch.ts";
import type { EtcdPorts } from "../../engines/etcd/ports.ts";
import { sharedAgentToken } from "../../platform/certificates/join-token.ts";
import { recordStage } from "../../platform/certificates/stage-file.ts";
import { setTlsStage, tlsStage } from "../../platform/certificates/tls-identity.ts";
import { abortAfter, type Clock } from "../../platform/runtime/clock.ts";
import { OWNER_ONLY } from "../../platform/runtime/files/files.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { serialQueue } from "../../platform/runtime/serial-queue.ts";
import { MEMBER_STOP_GRACE_MS } from "./member/process.ts";
import type { ConsensusMember } from "./member/consensus-member.ts";
import { currentHost } from "../host.ts";

interface Voter {
  readonly name: string;
  readonly address: string;
}

export interface EngineSecuring {
  readonly isSupported: boolean;
  isPrimary(): boolean;
  /** Runs before the site enters `stage`. Throws if it fails. */
  prepare(stage: TlsStage, signal: AbortSignal): Promise<void>;
  /** Why the database is not in working order at the site's stage. If the request names a stage, also takes the next step against that. */
  obstacle(request: SecuringRequest, signal: AbortSignal): Promise<string | null>;
}

export interface SecuringOptions {
  readonly self: Voter;
  readonly voters: readonly Voter[];
  readonly dataDirectory: string;
  readonly tokenFileOverride: string | null;
  /** The member of the consensus store, or of a distributed etcd workload. `directory` is that of its supervisor. */
  readonly etcd: {
    readonly member: Pick<ConsensusMember, "status">;
    readonly directory: string;
    readonly ports: EtcdPorts;
  };
  /** Absent if the site runs no database besides that member. */
  readonly engine?: EngineSecuring;
  readonly clock: Clock;
  readonly log: Log;
}

export interface Securing {
  /** False if the workload cannot change to TLS while it runs. */
  readonly isSupported: boolean;
  /** Completes the request's stage, or only reports if there is none. Throws if a step fails. */
  advance(request: SecuringRequest): Promise<SecuringProgress>;
}

const STEP_TIMEOUT_MS = 10_000;

let replacedToken: string | null = null;

/** Like the TLS stage, the replacement is process-wide, so that no route can go on accepting the exposed token. */
export const currentAgentToken = (tokenAtStart: string): string => replacedToken ?? tokenAtStart;

export function siteSecuring(options: SecuringOptions): Securing {
  const { self, voters, dataDirectory, etcd, engine, clock, log } = options;
  const serially = serialQueue();

  async function hasCurrentListeners(pid: number): Promise<boolean> {
    const argv = ((await currentHost().readText(`/proc/${pid}/cmdline`)) ?? "").split("\0");
    return etcdListenArguments(self, etcd.ports).every((argument) => argv.includes(argument));
  }

  async function replaceAgentToken(): Promise<void> {
    const token = sharedAgentToken();
    await currentHost().writeFileAtomic(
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
      // The database goes first: if it refuses, the peer URL must still match the member's listener.
      await engine?.prepare(stage, signal);
      if (stage === "connect") orThrow(await useTlsPeerUrl(self, voters, etcd.ports, signal));
      if (stage === "secured") await replaceAgentToken();
      await recordStage(dataDirectory, stage);
      setTlsStage(stage);
      log.info(`entered the TLS stage "${stage}"`);
    }
    const { pid } = etcd.member.status();
    if (pid === null || (await hasCurrentListeners(pid))) return;
    const running = await currentHost().memberProcess({ dataDirectory: etcd.directory, clock }).attach();
    // The member's supervisor starts it again, with the listeners of this stage.
    await running?.stop(MEMBER_STOP_GRACE_MS);
  }

  async function obstacle(request: SecuringRequest, signal: AbortSignal): Promise<string | null> {
    const { pid, because, observed } = etcd.member.status();
    if (pid === null) return `the etcd member is not running: ${because}`;
    if (!(await hasCurrentListeners(pid))) return "the etcd member has not restarted yet";
    if (observed.kind !== "known") return `the etcd member does not answer: ${observed.reason}`;
    if (!observed.value.quorum) return "the etcd member has no quorum";
    return (await engine?.obstacle(request, signal)) ?? null;
  }

  return {
    isSupported: engine?.isSupported ?? true,
    advance: (request) =>
      serially(async () => {
        const { stage } = request;
        if (stage !== undefined) await enter(stage, abortAfter(STEP_TIMEOUT_MS));
        return {
          stage: tlsStage(),
          obstacle: await obstacle(request, abortAfter(STEP_TIMEOUT_MS)),
          isPrimary: engine?.isPrimary() ?? false,
        };
      }),
  };
}
