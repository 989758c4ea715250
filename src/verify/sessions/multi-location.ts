// Implements measurements from several locations: --listen on the first machine, and --join on the others.
import { hostname } from "node:os";
import { stringify } from "yaml";
import { OutlastError, orThrow } from "../../core/outcome.ts";
import { shellQuote } from "../../core/text/shell-quote.ts";
import { printProgress } from "../../platform/runtime/print.ts";
import { createEvidence } from "../evidence/write-evidence.ts";
import { prepareEvidenceRoot } from "../evidence/prepare-root.ts";
import { systemClock as clock } from "../../platform/runtime/clock.ts";
import { removeTree } from "../../platform/runtime/files/files.ts";
import { newId, newToken } from "../../platform/runtime/random.ts";
import { coordinatorClient } from "../sites/external/locations/coordinator-client.ts";
import { checkJoinedTarget, runParticipant } from "../sites/external/locations/participant.ts";
import { type MeasurementCoordinator, startCoordinator } from "../sites/external/locations/coordinator.ts";
import type { CoordinatorAddress } from "../sites/external/locations/coordinator-server.ts";
import type { MeasureSettings } from "../sites/external/measurement.ts";
import { liveOutput, type VerboseOption } from "./live-output.ts";
import { openTargets } from "./open-targets.ts";
import { startInterruptions } from "./markers.ts";
import { outlastVersion } from "../../platform/runtime/version.ts";

const LEAVE_WITHIN_MS = 10_000;
const LOOPBACK = /^(127\.|localhost$|\[::1\]$)/;
const EVERY_ADDRESS = new Set(["0.0.0.0", "[::]"]);

const quoted = (word: string): string => (/^[\w@%+=:,./-]+$/.test(word) ? word : shellQuote(word));

/** Returns the commands to copy to the other machines. */
function joinInstructions(
  target: string,
  { host, port }: CoordinatorAddress,
  token: string,
): readonly string[] {
  const advertisedHost = EVERY_ADDRESS.has(host) ? hostname() : host;
  return [
    "to add clients on other machines, run there:",
    ...(LOOPBACK.test(host)
      ? [`  ssh -N -L ${port}:${host}:${port} ${hostname()} &   # the measurement listens on loopback only`]
      : []),
    `  outlast measure ${quoted(target)} --join ${advertisedHost}:${port}`,
    `and enter this token: ${token}`,
  ];
}

export function listenForMachines(
  address: CoordinatorAddress,
  waitS: number,
  settings: MeasureSettings,
): Promise<MeasurementCoordinator> {
  const token = newToken();
  return startCoordinator({
    address,
    token,
    version: outlastVersion(),
    settings,
    waitMs: waitS * 1_000,
    clock,
    onProgress: liveOutput(),
    onJoinable: (bound) => {
      for (const line of joinInstructions(settings.target, bound, token)) printProgress(line);
    },
  });
}

export interface JoinMeasurementOptions extends VerboseOption {
  readonly join: CoordinatorAddress;
  readonly token: string;
  readonly location: string;
  /** Seconds. */
  readonly alone: number;
  readonly evidenceRoot: string;
  /** The application file, which must match the first machine's. */
  readonly application: string | null;
}

export async function joinMeasurement(url: string, options: JoinMeasurementOptions): Promise<void> {
  const { signal, listen } = startInterruptions(clock);
  const { location, evidenceRoot, application } = options;
  const targetOptions = { target: url, replicas: [], application };
  await prepareEvidenceRoot(evidenceRoot);
  const coordinator = coordinatorClient(options.join, options.token);
  // Validate the target before the first machine counts on these clients. The run's name is not known yet, and is not
  // needed for this.
  {
    await using validationStack = new AsyncDisposableStack();
    await openTargets({ ...targetOptions, run: "join" }, validationStack);
  }
  const joinRequest = { location, version: outlastVersion(), attempt: newId() };
  const joinResponse = orThrow(await coordinator.join(joinRequest, signal));
  await using leaveOnFailure = new AsyncDisposableStack();
  leaveOnFailure.defer(
    async () => void (await coordinator.leave(joinRequest, AbortSignal.timeout(LEAVE_WITHIN_MS))),
  );
  await using resources = new AsyncDisposableStack();
  const { target } = await openTargets({ ...targetOptions, run: joinResponse.run }, resources);
  await checkJoinedTarget(target, joinResponse.run, signal);
  const evidence = await createEvidence(evidenceRoot, {
    id: `${joinResponse.id.slice(0, 80)}-${location}`,
    planName: target.displayUrl,
    planText: stringify({
      joined: { ...joinResponse, place: location, first: coordinator.address, target: target.displayUrl },
    }),
    start: clock.wall(),
    spec: {
      scenario: "measure",
      site: null,
      load: {
        ratePerSecond: joinResponse.ratePerSecond,
        deadlineMs: joinResponse.deadlineMs,
        profiles: joinResponse.clients,
      },
      seed: joinResponse.seed,
    },
    series: null,
  });
  const { directory, historyPath } = evidence;
  leaveOnFailure.move(); // From now on, the first machine expects this history.
  printProgress(
    `joined ${coordinator.address} as ${location}: clients run until the measurement ends. Keys: f fault, h healed, q end here`,
  );
  const uploadFailure = await runParticipant({
    coordinator,
    joinResponse,
    location,
    target,
    historyPath,
    markerDirectory: directory,
    unreachableTimeoutMs: options.alone * 1_000,
    listen,
    clock,
    signal,
    onProgress: liveOutput(options),
  }).catch(async (error: unknown) => {
    await evidence.abort([String(error)]);
    throw error;
  });
  if (uploadFailure === null) {
    await removeTree(directory);
    return printProgress(
      `uploaded the history of ${location} to ${coordinator.address}, and removed the local copy`,
    );
  }
  await evidence.abort([
    `the history could not be uploaded to ${coordinator.address}: ${uploadFailure.what}`,
  ]);
  throw new OutlastError({
    code: "HISTORY_NOT_HANDED_OVER",
    definite: false,
    what: `could not upload the history to the first machine: ${uploadFailure.what}`,
    where: historyPath,
    next: `copy this file to the first machine, and run there: outlast measure finish ${joinResponse.id} --history FILE`,
  });
}
