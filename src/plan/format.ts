// Serialises a plan as YAML that `parsePlan` reads back to an equal plan (a round-trip test checks this). The lab uses
// it to write plans with their addresses filled in.
import { Document, isCollection, isSeq } from "yaml";
import { type BackupSpec, formatRepositoryLocation } from "../core/backup.ts";
import type { BalancerPolicy, Plan, ReadersSpec, RoleChangeHook, SiteLayout } from "../core/plan/plan.ts";
import type { ProgramSpec } from "../core/plan/program.ts";
import {
  formatBandwidth,
  formatChangeRate,
  formatDataSize,
  formatDurationMs,
  formatMtbfMs,
  formatRatio,
} from "../core/text/units.ts";
import type { PlanEndpoint } from "../core/plan/east-west.ts";
import { hostPort } from "../core/text/host-port.ts";
import { eastWestDocument } from "./schema/east-west.ts";
import { routingOptionsDocument } from "./schema/routing-policy.ts";
import { strategyDocument } from "./schema/strategy.ts";
import { dnsZoneDocument } from "./schema/dns-zone.ts";
import { dnsProvidersDocument } from "./schema/dns-providers.ts";

function policyOf(policy: BalancerPolicy) {
  switch (policy.kind) {
    case "latency":
      return "latency";
    case "primary-secondary":
      return { primarySecondary: policy.order };
    case "weighted":
      return { weighted: policy.weights };
    default:
      return policy satisfies never;
  }
}

const readersOf = ({ port, maximumLagMs, otherwise }: ReadersSpec) => ({
  port,
  maximumLag: formatDurationMs(maximumLagMs),
  otherwise,
});

function programOf({ command, probe, probeTimeoutMs, ...program }: ProgramSpec) {
  if (program.claims !== undefined) return program;
  const { kind, ...probeSettings } = probe;
  const probeDocument = kind === "command" ? probeSettings : { [kind]: probeSettings };
  return { command, ...program, probe: { ...probeDocument, timeout: formatDurationMs(probeTimeoutMs) } };
}

const hookOf = (hook: RoleChangeHook) => ({
  ...(hook.kind === "command" ? { command: hook.command } : { url: hook.url }),
  timeout: formatDurationMs(hook.timeoutMs),
});

const mtbfOf = (mtbfMs: NonNullable<Plan["mtbfMs"]>) =>
  Object.fromEntries(Object.entries(mtbfMs).map(([domain, ms]) => [domain, formatMtbfMs(ms)]));

const endpointOf = (endpoint: PlanEndpoint | undefined) =>
  endpoint === undefined ? {} : { endpoint: hostPort(endpoint.host, endpoint.port) };

export const layoutDocument = (plan: SiteLayout) => ({
  sites: plan.sites.map(({ name, region, zones, address, endpoint, witness, promote, applyDelayMs }) => ({
    name,
    region,
    ...(witness === true ? { witness } : {}),
    ...(address === null ? {} : { address }),
    ...endpointOf(endpoint),
    ...(promote === undefined ? {} : { promote }),
    ...(applyDelayMs === undefined ? {} : { applyDelay: formatDurationMs(applyDelayMs) }),
    ...(zones.length === 0 ? {} : { zones }),
  })),
  regions: plan.regions.map(({ name, gateway, endpoint, prefixes }) => ({
    name,
    ...(gateway === null ? {} : { gateway }),
    ...endpointOf(endpoint),
    ...(prefixes.length === 0 ? {} : { prefixes }),
  })),
  links: plan.links.map((link) => ({
    between: link.between,
    roundTrip: formatDurationMs(link.roundTripMs),
    ...(link.jitterMs === 0 ? {} : { jitter: formatDurationMs(link.jitterMs) }),
    ...(link.lossRatio === 0 ? {} : { loss: formatRatio(link.lossRatio) }),
    ...(link.bandwidthBitsPerSecond === null
      ? {}
      : { bandwidth: formatBandwidth(link.bandwidthBitsPerSecond) }),
  })),
  clientRoundTrip: formatDurationMs(plan.clientRoundTripMs),
});

export const objectivesDocument = (plan: Pick<Plan, "objectives">) =>
  plan.objectives.map((objective) => ({
    survive: objective.survive,
    rto: formatDurationMs(objective.recoveryTimeMs),
    rpo: formatDurationMs(objective.recoveryPointMs),
  }));

