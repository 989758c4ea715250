// Error catalogue entries for `kubectl outlast`.
import type { ErrorEntries } from "./entry.ts";

export const KUBERNETES_REQUEST_ERRORS = {
  KUBECTL_FAILED: {
    exitCodes: [3],
    meaning: "`kubectl outlast` ran kubectl, which could not reach the cluster or was refused by it.",
    remedy:
      "Check the context and the namespace. A team needs the role `edit` or `outlast-edit` there, and the cluster needs the CRDs of this release.",
  },
  REQUEST_FAILED: {
    exitCodes: [1],
    meaning:
      "The Kubernetes operator could not carry out a switchover, failover, backup, restore or restart that was requested.",
    remedy:
      "The message has the cause. Correct it and create another request; a finished request is never retried.",
  },
  REQUEST_OUTCOME_UNKNOWN: {
    exitCodes: [5],
    meaning:
      "A request was created, but its result is unknown: its pod was replaced, no operator is running, or the API server is unreachable.",
    remedy: "Check `kubectl describe` of the request and `kubectl outlast status` before you repeat it.",
  },
} as const satisfies ErrorEntries;
