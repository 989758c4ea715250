// Role-based access control for a workload. A user's roles are stored in their certificate, so the certificate
// authority has signed them (docs/adr/0009).
import type { ErrorCode } from "./errors/catalogue.ts";

export const USER_ROLES = ["look", "operate", "accept-loss", "configure", "apply"] as const;
export type UserRole = (typeof USER_ROLES)[number];

/** Describes each role for messages. */
export const ROLE_DESCRIPTIONS = {
  look: "view status and history",
  operate: "switch over, fail over, fence, drain, pause, restart, reload and reinitialise",
  "accept-loss": "accept data loss",
  configure: "change database settings, including those that run programs",
  apply: "change the plan's objectives, strategy, sites and routing",
} as const satisfies Record<UserRole, string>;

/** The authenticated identity of a connection's peer. */
export type PeerIdentity =
  | { readonly kind: "person"; readonly name: string; readonly roles: readonly UserRole[] }
  /** A site or a gateway. */
  | { readonly kind: "machine"; readonly name: string }
  /**
   * A client with the shared `people` certificate, or with none if the plan requires none. The agents' token authorises
   * it.
   */
  | { readonly kind: "unnamed" };

export interface AccessDenial {
  readonly code: ErrorCode;
  readonly error: string;
}

/** Returns the roles that permit a request. Any one of them suffices, and every role includes read access. */
export const requiredRoles = (request: {
  readonly kind: string;
  readonly allowDataLoss?: boolean | undefined;
}): readonly UserRole[] =>
  request.allowDataLoss === true
    ? ["accept-loss"]
    : request.kind === "failover"
      ? ["operate", "accept-loss"]
      : [request.kind === "config" ? "configure" : request.kind === "apply" ? "apply" : "operate"];

const DENIAL_CODES = {
  look: "NEEDS_LOOK",
  operate: "NEEDS_OPERATE",
  "accept-loss": "NEEDS_ACCEPT_LOSS",
  configure: "NEEDS_CONFIGURE",
  apply: "NEEDS_APPLY",
} as const satisfies Record<UserRole, string>;

/**
 * Returns null if the request is allowed. If the workload has named users (`hasNamedUsers`), machine certificates are
 * read-only.
 */
export function checkAccess(
  principal: PeerIdentity,
  roles: readonly UserRole[],
  hasNamedUsers: boolean,
): AccessDenial | null {
  const [requiredRole = "look"] = roles;
  const isReadOnly = requiredRole === "look";
  switch (principal.kind) {
    case "unnamed":
      return null;
    case "machine":
      return isReadOnly || !hasNamedUsers
        ? null
        : {
            code: "NEEDS_PERSON",
            error: `${principal.name} presented a machine certificate, but this workload has named users: use a user certificate with the role ${requiredRole}`,
          };
    case "person": {
      const isAllowed = isReadOnly
        ? principal.roles.length > 0
        : roles.some((role) => principal.roles.includes(role));
      if (isAllowed) return null;
      const rolesText =
        principal.roles.length === 0 ? "no roles" : `only these roles: ${principal.roles.join(", ")}`;
      return {
        code: DENIAL_CODES[requiredRole],
        error: `this request requires the role ${roles.join(" or ")}, but the certificate of ${principal.name} has ${rolesText}`,
      };
    }
    default:
      return principal satisfies never;
  }
}

/** Authorises requests that only sites and gateways may send. */
export const checkMachineAccess = (principal: PeerIdentity): AccessDenial | null =>
  principal.kind === "person"
    ? {
        code: "NEEDS_MACHINE",
        error: `only sites and gateways may send this request, but ${principal.name} presented a user certificate`,
      }
    : null;

/** Formats a requester as the certificate's name, followed by the supplied name if it differs. Idempotent. */
export const formatRequester = (principal: PeerIdentity, suppliedName: string): string =>
  principal.kind !== "person" ||
  suppliedName === principal.name ||
  suppliedName.startsWith(`${principal.name} (`)
    ? suppliedName
    : `${principal.name} (${suppliedName})`;
