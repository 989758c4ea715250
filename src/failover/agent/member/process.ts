// Starts a member's process with its output in a log file, and finds it again after an agent restart.
import { join } from "node:path";
import type { Plan } from "../../../core/plan/plan.ts";
import type {
  Engine,
  EngineInstallation,
  LaunchSpec,
  MemberSpec,
} from "../../../engines/contracts/engine.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { openProcessLog } from "../../../platform/runtime/files/files.ts";
import { exitReasonFromLog } from "../../../platform/runtime/exit-reason.ts";
import type { Log } from "../../../platform/runtime/log.ts";
import { adoptSupervisedProcess, startSupervisedProcess, type SupervisedProcess } from "./supervise.ts";

/** The options common to all member supervisors. */
export interface MemberProcessOptions {
  readonly plan: Plan;
  readonly engine: Engine;
  readonly installed: EngineInstallation;
  readonly spec: MemberSpec;
  /** The agent's own directory, which contains the member's data. */
  readonly dataDirectory: string;
  /** The process that the previous agent of this process has detached from. */
  readonly inherited?: SupervisedProcess | null | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

export interface MemberProcess {
  /** Adopts the process that a previous agent started, or returns null if it is not running. */
  attach(): Promise<SupervisedProcess | null>;
  start(launch: LaunchSpec): Promise<SupervisedProcess>;
  /** Returns the last output of the most recently started process. */
  lastOutput(): Promise<string | null>;
}

const LOG_MAX_BYTES = 16 * 1024 * 1024;

/** The agent must exit within a second. The engine is crash-safe, so it can be killed after this time. */
export const MEMBER_STOP_GRACE_MS = 700;

export function memberProcess({
  dataDirectory,
  clock,
}: Pick<MemberProcessOptions, "dataDirectory" | "clock">): MemberProcess {
  const identityFile = join(dataDirectory, "member.process");
  const logFile = join(dataDirectory, "member.log");
  let logStartOffset = 0;
  return {
    attach: () => adoptSupervisedProcess(identityFile, clock),
    async start({ argv, env, inheritsEnvironment }) {
      const logHandle = await openProcessLog(logFile, LOG_MAX_BYTES);
      try {
        logStartOffset = (await logHandle.stat()).size;
        return await startSupervisedProcess({
          argv,
          env,
          inheritsEnvironment,
          identityFile,
          stdio: ["ignore", logHandle.fd, logHandle.fd],
        });
      } finally {
        await logHandle.close();
      }
    },
    lastOutput: () => exitReasonFromLog(logFile, logStartOffset),
  };
}
