// A minimal client for the Kubernetes API server. Every call is bounded in time and size, and none is retried
// automatically. docs/adr/0013 explains why no library is used.
import {
  type HttpRequestOptions,
  https,
  openHttpResponse,
  requestText,
} from "../../platform/protocols/http/request.ts";
import { withTimeout } from "../../platform/runtime/with-timeout.ts";
import type { KubernetesStatusResponse } from "./api-errors.ts";
import { type ExecOutput, execOverWebSocket } from "./exec-stream.ts";
import { type KubernetesObject, FIELD_MANAGER } from "./kubernetes-object.ts";

export interface KubernetesConnection {
  /** "https://10.96.0.1:443" */
  readonly server: string;
  /** The CA certificate of the API server, in PEM. */
  readonly authority: string;
  /** Read for each call, because the cluster rotates the token. */
  readonly token: () => Promise<string>;
}

/** The API path and plural name of each kind that the operator uses. */
const RESOURCES = {
  RecoveryPlan: "/apis/outlast.dev/v1alpha1 recoveryplans",
  SwitchoverRequest: "/apis/outlast.dev/v1alpha1 switchoverrequests",
  FailoverRequest: "/apis/outlast.dev/v1alpha1 failoverrequests",
  BackupRequest: "/apis/outlast.dev/v1alpha1 backuprequests",
  RestoreRequest: "/apis/outlast.dev/v1alpha1 restorerequests",
  RestartRequest: "/apis/outlast.dev/v1alpha1 restartrequests",
  ReviewRequest: "/apis/outlast.dev/v1alpha1 reviewrequests",
  SecureRequest: "/apis/outlast.dev/v1alpha1 securerequests",
  ApplicationBackup: "/apis/outlast.dev/v1alpha1 applicationbackups",
  ApplicationRestoreRequest: "/apis/outlast.dev/v1alpha1 applicationrestorerequests",
  Job: "/apis/batch/v1 jobs",
  StatefulSet: "/apis/apps/v1 statefulsets",
  Deployment: "/apis/apps/v1 deployments",
  DaemonSet: "/apis/apps/v1 daemonsets",
  PodDisruptionBudget: "/apis/policy/v1 poddisruptionbudgets",
  ClusterRole: "/apis/rbac.authorization.k8s.io/v1 clusterroles",
  ValidatingAdmissionPolicy: "/apis/admissionregistration.k8s.io/v1 validatingadmissionpolicies",
  ValidatingAdmissionPolicyBinding: "/apis/admissionregistration.k8s.io/v1 validatingadmissionpolicybindings",
  Namespace: "/api/v1 namespaces",
  ServiceAccount: "/api/v1 serviceaccounts",
  NetworkPolicy: "/apis/networking.k8s.io/v1 networkpolicies",
  Secret: "/api/v1 secrets",
  ConfigMap: "/api/v1 configmaps",
  PersistentVolume: "/api/v1 persistentvolumes",
  PersistentVolumeClaim: "/api/v1 persistentvolumeclaims",
  StorageClass: "/apis/storage.k8s.io/v1 storageclasses",
  VolumeSnapshotClass: "/apis/snapshot.storage.k8s.io/v1 volumesnapshotclasses",
  VolumeSnapshot: "/apis/snapshot.storage.k8s.io/v1 volumesnapshots",
  VolumeSnapshotContent: "/apis/snapshot.storage.k8s.io/v1 volumesnapshotcontents",
  Service: "/api/v1 services",
  Pod: "/api/v1 pods",
  Node: "/api/v1 nodes",
  Event: "/api/v1 events",
  EndpointSlice: "/apis/discovery.k8s.io/v1 endpointslices",
  Ingress: "/apis/networking.k8s.io/v1 ingresses",
  Gateway: "/apis/gateway.networking.k8s.io/v1 gateways",
  HTTPRoute: "/apis/gateway.networking.k8s.io/v1 httproutes",
  DNSEndpoint: "/apis/externaldns.k8s.io/v1alpha1 dnsendpoints",
  ClusterSet: "/apis/outlast.dev/v1alpha1 clustersets",
  ServiceExport: "/apis/multicluster.x-k8s.io/v1alpha1 serviceexports",
  ServiceImport: "/apis/multicluster.x-k8s.io/v1alpha1 serviceimports",
} as const;
export type ResourceKind = keyof typeof RESOURCES;

