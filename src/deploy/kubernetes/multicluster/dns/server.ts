// Serves clusterset.local from this cluster's ServiceImports. It needs no gateway, and answers from its cache while the
// API server is unavailable. Its port stays closed until the cache is filled, so a new pod never denies a name.
import { OutlastError } from "../../../../core/outcome.ts";
import {
  countProblem,
  type DnsCounts,
  newDnsCounts,
  newProblemLog,
} from "../../../../network/balancer/dns/statistics.ts";
import { listenTcp } from "../../../../network/balancer/dns/tcp-listener.ts";
import { listenUdp } from "../../../../network/balancer/dns/udp-listener.ts";
import {
  decodeQuestion,
  hasQuestion,
  parseDnsQuery,
  RCODE,
} from "../../../../platform/protocols/dns/query.ts";
import {
  type DnsTransport,
  emptyDnsAnswer,
  encodeDnsAnswer,
  writeDnsResponse,
} from "../../../../platform/protocols/dns/response.ts";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import type { Log } from "../../../../platform/runtime/log.ts";
import type { KubernetesClient } from "../../api-client.ts";
import { startInformer } from "../../informer.ts";
import { passScheduler } from "../../../../platform/runtime/alarm.ts";
import { clusterSetApiError } from "../api-error-condition.ts";
import { describeError } from "../problem-log.ts";
import { type ImportObject, MANAGER, SLICE_LABELS, summariseSlice } from "../services/summaries.ts";
import { answerClusterSetQuery, buildClusterSetZone, CLUSTER_SET_ZONE, type ClusterSetZone } from "./zone.ts";

export interface ClusterSetDnsOptions {
  readonly api: KubernetesClient;
  readonly clock: Clock;
  readonly log: Log;
  readonly host: string;
  readonly port: number;
}

const MAINTENANCE_INTERVAL_MS = 1_000;
/** Changes that arrive together cause one rebuild of the zone. */
const SETTLE_MS = 50;

/** `respond` returns null if a message gets no response, and never throws. */
export const clusterSetResponder = (zone: () => ClusterSetZone, counts: DnsCounts) => ({
  respond(message: Buffer, source: string, transport: DnsTransport): Buffer | null {
    const query = parseDnsQuery(message);
    if (query === null || query.rcode === RCODE.FORMERR) countProblem(counts, "malformed", source);
    if (query === null) return null;
    const fail = (rcode: typeof query.rcode) =>
      writeDnsResponse(query, encodeDnsAnswer(emptyDnsAnswer(rcode), null), transport, null, null);
    if (query.rcode !== RCODE.NOERROR) return fail(query.rcode);
    if (!hasQuestion(query)) return fail(RCODE.FORMERR);
    try {
      const question = decodeQuestion(query);
      return writeDnsResponse(
        query,
        encodeDnsAnswer(answerClusterSetQuery(zone(), question), question.name),
        transport,
        null,
        null,
      );
    } catch (cause) {
      countProblem(counts, "internal_error", describeError(cause));
      return fail(RCODE.SERVFAIL);
    }
  },
});

/** Throws DNS_PORT_UNAVAILABLE. */
export async function runClusterSetDns(
  { api, clock, log, host, port }: ClusterSetDnsOptions,
  signal: AbortSignal,
): Promise<void> {
  const scheduler = passScheduler(clock);
  let isChanged = false;
  const onChange = () => {
    isChanged = true;
    scheduler.scheduleWithin(SETTLE_MS);
  };
  const watching = { api, namespace: null, clock, log, onChange, explain: clusterSetApiError };
  await using imports = startInformer<ImportObject>({ ...watching, kind: "ServiceImport", selector: "" });
  await using slices = startInformer({
    ...watching,
    kind: "EndpointSlice",
    selector: `${SLICE_LABELS.manager}=${MANAGER}`,
    reduce: summariseSlice,
  });
  while ((imports.unsyncedReason() ?? slices.unsyncedReason()) !== null) {
    if (signal.aborted) return;
    await clock.sleep(SETTLE_MS, signal);
  }
  const build = () => buildClusterSetZone(imports.objects.values(), slices.objects.values());
  let zone = build();
  const counts = newDnsCounts();
  const responder = clusterSetResponder(() => zone, counts);
  const unavailable = (cause: unknown): never => {
    throw new OutlastError({
      code: "DNS_PORT_UNAVAILABLE",
      definite: true,
      what: `the DNS server cannot listen: ${describeError(cause)}`,
      where: `${host}:${port} (udp and tcp)`,
      next: "run it in a pod of its own, as deploy/cluster-set.yaml does",
      cause,
    });
  };
  await using udp = await listenUdp({ host, port, reusePort: false }, responder, counts).catch(unavailable);
  await using tcp = await listenTcp({ host, port }, responder, counts, clock).catch(unavailable);
  log.info(`serving ${CLUSTER_SET_ZONE} on port ${port}`);
  const dueLines = newProblemLog();
  while (!signal.aborted) {
    scheduler.begin(MAINTENANCE_INTERVAL_MS);
    if (isChanged) zone = build();
    isChanged = false;
    tcp.closeIdle();
    udp.checkNextSends();
    for (const { isClientFault, message } of dueLines(counts, clock.nowMs()))
      log[isClientFault ? "info" : "warning"](message);
    await scheduler.wait(signal);
  }
}
