// Whether a site's database runs as a standby, for load balancers and hooks. Pure.
import type { AgentStatus } from "../api/agent.ts";

/** `recovery.role` will not do: it is the role for a failover, and is "down" whenever the standby is busy replaying WAL. */
export const isStandby = ({ member: { observed } }: AgentStatus): boolean =>
  observed.kind === "known" && observed.value.role === "follower";
