// Builds the PersistentVolumeClaim of a site. Pure.
import * as z from "zod";
import { type KubernetesObject, type ObjectMetadata, OPERATOR_ANNOTATIONS } from "../kubernetes-object.ts";

export interface SiteStorage {
  readonly size: string;
  /** Null selects the cluster's default. */
  readonly className: string | null;
}

/**
 * Argo CD can track objects by the label `app.kubernetes.io/instance`, and then deletes those that have no owner and are
 * not in Git.
 */
const KEPT_BY_ARGO_CD = {
  "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
  "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
};

const claimSchema = z.object({
  spec: z.object({
    storageClassName: z.string().optional(),
    resources: z.object({ requests: z.object({ storage: z.string() }) }),
  }),
});

/** Returns NaN for a quantity that is not a usual size. */
export function quantityBytes(quantity: string): number {
  const [, number, prefix = "", binary] = /^([\d.]+(?:e\d+)?)(?:([kKMGTPE])(i)?)?$/.exec(quantity) ?? [];
  const power = prefix === "" ? 0 : "KMGTPE".indexOf(prefix.toUpperCase()) + 1;
  return Number(number) * (binary === undefined ? 1_000 : 1_024) ** power;
}

export interface ClaimOptions {
  readonly metadata: ObjectMetadata;
  /** The RecoveryPlan, whose annotations override `storage`. */
  readonly resource: KubernetesObject;
  /** The operator's defaults. */
  readonly storage: SiteStorage;
  readonly existing: KubernetesObject | undefined;
}

/**
 * A claim can neither shrink nor change its class, and a refused claim holds up every other change to the site. An
 * existing claim therefore keeps a larger size, and its class unless the plan itself asks for another.
 */
export function buildClaim({ metadata, resource, storage, existing }: ClaimOptions): KubernetesObject {
  const { annotations = {} } = resource.metadata;
  const stored = claimSchema.safeParse(existing).data?.spec;
  const requestedSize = annotations[OPERATOR_ANNOTATIONS.storage] ?? storage.size;
  const currentSize = stored?.resources.requests.storage ?? requestedSize;
  const className =
    annotations[OPERATOR_ANNOTATIONS.storageClass] ??
    (stored === undefined ? storage.className : (stored.storageClassName ?? null));
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { ...metadata, annotations: KEPT_BY_ARGO_CD },
    spec: {
      accessModes: ["ReadWriteOnce"],
      resources: {
        requests: {
          storage: quantityBytes(currentSize) >= quantityBytes(requestedSize) ? currentSize : requestedSize,
        },
      },
      ...(className === null ? {} : { storageClassName: className }),
    },
  };
}
