// Keeps the state of one ApplicationBackup, and writes it to the status together with the current conditions.
import { isDeepStrictEqual } from "node:util";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { serialQueue } from "../../../platform/runtime/serial-queue.ts";
import { outlastVersion } from "../../../platform/runtime/version.ts";
import { type ConditionState, falseCondition, type KubernetesObject } from "../kubernetes-object.ts";
import { commonStatus, storedConditions } from "../plan-status.ts";
import { problemOf } from "./condition-error.ts";
import { applicationConditions } from "./conditions.ts";
import { checkDependencies } from "./dependencies.ts";
import type { NamespaceClient } from "./namespace-client.ts";
import {
  type ApplicationState,
  applicationSpecSchema,
  applicationStateSchema,
  parseApplicationSpec,
  type StatusProblem,
} from "./resources.ts";
import { setFinalizer } from "./workloads.ts";

export interface StatusStore {
  readonly state: () => ApplicationState;
  readonly update: (change: ApplicationState) => Promise<void>;
  /** Sets what keeps the controller from working, for the next update. */
  setProblem(problem: StatusProblem | null): void;
  setFinalizer(isSet: boolean): Promise<void>;
}

export interface StatusStoreOptions {
  readonly resource: () => KubernetesObject;
  /** All ApplicationBackups of the namespace. */
  readonly neighbours: () => readonly KubernetesObject[];
  readonly client: NamespaceClient;
  readonly clock: Clock;
}

export function openStatusStore({ resource, neighbours, client, clock }: StatusStoreOptions): StatusStore {
  let stored = resource();
  let state = applicationStateSchema.parse(stored["status"] ?? {});
  let problem: StatusProblem | null = null;
  let written: object | null = null;
  const enqueue = serialQueue();
  const notReady = ({ reason, message }: StatusProblem): Record<string, ConditionState> => ({
    Ready: falseCondition(reason, message),
  });

  async function conditionsOf(current: KubernetesObject): Promise<Record<string, ConditionState>> {
    try {
      const spec = parseApplicationSpec(current);
      const allSpecs = neighbours().flatMap(
        (each) => applicationSpecSchema.safeParse(each["spec"]).data ?? [],
      );
      const claims = await client.list("PersistentVolumeClaim");
      const obstacle =
        problem ??
        (await checkDependencies(client, current.metadata.name, neighbours()).then(() => null, problemOf));
      return {
        ...applicationConditions({ spec, allSpecs, claims, state, now: clock.wall() }),
        ...(obstacle && notReady(obstacle)),
      };
    } catch (cause) {
      return notReady(problemOf(cause));
    }
  }

  async function write(change: ApplicationState): Promise<void> {
    state = { ...state, ...change };
    const current = resource();
    const { observedGeneration, conditions } = commonStatus(await conditionsOf(current), {
      previousConditions: storedConditions(stored),
      generation: current.metadata.generation ?? 0,
      now: clock.wall(),
      site: null,
      version: outlastVersion(),
    });
    const status = {
      ...state,
      neighbours: neighbours()
        .map(({ metadata }) => metadata.name)
        .sort(),
      observedGeneration,
      conditions,
    };
    if (isDeepStrictEqual(status, written)) return;
    written = null; // A write that fails may still have taken effect.
    stored = await client.setStatus(current, status);
    written = status;
  }

  return {
    state: () => state,
    update: (change) => enqueue(() => write(change)),
    setProblem(next) {
      problem = next;
    },
    // A concurrent write of the status would make this one conflict.
    setFinalizer: (isSet) => enqueue(() => setFinalizer(client, stored.metadata.name, isSet)),
  };
}
