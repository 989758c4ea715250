// Adapts `engine: program` to an application that Kubernetes runs on claims. The agent supervises the exporter in its
// place, so that a rollout or a crash of the application's pod is no reason for a failover.
import { join } from "node:path";
import { done, type OutlastError } from "../../../core/outcome.ts";
import { claimsNeedKubernetes } from "../../../core/plan/program.ts";
import type { Engine, MemberLocation } from "../../../engines/contracts/engine.ts";
import { servingObservation } from "../../../engines/program/engine.ts";
import { type StandaloneServer, standaloneReplication } from "../../../engines/shared/standalone-member.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { fileSize, makeDirectory } from "../../../platform/runtime/files/files.ts";
import { syncFileSystem } from "../../../platform/runtime/files/syncfs.ts";
import { outlastCommand } from "../../../platform/runtime/process.ts";
import { btrfsTopOf } from "../asynchronous/disk.ts";
import { volumeMemberLayout } from "../member/layout.ts";
import { podDrain } from "./drain.ts";
import { type ExporterTask, prepareClaimDirectories } from "./exporter.ts";
import { queryExport, SITE_POD_PATHS } from "./site-directory.ts";

/** Returns null in a pod that the operator has created for a plan with claims. */
export const claimsObstacle = async (): Promise<OutlastError | null> =>
  (await fileSize(SITE_POD_PATHS.proc)) === null ? claimsNeedKubernetes() : null;

export function claimsEngine(
  program: Engine,
  claims: readonly string[],
  isAsynchronous: boolean,
  clock: Clock,
): Engine {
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
      const { replicaDirectory } = volumeMemberLayout(join(dataDirectory, "../.."));
      const task: ExporterTask = {
        ...(isAsynchronous && { btrfsTop: btrfsTopOf(replicaDirectory) }),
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
        drain: podDrain(siteDirectory, (signal) => syncFileSystem(member.memberDirectory, signal), clock),
      }),
    },
  };
}
