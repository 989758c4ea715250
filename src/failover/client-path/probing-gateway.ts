// Runs a gateway that also probes every data site's client ports. The results go to the agents, never into the route.
import { GATEWAY_PROBLEM_CODES, printableProblemText, type ProbeReport } from "../../core/api/client-path.ts";
import { gatewayMemberName } from "../../core/plan/east-west.ts";
import { dataSites, hasWorkload } from "../../core/plan/plan.ts";
import { addressedSites } from "../../core/plan/site-address.ts";
import { type Gateway, type GatewayOptions, startGateway } from "../../network/balancer/gateway.ts";
import { systemClock } from "../../platform/runtime/clock.ts";
import { type ObserverOptions, observeSite } from "./observer.ts";
import { currentHost } from "../host.ts";

export function gatewayFindings(
  problem: ReturnType<Gateway["problem"]>,
): Pick<ProbeReport, "problem" | "checkError"> {
  if (problem == null) return {};
  const code = GATEWAY_PROBLEM_CODES.find((each) => each === problem.code);
  const cause = printableProblemText(problem.what);
  return problem.definite === false || code === undefined
    ? { checkError: cause }
    : { problem: { code, cause, remedy: printableProblemText(problem.next) } };
}

/** `name` begins with "gateway/". A plan without a workload has no agents, so its gateways send no such probes. */
export async function startProbingGateway(
  options: GatewayOptions,
  name: string = gatewayMemberName(options.region),
): Promise<AsyncDisposable> {
  const { plan, clock = systemClock } = options;
  await using stack = new AsyncDisposableStack();
  const agentErrors = new Map<string, string>();
  const gateway = stack.use(await startGateway({ ...options, agentErrors }));
  if (!hasWorkload(plan)) return stack.move();
  const stop = new AbortController();
  const observerOptions: ObserverOptions = {
    observer: { kind: "gateway", name },
    probe: await currentHost().loadServiceProbe(plan, null),
    recordResult: () => false, // A gateway is always expected to get through.
    findings: () => gatewayFindings(gateway.problem()),
    onAgentError(site, error) {
      if (error === null) agentErrors.delete(site);
      else agentErrors.set(site, error);
    },
    clock,
    signal: stop.signal,
  };
  const loops = addressedSites(dataSites(plan)).map((site) => observeSite(site, observerOptions));
  stack.defer(async () => {
    stop.abort();
    await Promise.all(loops);
  });
  return stack.move();
}
