// The rule for programs older than 0.1.0, the oldest release from which a rolling upgrade works. Such a program is
// recognised by a reply that lacks what 0.1.0 always sends, because every earlier build also calls itself 0.1.0.
// Status reports it and commands refuse it. Leases, replication and routing ignore the rule, so that it stops no workload.
import type { AgentStatus } from "./agent.ts";

export const TOO_OLD = "runs a version of Outlast older than 0.1.0";
export const TOO_OLD_REMEDY =
  "upgrade Outlast there, as the upgrade guide describes for development versions";

/** The status schema accepts an older agent, because one whose status cannot be read would count as lost. */
export const isAgentTooOld = ({ clientPath, recovery }: AgentStatus): boolean =>
  clientPath === undefined && recovery?.role !== "witness";
