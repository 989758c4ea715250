// Presents an engine on a replicated volume to the agent as an engine with log replication, so that lease, fencing,
// failover and drills work unchanged.
//
// A standby is a secondary replica of the volume. Promotion makes that replica the primary, mounts it and starts the
// engine, which performs crash recovery. The engine's own driver then makes it a primary without standbys
// (docs/adr/0018).
import { rename } from "node:fs/promises";
import { type Plan, VOLUME_PORT, type VolumeSpec } from "../../../core/plan/plan.ts";
import type {
  Engine,
  EngineChecks,
  EngineInstallation,
  MemberSpec,
  ReplicatedMember,
} from "../../../engines/contracts/engine.ts";
import { provideSystemTools } from "../../../platform/provisioning/system-tools.ts";
import { removeTree } from "../../../platform/runtime/files/files.ts";
import { outlastCommand } from "../../../platform/runtime/process.ts";
import { movePreservedUndoLogs } from "../synchronous/undo-log.ts";
import type { VolumeHostTask } from "./host-task.ts";
import { engineDirectoryOnVolume, memberOnVolume, volumeMemberLayout } from "./layout.ts";
import { volumeSecretObstacle } from "./secret.ts";
import { volumeIdentityOf, volumePeersOf, volumePeerOf, volumeSecretFile } from "./peers.ts";
import { remoteVolumeObserver } from "./observe.ts";
import { attachVolumeMember, type VolumeEngineOptions } from "./actions.ts";
import { planDelay } from "../../../core/failover/link-timings.ts";

/** The volume host kills its engine after 2 s, and then unmounts the volume. */
const HOST_STOP_MS = 5_000;

const AWAIT_FILE_SCRIPT = 'until [ -e "$1" ]; do sleep 0.02; done; shift; exec "$@"';

/** `engine` must be a driver that supports replication. */
export function volumeEngine(engine: Engine, options: VolumeEngineOptions): Engine {
  const { replication } = engine;
  const { mode, volume, usesPassword = false } = options;
  if (replication === undefined) throw new RangeError(`${engine.kind} has no primary`);
  const { checks } = replication;
  const hostTask = (installed: EngineInstallation, member: MemberSpec, plan: Plan): VolumeHostTask => {
    const { stopGraceMs: _volumes, ...task } = engine.launch(
      installed,
      memberOnVolume(member, usesPassword),
      plan,
    );
    const { preparedMarker } = volumeMemberLayout(member.memberDirectory);
    const prefix = usesPassword ? ["sh", "-c", AWAIT_FILE_SCRIPT, "sh", preparedMarker] : [];
    return hostTaskOf(member, plan, volume, { ...task, argv: [...prefix, ...task.argv] });
  };
  return {
    kind: engine.kind,
    client: engine.client,
    async provision(version, signal) {
      const tools = await provideSystemTools(mode.tools, options.cacheDirectory, signal, options.progress);
      return tools.kind === "done" ? await engine.provision(version, signal) : tools;
    },
    launch(installed, member, plan) {
      return {
        argv: outlastCommand("volume", "host", "--task", JSON.stringify(hostTask(installed, member, plan))),
        env: {},
        stopGraceMs: HOST_STOP_MS,
      };
    },
    hasData: (directory) => mode.hasData(volumeMemberLayout(directory)),
    async removeData(directory) {
      const layout = volumeMemberLayout(directory);
      await mode.detach(layout);
      await movePreservedUndoLogs(layout.replicaDirectory, layout.divergentDirectory);
      await removeTree(directory);
    },
    async setAside(directory, asideDirectory) {
      await mode.detach(volumeMemberLayout(directory));
      await rename(directory, asideDirectory);
    },
    externalLocations: async (directory) =>
      (await engine.externalLocations?.(engineDirectoryOnVolume(directory))) ?? [],
    attach: (member) => remoteVolumeObserver(member, options.clock),
    replication: {
      ports: replication.ports,
      replicationPortOverride: VOLUME_PORT,
      primaryConnectsToStandbys: true,
      stopGraceMs: HOST_STOP_MS,
      // The file's whole text is the volume's secret.
      formatPasswordFile: (usesPassword && replication.formatPasswordFile) || ((password) => password),
      // If the secret is the database's password too, it cannot change.
      ...(usesPassword ? {} : { rotatesPassword: true, securingObstacle: volumeSecretObstacle }),
      ...(checks === undefined
        ? {}
        : {
            checks: (spec) =>
              primaryChecks(checks({ ...spec, member: memberOnVolume(spec.member, usesPassword) })),
          }),
      maxHealthyLag: mode.healthyLagMax,
      attach(spec) {
        const member = memberOnVolume(spec.member, usesPassword);
        const bootstrapEngine: ReplicatedMember["perform"] = async (action, signal) => {
          // The whole volume is synced once, when the bootstrap is complete.
          await using bootstrapMember = replication.attach({
            ...spec,
            member: { ...member, unsafeNoFsync: true },
          });
          return await bootstrapMember.perform(action, signal);
        };
        const plannedTask = hostTask(spec.installed, { ...spec.member, clusterState: "existing" }, spec.plan);
        return attachVolumeMember(
          spec,
          replication.attach({ ...spec, member }),
          bootstrapEngine,
          plannedTask,
          options,
        );
      },
    },
  };
}

/** The engine runs only on the primary, and every site has the same disk. */
const primaryChecks = ({ standbys: _standbys, ...checks }: EngineChecks): EngineChecks => checks;

function hostTaskOf(
  member: MemberSpec,
  plan: Plan,
  volume: VolumeSpec,
  engine: VolumeHostTask["engine"],
): VolumeHostTask {
  const endpointAt = (host: string) => ({ host, port: VOLUME_PORT });
  const peers = volumePeersOf(member);
  const { everyMs } = volume;
  const { program } = plan.workload;
  return {
    folder: member.memberDirectory,
    ...volumeIdentityOf(plan, volume),
    listen: endpointAt(member.address),
    other: endpointAt(volumePeerOf(member).address),
    ...planDelay(plan),
    ...(everyMs === undefined
      ? {}
      : {
          copies: {
            everyMs,
            site: member.name,
            others: peers.map(({ name, address }) => ({ name, ...endpointAt(address) })),
          },
        }),
    secretFile: volumeSecretFile(member),
    engine,
    ...(program?.claims === undefined ? {} : { takesEpoch: true }),
    ...(program !== undefined &&
      program.claims === undefined && {
        engineAddress: { host: member.listenAddress ?? member.address, port: program.port },
      }),
  };
}