/** A null `namespace` means all namespaces. */
export function resourcePath(
  kind: ResourceKind,
  namespace: string | null,
  name = "",
  subresource = "",
): string {
  const [base, plural] = RESOURCES[kind].split(" ");
  const namespacePath = namespace === null ? "" : `/namespaces/${encodeURIComponent(namespace)}`;
  const segments = [name, subresource]
    .filter((segment) => segment !== "")
    .map((segment) => `/${encodeURIComponent(segment)}`);
  return `${base}${namespacePath}/${plural}${segments.join("")}`;
}

export interface KubernetesResponse extends KubernetesStatusResponse {
  /** The server's Retry-After, or null if it sent none. */
  readonly retryAfterMs: number | null;
}

export interface KubernetesClient {
  /** Rejects if no complete response arrives in time. */
  get(path: string, signal: AbortSignal): Promise<KubernetesResponse>;
  /** Server-side apply. `force` takes over fields that another manager has set. */
  apply(
    object: KubernetesObject,
    signal: AbortSignal,
    options?: { readonly subresource?: "status"; readonly force?: true; readonly manager?: string },
  ): Promise<KubernetesResponse>;
  /** RFC 7386. Unlike `apply`, it can remove what another manager has set. */
  mergePatch(path: string, patch: object, signal: AbortSignal): Promise<KubernetesResponse>;
  /** Fails with 409 if the object exists. The name may be empty if `metadata.generateName` is set. */
  create(object: KubernetesObject, signal: AbortSignal): Promise<KubernetesResponse>;
  /** With `uid`, fails with 409 if the object at `path` has been replaced by another of the same name. */
  delete(
    path: string,
    signal: AbortSignal,
    options?: {
      readonly uid?: string;
      readonly gracePeriodSeconds?: number;
      readonly propagationPolicy?: "Background";
    },
  ): Promise<KubernetesResponse>;
  /** Runs a short command in a container. Returns the response if the API server refuses. */
  exec(
    target: {
      readonly namespace: string;
      readonly pod: string;
      readonly container: string;
      readonly timeoutMs?: number;
    },
    argv: readonly string[],
    signal: AbortSignal,
  ): Promise<ExecOutput | KubernetesStatusResponse>;
  /**
   * Yields the lines of a watch until the server closes it. Rejects if the stream breaks, or is silent for longer than
   * the interval between bookmarks.
   */
  follow(path: string, signal: AbortSignal): AsyncGenerator<unknown, void, void>;
  close(): void;
}

/** By default, a PATCH is a server-side apply. */
const CONTENT_TYPES = {
  PATCH: "application/apply-patch+yaml",
  POST: "application/json",
  DELETE: "application/json",
} as const;

interface WriteRequest {
  readonly method: keyof typeof CONTENT_TYPES;
  readonly contentType?: string;
  readonly body: object;
}

const REQUEST_TIMEOUT_MS = 15_000;
const WATCH_IDLE_TIMEOUT_MS = 150_000;
const RESPONSE_MAX_BYTES = 64 * 1024 * 1024;
const LINE_MAX_BYTES = 8 * 1024 * 1024;

