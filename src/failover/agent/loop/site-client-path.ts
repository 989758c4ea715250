// Connects the probes of the client path to the ports that this site serves, or would serve after a promotion.
import { hasUserDatabases } from "../../../core/plan/plan.ts";
import { type ClientPath, openClientPath } from "../../client-path/client-path.ts";
import type { FrontendSupervisor } from "../frontend.ts";
import type { LeaseServices } from "../lease/lease.ts";
import type { MemberPoller } from "../member/poller.ts";
import { type FailoverAgentOptions, sitePortsOf } from "./options.ts";
import { servedPorts, standbyWritePort } from "./served-ports.ts";
import type { AgentContext } from "./site-resources.ts";

interface ProbedParts {
  readonly poller: Pick<MemberPoller, "observed">;
  readonly lease: Pick<LeaseServices, "lastConfirmation" | "lapseCount" | "acceptsReaders">;
  readonly frontend: FrontendSupervisor | null;
}

/** `parts` is first called when the client path runs, because those parts start later. */
export function openSiteClientPath(
  options: FailoverAgentOptions,
  context: AgentContext,
  parts: () => ProbedParts,
): Promise<ClientPath> {
  const { plan, spec, member, fence, decisions, problems, clock } = context;
  const sitePorts = sitePortsOf(options);
  const observeFrontend = () => {
    const { frontend } = parts();
    return frontend === null ? null : { pid: frontend.pid(), report: frontend.report() };
  };
  return openClientPath({
    ...context,
    plan: options.plan,
    dataDirectory: options.dataDirectory,
    engine: { port: sitePorts.ports.readWrite, passwordFile: spec.passwordFile },
    standby: {
      writePort: () =>
        standbyWritePort(context, decisions.state(), {
          enginePort: sitePorts.ports.readWrite,
          frontendPort: options.plan.balancer.port,
          frontend: hasUserDatabases(options.plan) ? null : observeFrontend(),
        }),
      hasRefused: fence.hasRefused,
      problems,
    },
    servedPorts: () =>
      servedPorts(options.plan, sitePorts, {
        state: decisions.state(),
        observed: parts().poller.observed(),
        pid: member.pid(),
        lastConfirmation: parts().lease.lastConfirmation(),
        fenceMs: plan.timings.fenceMs,
        leaseLapses: parts().lease.lapseCount(),
        acceptsReaders: parts().lease.acceptsReaders(),
        frontend: observeFrontend(),
        nowMs: clock.nowMs(),
      }),
  });
}
