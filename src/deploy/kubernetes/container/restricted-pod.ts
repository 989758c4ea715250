// The settings of a pod in a team's namespace: it passes the restricted Pod Security level, and has no API token.
import { IMAGE_USER } from "../../../verify/sites/kubernetes/images/outlast-image.ts";

export const RESTRICTED_POD = {
  automountServiceAccountToken: false,
  enableServiceLinks: false,
  securityContext: {
    runAsNonRoot: true,
    runAsUser: IMAGE_USER.id,
    runAsGroup: IMAGE_USER.id,
    fsGroup: IMAGE_USER.id,
    seccompProfile: { type: "RuntimeDefault" },
  },
} as const;