export function kubernetesClient({ server, authority, token }: KubernetesConnection): KubernetesClient {
  const agent = new https.Agent({ keepAlive: true, ca: authority, maxSockets: 16 });
  /** Watches have their own agent, because they are long-lived and would use up the sockets for calls. */
  const watchAgent = new https.Agent({ ca: authority });

  const headers = async (extraHeaders: HttpRequestOptions["headers"] = {}) => ({
    accept: "application/json",
    authorization: `Bearer ${(await token()).trim()}`,
    "user-agent": FIELD_MANAGER,
    ...extraHeaders,
  });

  const call = (path: string, signal: AbortSignal, write?: WriteRequest): Promise<KubernetesResponse> =>
    withTimeout(REQUEST_TIMEOUT_MS, signal, async (timeoutSignal) => {
      const request =
        write === undefined
          ? { headers: await headers() }
          : {
              method: write.method,
              headers: await headers({ "content-type": write.contentType ?? CONTENT_TYPES[write.method] }),
              body: JSON.stringify(write.body),
            };
      const response = await requestText(
        server + path,
        { ...request, agent, signal: timeoutSignal },
        RESPONSE_MAX_BYTES,
      );
      const seconds = Number(response.headers["retry-after"]);
      return {
        status: response.status,
        body: parseJson(response.text),
        retryAfterMs: Number.isFinite(seconds) ? seconds * 1_000 : null,
      };
    });

  return {
    get: (path, signal) => call(path, signal),
    apply(object, signal, { subresource, force, manager = FIELD_MANAGER } = {}) {
      const { name, namespace = null } = object.metadata;
      const path = resourcePath(object.kind as ResourceKind, namespace, name, subresource);
      const query = `fieldManager=${manager}&fieldValidation=Strict&force=${force === true}`;
      return call(`${path}?${query}`, signal, { method: "PATCH", body: object });
    },
    mergePatch: (path, body, signal) =>
      call(path, signal, { method: "PATCH", contentType: "application/merge-patch+json", body }),
    create(object, signal) {
      const path = resourcePath(object.kind as ResourceKind, object.metadata.namespace ?? null);
      const query = `fieldManager=${FIELD_MANAGER}&fieldValidation=Strict`;
      return call(`${path}?${query}`, signal, { method: "POST", body: object });
    },
    delete: (path, signal, { uid, ...options } = {}) =>
      call(path, signal, {
        method: "DELETE",
        body: uid === undefined ? options : { ...options, preconditions: { uid } },
      }),
    exec: ({ namespace, pod, container, timeoutMs = REQUEST_TIMEOUT_MS }, argv, signal) =>
      withTimeout(timeoutMs, signal, async (timeoutSignal) => {
        const query = new URLSearchParams({ container, stdout: "true", stderr: "true" });
        for (const argument of argv) query.append("command", argument);
        const url = `${server}${resourcePath("Pod", namespace, pod, "exec")}?${query.toString()}`;
        const result = await execOverWebSocket(url, {
          headers: await headers(),
          ca: authority,
          signal: timeoutSignal,
        });
        return "text" in result ? { status: result.status, body: parseJson(result.text) } : result;
      }),
    async *follow(path, signal) {
      // The timeout covers only the start of the watch, but the signal can cancel it at any time.
      const response = await withTimeout(REQUEST_TIMEOUT_MS, signal, async (timeoutSignal) =>
        openHttpResponse(server + path, {
          agent: watchAgent,
          headers: await headers(),
          signal: AbortSignal.any([signal, timeoutSignal]),
        }),
      );
      response.setTimeout(WATCH_IDLE_TIMEOUT_MS, () =>
        response.destroy(new Error("the watch timed out without any data")),
      );
      let rest = "";
      for await (const chunk of response.setEncoding("utf8") as AsyncIterable<string>) {
        const lines = `${rest}${chunk}`.split("\n");
        rest = lines.pop() ?? "";
        if (rest.length > LINE_MAX_BYTES)
          throw new RangeError(`${path}: a line of the watch stream is too long`);
        for (const line of lines) if (line !== "") yield parseJson(line);
      }
      if (rest !== "") yield parseJson(rest);
    },
    close: () => {
      agent.destroy();
      watchAgent.destroy();
    },
  };
}

/** A body that is not JSON becomes a message. Proxies and servers that are shutting down send such bodies. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    return { message: text.slice(0, 500) };
  }
}