/** The plan in its written shape, without what is absent. */
export function documentOf(plan: Plan) {
  const { balancer, workload } = plan;
  return {
    apiVersion: "outlast.dev/v1alpha1",
    kind: "RecoveryPlan",
    metadata: { name: plan.name },
    spec: {
      ...layoutDocument(plan),
      workload: {
        engine: workload.engine,
        ...(workload.version === null ? {} : { version: workload.version }),
        replicas: workload.replicas,
        ...(workload.databases === undefined ? {} : { databases: workload.databases }),
        ...(workload.expendable === undefined ? {} : { expendable: [...workload.expendable] }),
        ...(workload.ledgerPassword === undefined ? {} : { ledgerPassword: workload.ledgerPassword }),
        ...(workload.heartbeatMs === null ? {} : { heartbeat: formatDurationMs(workload.heartbeatMs) }),
        ...(workload.electionTimeoutMs === null
          ? {}
          : { electionTimeout: formatDurationMs(workload.electionTimeoutMs) }),
        ...(workload.program === undefined ? {} : { program: programOf(workload.program) }),
        ...(workload.dataBytes === undefined ? {} : { dataSize: formatDataSize(workload.dataBytes) }),
        ...(workload.changeBytesPerSecond === undefined
          ? {}
          : { changeRate: formatChangeRate(workload.changeBytesPerSecond) }),
      },
      strategy: strategyDocument(plan.strategy),
      objectives: objectivesDocument(plan),
      ...(plan.mtbfMs === undefined ? {} : { mtbf: mtbfOf(plan.mtbfMs) }),
      balancer: {
        hostname: balancer.hostname,
        ...(balancer.readHostname === undefined ? {} : { readHostname: balancer.readHostname }),
        policy: policyOf(balancer.policy),
        ...routingOptionsDocument(balancer),
        dns: {
          ttl: formatDurationMs(balancer.dnsTtlSeconds * 1000),
          ...dnsZoneDocument(balancer),
          ...dnsProvidersDocument(balancer),
          ...balancer.dnsServer,
        },
        ...(balancer.targets === undefined ? {} : { targets: balancer.targets }),
        health: {
          ...(balancer.check.kind === "tcp" ? { tcp: {} } : { http: { path: balancer.check.path } }),
          interval: formatDurationMs(balancer.timing.intervalMs),
          timeout: formatDurationMs(balancer.timing.timeoutMs),
          fall: balancer.timing.fall,
          rise: balancer.timing.rise,
        },
        virtualAddress: balancer.virtualAddress,
        port: balancer.port,
        ...(balancer.readers === undefined ? {} : { readers: readersOf(balancer.readers) }),
        ...(balancer.services === undefined ? {} : { services: balancer.services }),
      },
      ...(plan.certificates === undefined ? {} : { certificates: plan.certificates }),
      ...(plan.eastWest === undefined ? {} : { eastWest: eastWestDocument(plan.eastWest) }),
      ...(plan.drills === undefined
        ? {}
        : {
            drills: {
              allowed: plan.drills.allowed,
              failedClientTime: formatDurationMs(plan.drills.failedClientTimeMs),
            },
          }),
      ...(plan.hasExternalBackup === true ? { backup: { external: true } } : {}),
      ...(plan.backup === undefined ? {} : { backup: backupOf(plan.backup) }),
      ...(plan.healthPort === undefined ? {} : { health: { port: plan.healthPort } }),
      ...(plan.probeFromSites === undefined ? {} : { probeFromSites: plan.probeFromSites }),
      ...(plan.roleChangeHook === undefined ? {} : { hooks: { onRoleChange: hookOf(plan.roleChangeHook) } }),
      ...(plan.kubernetes === undefined ? {} : { kubernetes: plan.kubernetes }),
    },
  };
}

const timesOf = ({ schedule, recoveryPointMs }: Pick<BackupSpec, "schedule" | "recoveryPointMs">) => ({
  ...(schedule.kind === "every"
    ? { every: formatDurationMs(schedule.ms) }
    : { schedule: { cron: schedule.pattern, timeZone: schedule.timeZone } }),
  rpo: formatDurationMs(recoveryPointMs),
});
const queriesOf = (restoreTest: BackupSpec["proof"]): string[] =>
  (restoreTest?.queries ?? []).map(({ database, text }) => `${database}: ${text}`);

function backupOf({ storage: repository, proof: restoreTest, with: companions = [], ...backup }: BackupSpec) {
  return {
    ...(backup.source === null ? {} : { source: backup.source }),
    repository: formatRepositoryLocation(repository),
    ...(backup.passwordFile === "" ? {} : { passwordFile: backup.passwordFile }),
    ...(repository.kind === "s3" && repository.credentialsFile !== null
      ? { credentialsFile: repository.credentialsFile }
      : {}),
    ...(backup.location === undefined ? {} : { location: backup.location }),
    ...(backup.bandwidthBitsPerSecond === undefined
      ? {}
      : { bandwidth: formatBandwidth(backup.bandwidthBitsPerSecond) }),
    ...timesOf(backup),
    keep: backup.keep,
    ...(backup.verifiesData === undefined ? {} : { verifyData: backup.verifiesData }),
    ...(backup.hasTestsOff === true ? { restoreTest: { every: "never" } } : {}),
    ...(restoreTest === null
      ? {}
      : {
          restoreTest: {
            every: formatDurationMs(restoreTest.everyMs),
            queries: queriesOf(restoreTest),
          },
        }),
    ...(companions.length === 0
      ? {}
      : {
          with: companions.map(({ name, source, after, ...each }) => ({
            name,
            source,
            ...timesOf(each),
            queries: queriesOf(each.proof),
            after,
          })),
        }),
  };
}

/** Omits `spec.proof` and `spec.notify`, so that a lab never writes to the user's records, and alarms nobody. */
export function formatPlan(plan: Plan): string {
  const document = new Document(documentOf(plan), { aliasDuplicateObjects: false });
  for (const key of ["sites", "regions", "links", "objectives"]) {
    const list = document.getIn(["spec", key], true);
    if (isSeq(list)) for (const item of list.items) if (isCollection(item)) item.flow = true;
  }
  const drills = document.getIn(["spec", "drills"], true);
  if (isCollection(drills)) drills.flow = true;
  for (const key of ["policy", "dns", "health"]) {
    const map = document.getIn(["spec", "balancer", key], true);
    if (isCollection(map)) map.flow = true;
  }
  return document.toString({ lineWidth: 0 });
}
