// What a backup or a restore needs to know of its ApplicationBackup.
import type { Clock } from "../../../platform/runtime/clock.ts";
import type { KubernetesClient } from "../api-client.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import type { NamespaceClient } from "./namespace-client.ts";
import type { ApplicationSpec, ApplicationState } from "./resources.ts";

export const POLL_MS = 1_000;

export interface Application {
  readonly name: string;
  /** As it was when the operation began. */
  readonly resource: KubernetesObject;
  readonly spec: ApplicationSpec;
  readonly image: string;
  readonly api: KubernetesClient;
  readonly client: NamespaceClient;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  readonly state: () => ApplicationState;
  /** Resolves once the status is stored. An undefined value removes its field. */
  readonly update: (change: ApplicationState) => Promise<void>;
  /** Keeps the ApplicationBackup from being deleted until the operation has been cleaned up. */
  readonly addFinalizer: () => Promise<void>;
}
