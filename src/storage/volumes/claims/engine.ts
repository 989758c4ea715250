// Adapts `engine: program` to an application that Kubernetes runs on claims. The agent supervises the exporter in its
// place, so that a rollout or a crash of the application's pod is no reason for a failover.
import { definiteError, done, type OutlastError } from "../../../core/outcome.ts";
import type { Engine, EngineDrain, MemberLocation } from "../../../engines/contracts/engine.ts";
import { servingObservation } from "../../../engines/program/engine.ts";
import { type StandaloneServer, standaloneReplication } from "../../../engines/shared/standalone-member.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import {
  fileSize,
  makeDirectory,
  removeTree,
  writeFileAtomic,
} from "../../../platform/runtime/files/files.ts";
import { syncFileSystem } from "../../../platform/runtime/files/syncfs.ts";
import { waitUntil } from "../../../platform/runtime/poll.ts";
import { outlastCommand } from "../../../platform/runtime/process.ts";
import { type ExporterTask, prepareClaimDirectories } from "./exporter.ts";
import { queryExport, readDriverRecord, SITE_POD_PATHS, siteFiles } from "./site-directory.ts";

/** A pod that takes longer to stop is cut off by its fence. */
const PODS_STOP_WITHIN_MS = 15_000;
/** Less than the agent allows for one attempt. */
const ATTEMPT_MS = 1_000;
const POLL_MS = 50;

const proof = (what: string) => done({ what, timeline: 0, position: 0 });

/** Returns null in a pod that the operator has created for a plan with claims. */
export const claimsObstacle = async (): Promise<OutlastError | null> =>
  (await fileSize(SITE_POD_PATHS.proc)) === null
    ? definiteError(
        "CLAIMS_NEED_KUBERNETES",
        3,
        "a plan with claims runs only under the Kubernetes operator, and cannot be drilled in a lab",
        "spec.workload.program.claims",
        "apply the plan with kubectl, or replace the claims with a command",
      )
    : null;

/** Has the driver stop the pods, and then flushes the volume. */
function podDrain(siteDirectory: string, dataDirectory: string, clock: Clock): EngineDrain {
  const { draining } = siteFiles(siteDirectory);
  let current: { readonly id: string; readonly deadlineMs: number } | null = null;
  const havePodsStopped = async () =>
    ((await readDriverRecord(siteDirectory))?.publications ?? []).every(
      ({ sandboxPid }) => sandboxPid === null,
    );

  async function drain(signal: AbortSignal): Promise<string> {
    const id = (await queryExport(siteDirectory, signal))?.id;
    if (id === undefined) return "no pod has the volume";
    if (current?.id !== id) current = { id, deadlineMs: clock.nowMs() + PODS_STOP_WITHIN_MS };
    const { deadlineMs } = current;
    await writeFileAtomic(draining, id);
    const haveStopped = await waitUntil(havePodsStopped, {
      clock,
      intervalMs: POLL_MS,
      timeoutMs: ATTEMPT_MS,
      signal,
    });
    if (!haveStopped && clock.nowMs() < deadlineMs) throw new Error("the pods are still stopping");
    await syncFileSystem(dataDirectory, signal);
    return haveStopped
      ? "the pods have stopped, and the volume is flushed"
      : `a pod has not stopped within ${PODS_STOP_WITHIN_MS / 1_000} s, so it keeps only what it has synced`;
  }

  return {
    begin: (_withinMs, signal) =>
      drain(signal).then(proof, (cause: unknown) => ({
        kind: "unknown",
        failure: {
          code: "CLAIMS_NOT_READY",
          definite: false,
          what: errorMessage(cause),
          where: dataDirectory,
          next: "no action is needed: the agent retries",
        },
      })),
    async end() {
      current = null;
      await removeTree(draining);
      return proof("pods may use the volume");
    },
  };
}

export function claimsEngine(program: Engine, claims: readonly string[], clock: Clock): Engine {
  const { replication } = program;
  if (replication === undefined) throw new RangeError(`${program.kind} has no primary`);
  const siteDirectory = SITE_POD_PATHS.site;
  const observerOf =
    ({ name }: MemberLocation): StandaloneServer["observe"] =>
    async (signal) => {
      const sinceMs = clock.nowMs();
      const exported =
        (await queryExport(siteDirectory, signal).catch(errorMessage)) ?? "the volume is not exported";
      return typeof exported === "string"
        ? { kind: "unknown", reason: exported, sinceMs }
        : { kind: "known", value: servingObservation(name), atMs: clock.nowMs() };
    };
  return {
    ...program,
    provision: async () =>
      done({ engine: "program", version: "claims", programs: {}, source: "the application's pods" }),
    launch(_installed, { memberDirectory: dataDirectory, address, listenAddress = address }) {
      const task: ExporterTask = {
        siteDirectory,
        dataDirectory,
        claims,
        listenAddress,
        port: replication.ports.readWrite,
      };
      return {
        argv: outlastCommand("volume", "export", "--task", JSON.stringify(task)),
        env: {},
        stopGraceMs: 2_000,
      };
    },
    replication: {
      ...replication,
      attach: ({ member }) => ({
        ...standaloneReplication(member, {
          observe: observerOf(member),
          async initialise() {
            await prepareClaimDirectories(await makeDirectory(member.memberDirectory), claims);
            return done(undefined);
          },
        }),
        drain: podDrain(siteDirectory, member.memberDirectory, clock),
      }),
    },
  };
}
