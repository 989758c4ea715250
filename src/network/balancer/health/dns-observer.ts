// Lets a DNS server probe the sites itself, in a plan that consists of a balancer alone. Its reports go to its own
// store and to every other DNS server, and observers.ts combines them.
import type { MetricSample } from "../../../core/api/metrics-text.ts";
import { siteOf } from "../../../core/plan/plan.ts";
import type { ReachabilityRow, SiteHealth } from "../../../core/routing/health.ts";
import { isSiteUp } from "./observers.ts";
import { dnsServerAddresses, startHealthReportPublisher } from "./report-publisher.ts";
import { type SiteMonitorOptions, startSiteMonitor } from "./site-monitor.ts";

export interface DnsObserverOptions
  extends Pick<SiteMonitorOptions, "plan" | "check" | "savedRoute" | "drained" | "log" | "clock"> {
  readonly site: string;
  /** The control port of the other DNS servers. */
  readonly peerPort: number;
  readonly onHealthReport: (row: ReachabilityRow) => void;
}

export interface DnsObserver extends AsyncDisposable {
  current(): readonly SiteHealth[];
}

export function startDnsObserver(options: DnsObserverOptions): DnsObserver {
  const { plan, site, peerPort, onHealthReport, clock } = options;
  const sender = { region: siteOf(plan, site).region, observer: site, startedAt: clock.wall() };
  const peers = dnsServerAddresses(plan).filter((server) => server.site !== site);
  const stack = new AsyncDisposableStack();
  const publisher = stack.use(
    startHealthReportPublisher(plan, peers, plan.balancer.timing.timeoutMs, peerPort),
  );
  let sequence = 0;
  const onReport = (sites: readonly SiteHealth[]): void => {
    sequence += 1;
    const row = { ...sender, sequence, sites };
    publisher.publish(row);
    onHealthReport(row);
  };
  const { current } = stack.use(startSiteMonitor({ ...options, region: sender.region, onReport }));
  return { current, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

export const verdictMetrics = (verdicts: readonly SiteHealth[]): MetricSample[] =>
  verdicts.flatMap((health): MetricSample[] => {
    const labels = { place: health.site };
    return [
      { name: "outlast_balancer_site_up", labels, value: isSiteUp(health) },
      { name: "outlast_balancer_failed_addresses", labels, value: health.failedAddresses?.length ?? 0 },
    ];
  });
