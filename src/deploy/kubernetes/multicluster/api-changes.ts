// Describes writes to the API server, and leaves out those that would change nothing. Pure.
import { isDeepStrictEqual } from "node:util";
import type { ConditionState, KubernetesObject } from "../kubernetes-object.ts";
import { shortHash } from "./services/import-objects.ts";
import type { StoredCondition } from "./services/summaries.ts";

export interface ApiChange {
  readonly kind: "apply" | "status" | "delete";
  readonly object: KubernetesObject;
}

/** A digest of what was last applied. Comparing the fields alone would not show that one must be removed. */
const APPLIED_DIGEST = "outlast.dev/applied";
/** The maximum length of a condition's message in Kubernetes. */
const MESSAGE_MAX = 32_768;

/** Whether `actual` has everything in `desired`. It may have more fields, such as the server's defaults. */
function includes(actual: unknown, desired: unknown): boolean {
  if (Array.isArray(desired))
    return (
      Array.isArray(actual) &&
      actual.length === desired.length &&
      desired.every((each, index) => includes(actual[index], each))
    );
  if (typeof desired !== "object" || desired === null) return actual === desired;
  if (typeof actual !== "object" || actual === null) return false;
  return Object.entries(desired).every(([key, each]) =>
    includes((actual as Record<string, unknown>)[key], each),
  );
}

export function applyIfChanged(desired: KubernetesObject, actual: KubernetesObject | undefined): ApiChange[] {
  const annotations = { ...desired.metadata.annotations, [APPLIED_DIGEST]: shortHash(desired) };
  const object = { ...desired, metadata: { ...desired.metadata, annotations } };
  // The items of a list have no apiVersion.
  return includes({ ...actual, apiVersion: object.apiVersion }, object) ? [] : [{ kind: "apply", object }];
}

export interface StatusUpdate {
  readonly apiVersion: string;
  readonly fields?: object;
  readonly conditions: Readonly<Record<string, ConditionState>>;
  /** RFC 3339. */
  readonly now: string;
}

/** A condition keeps its transition time for as long as its status stays the same. */
export function statusIfChanged(
  {
    kind,
    metadata,
    status: actual,
  }: KubernetesObject & { readonly status?: { readonly conditions?: readonly StoredCondition[] } },
  { apiVersion, fields = {}, conditions, now }: StatusUpdate,
): ApiChange[] {
  const previous = actual?.conditions ?? [];
  const updated = Object.entries(conditions).map(([type, { status, reason, message }]) => ({
    type,
    status,
    reason,
    message: message.slice(0, MESSAGE_MAX),
    observedGeneration: metadata.generation ?? 0,
    lastTransitionTime:
      previous.find((each) => each.type === type && each.status === status)?.lastTransitionTime ??
      `${now.slice(0, 19)}Z`,
  }));
  // Conditions of other controllers stay, and the server decides the order.
  const isCurrent =
    updated.every((condition) => previous.some((each) => isDeepStrictEqual(each, condition))) &&
    Object.entries(fields).every(([key, value]) =>
      isDeepStrictEqual((actual as Record<string, unknown> | undefined)?.[key], value),
    );
  if (isCurrent) return [];
  const { name, namespace } = metadata;
  const object = {
    apiVersion,
    kind,
    metadata: { name, ...(namespace === undefined ? {} : { namespace }) },
    status: { ...fields, conditions: updated },
  };
  return [{ kind: "status", object }];
}

const NAMES_MAX = 5;

/** "a, b, c, d, e and 7 more" */
export const someOf = (names: readonly string[]): string =>
  names.slice(0, NAMES_MAX).join(", ") +
  (names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "");
