// Calls the API server within one application's namespace. A refusal is thrown as a ConditionError.
import * as z from "zod";
import {
  type KubernetesClient,
  type KubernetesResponse,
  type ResourceKind,
  resourcePath,
} from "../api-client.ts";
import type { KubernetesObject } from "../kubernetes-object.ts";
import { ConditionError, INTERRUPTED, problemOf } from "./condition-error.ts";
import { CONTROLLER_NAME } from "./resources.ts";

export const NOT_ENABLED = "NamespaceNotEnabled";

const CLUSTER_KINDS: readonly ResourceKind[] = ["StorageClass", "VolumeSnapshotClass"];
/** A cluster need not have their CRDs. */
const OPTIONAL_KINDS: readonly ResourceKind[] = ["VolumeSnapshot", "VolumeSnapshotClass"];

const versionedSchema = z.object({ metadata: z.object({ resourceVersion: z.string().min(1) }) });

interface ExecTarget {
  readonly pod: string;
  readonly container: string;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
}

export interface NamespaceClient {
  list(kind: ResourceKind, labelSelector?: string): Promise<readonly KubernetesObject[]>;
  /** A watch from the returned version yields every later change. */
  listWithVersion(
    kind: ResourceKind,
  ): Promise<{ readonly items: readonly KubernetesObject[]; readonly resourceVersion: string }>;
  get(kind: ResourceKind, name: string): Promise<KubernetesObject>;
  /** Returns null if the object or its kind does not exist. */
  find(kind: ResourceKind, name: string): Promise<KubernetesObject | null>;
  /** Returns null if the command succeeded, and otherwise why not. */
  exec(target: ExecTarget, argv: readonly string[]): Promise<string | null>;
  create(object: KubernetesObject): Promise<KubernetesObject>;
  /** RFC 7386. */
  patch(kind: ResourceKind, name: string, patch: object): Promise<KubernetesObject>;
  /** Fails if the object has been replaced by another of the same name. */
  setStatus(object: KubernetesObject, status: object): Promise<KubernetesObject>;
  /** Also deletes a Job's pods. A missing object is no error. */
  delete(kind: ResourceKind, name: string): Promise<void>;
}

function refusal(
  { status, body }: Pick<KubernetesResponse, "status" | "body">,
  namespace: string,
): ConditionError {
  const message = z.object({ message: z.string() }).safeParse(body).data?.message ?? `HTTP ${status}`;
  const account = /"system:serviceaccount:([^"]+)"/.exec(message)?.[1] ?? `NAMESPACE:${CONTROLLER_NAME}`;
  if (status === 403 && /cannot \w+ resource/.test(message))
    return new ConditionError(
      NOT_ENABLED,
      `${message}. An administrator must run: kubectl create rolebinding ${CONTROLLER_NAME} --clusterrole=${CONTROLLER_NAME} --serviceaccount=${account} --namespace=${namespace}`,
    );
  if (status === 403 && message.includes("quota"))
    return new ConditionError(
      "QuotaExceeded",
      `${message}. Free resources, or ask an administrator to raise the quota`,
    );
  return [400, 403, 422].includes(status)
    ? new ConditionError("Refused", `${message}. Correct the setting that the API server names`)
    : new ConditionError(INTERRUPTED, `the API server failed a request: ${message}`);
}

export function namespaceClient(
  api: KubernetesClient,
  namespace: string,
  signal: AbortSignal,
): NamespaceClient {
  const path = (kind: ResourceKind, name?: string): string =>
    resourcePath(kind, CLUSTER_KINDS.includes(kind) ? null : namespace, name);
  const bodyOf = (response: KubernetesResponse): KubernetesObject => {
    if (response.status >= 300) throw refusal(response, namespace);
    return response.body as KubernetesObject;
  };
  const getList = (kind: ResourceKind, selector: string): Promise<KubernetesResponse> =>
    api.get(`${path(kind)}?labelSelector=${encodeURIComponent(selector)}`, signal);
  const itemsOf = (kind: ResourceKind, response: KubernetesResponse): KubernetesObject[] =>
    (bodyOf(response)["items"] as KubernetesObject[]).map((item) => ({ ...item, kind }));
  return {
    async list(kind, selector = "") {
      const response = await getList(kind, selector);
      return response.status === 404 && OPTIONAL_KINDS.includes(kind) ? [] : itemsOf(kind, response);
    },
    async listWithVersion(kind) {
      const response = await getList(kind, "");
      return { items: itemsOf(kind, response), ...versionedSchema.parse(response.body).metadata };
    },
    get: (kind, name) => api.get(path(kind, name), signal).then(bodyOf),
    find: (kind, name) =>
      api
        .get(path(kind, name), signal)
        .then((response) => (response.status === 404 ? null : bodyOf(response))),
    async exec(target, argv) {
      const result = await api
        .exec({ ...target, namespace }, argv, target.signal ?? signal)
        .catch((cause: unknown) => ({
          stderr: "",
          failure: `it gave no result in time: ${problemOf(cause).message}`,
        }));
      if ("status" in result) return refusal(result, namespace).message;
      return result.failure === null
        ? null
        : result.stderr.trim() || (/exit code \d+$/.exec(result.failure)?.[0] ?? result.failure);
    },
    create: (object) =>
      api.create({ ...object, metadata: { ...object.metadata, namespace } }, signal).then(bodyOf),
    patch: (kind, name, patch) => api.mergePatch(path(kind, name), patch, signal).then(bodyOf),
    setStatus({ apiVersion, kind, metadata: { name, uid = "" } }, status) {
      const options = { subresource: "status", force: true, manager: CONTROLLER_NAME } as const;
      return api
        .apply({ apiVersion, kind, metadata: { name, namespace, uid }, status }, signal, options)
        .then(bodyOf);
    },
    async delete(kind, name) {
      const response = await api.delete(path(kind, name), signal, { propagationPolicy: "Background" });
      if (response.status !== 404) bodyOf(response);
    },
  };
}
