// Converts a plan document into the internal `Plan`. The document must have passed the schema.
import { layoutFamily } from "./rules/address-family.ts";
import { type BackupSpec, parseRepositoryLocation, parseValidationQuery } from "../core/backup.ts";
import {
  DEFAULT_VIRTUAL_ADDRESSES,
  type BalancerPolicy,
  type BalancerSpec,
  type EngineKind,
  type Plan,
  PORTS,
  type SiteLayout,
  hasUserDatabases,
  supportsLedgerPassword,
} from "../core/plan/plan.ts";
import { engineFacts } from "../engines/table.ts";
import { backupRpoMs, toBackupSchedule, effectiveTiming, type BackupDocument } from "./schema/backup.ts";
import { toProgram } from "./schema/program.ts";
import type { PlanDocument } from "./schema/document.ts";
import {
  parseBandwidth,
  parseChangeRate,
  parseDataSize,
  parseMtbfMs,
  parseRatio,
} from "../core/text/units.ts";
import { requireParsed, validatedDurationMs as ms } from "./schema/validated.ts";
import { toRoutingOptions } from "./schema/routing-policy.ts";
import { toStrategy } from "./schema/strategy.ts";
import { strategyOf } from "../strategies/table.ts";
import { toDnsZone } from "./schema/dns-zone.ts";
import { toDnsProviders } from "./schema/dns-providers.ts";
import { toEndpoint, withEastWest } from "./schema/east-west.ts";
import { toDnsServer } from "./schema/dns-server.ts";
import { toProofSpec } from "./schema/proof.ts";
import { healthTimingFor, planDelay } from "../core/failover/link-timings.ts";

function toPolicy(policy: PlanDocument["spec"]["balancer"]["policy"]): BalancerPolicy {
  if (policy === "latency") return { kind: "latency" };
  if ("primarySecondary" in policy) return { kind: "primary-secondary", order: policy.primarySecondary };
  return { kind: "weighted", weights: policy.weighted };
}

/** Clients connect directly to a program or to user databases, and otherwise to the front-end. */
const defaultClientPort = (plan: Plan): number =>
  plan.workload.program?.port ??
  (hasUserDatabases(plan) ? strategyOf(plan).ports.directClientPort : null) ??
  PORTS.frontend;

type WrittenBalancer = PlanDocument["spec"]["balancer"];

/** If the engine has no reader port, the rules reject `readers`, so the fallback port does not matter. */
function toReaders({ readers }: WrittenBalancer, engine: EngineKind): Pick<BalancerSpec, "readers"> {
  if (readers === undefined) return {};
  const facts = engineFacts(engine);
  const defaultPort = "readOnlyPort" in facts ? facts.readOnlyPort : undefined;
  const { port = defaultPort ?? 0, maximumLag, otherwise } = readers;
  return { readers: { port, maximumLagMs: ms(maximumLag), otherwise } };
}

const toServices = ({ services }: WrittenBalancer): Pick<BalancerSpec, "services"> =>
  services === undefined
    ? {}
    : {
        services: services.map(({ port, hostname }) => ({
          port,
          ...(hostname === undefined ? {} : { hostname }),
        })),
      };

const toQueries = (texts: readonly string[]) =>
  texts.map((text) => requireParsed(parseValidationQuery(text)));

/** A location with neither a site nor a region, or with both, is refused by rules/names.ts. */
function toRepositoryLocation({ location }: BackupDocument): Pick<BackupSpec, "location"> {
  if (location?.site !== undefined) return { location: { site: location.site } };
  return location?.region === undefined ? {} : { location: { region: location.region } };
}

function toMtbf({ mtbf }: PlanDocument["spec"]): Pick<Plan, "mtbfMs"> {
  const entries = Object.entries(mtbf ?? {}).flatMap(([domain, text]) =>
    text === undefined ? [] : [[domain, requireParsed(parseMtbfMs(text))] as const],
  );
  return entries.length === 0 ? {} : { mtbfMs: Object.fromEntries(entries) };
}

function toBackup(written: BackupDocument, expendable: readonly string[] = []): BackupSpec {
  const columns = expendable.filter((entry) => entry.startsWith("column "));
  const { repository = "", credentialsFile, passwordFile = "", source = null, verifyData } = written;
  const hasTestsOff = written.restoreTest?.every === "never";
  const restoreTest = hasTestsOff ? undefined : written.restoreTest;
  const companions = written.with.map((each) => ({
    name: each.name,
    after: each.after,
    source: each.source,
    schedule: toBackupSchedule(effectiveTiming(each, written)),
    recoveryPointMs: backupRpoMs(effectiveTiming(each, written)),
    proof:
      restoreTest === undefined ? null : { everyMs: ms(restoreTest.every), queries: toQueries(each.queries) },
  }));
  return {
    ...(companions.length === 0 ? {} : { with: companions }),
    ...(columns.length === 0 ? {} : { expendable: columns }),
    source,
    storage: requireParsed(parseRepositoryLocation(repository, credentialsFile ?? null)),
    passwordFile,
    schedule: toBackupSchedule(written),
    recoveryPointMs: backupRpoMs(written),
    keep: written.keep,
    ...(hasTestsOff ? { hasTestsOff } : {}),
    ...(verifyData === undefined ? {} : { verifiesData: verifyData }),
    ...toRepositoryLocation(written),
    ...(written.bandwidth === undefined
      ? {}
      : { bandwidthBitsPerSecond: requireParsed(parseBandwidth(written.bandwidth)) }),
    proof:
      restoreTest === undefined
        ? null
        : { everyMs: ms(restoreTest.every), queries: toQueries(restoreTest.queries) },
  };
}

/** A hook with neither a command nor a URL, or with both, is refused by rules/operations.ts. */
function toRoleChangeHook({ hooks }: PlanDocument["spec"]): Pick<Plan, "roleChangeHook"> {
  if (hooks === undefined) return {};
  const { command, url, timeout } = hooks.onRoleChange;
  const timeoutMs = ms(timeout);
  if (command !== undefined) return { roleChangeHook: { kind: "command", command, timeoutMs } };
  return url === undefined ? {} : { roleChangeHook: { kind: "url", url, timeoutMs } };
}

export function toSiteLayout(
  planName: string,
  spec: Pick<PlanDocument["spec"], "sites" | "regions" | "links" | "clientRoundTrip">,
): SiteLayout {
  const holders = spec.sites.filter(({ witness }) => !witness);
  const regionList: NonNullable<typeof spec.regions> =
    spec.regions ?? [...new Set(holders.map((site) => site.region))].map((name) => ({ name, prefixes: [] }));
  return {
    name: planName,
    sites: spec.sites.map(({ name, region, zones, address, endpoint, witness, promote, applyDelay }) => ({
      name,
      region,
      zones,
      address: address ?? null,
      ...toEndpoint(endpoint),
      ...(witness ? { witness } : {}),
      ...(promote === undefined ? {} : { promote }),
      ...(applyDelay === undefined ? {} : { applyDelayMs: ms(applyDelay) }),
    })),
    regions: regionList.map(({ name, gateway, endpoint, prefixes }) => ({
      name,
      gateway: gateway ?? null,
      ...toEndpoint(endpoint),
      prefixes,
    })),
    links: spec.links.map((link) => ({
      between: [link.between[0] as string, link.between[1] as string],
      roundTripMs: ms(link.roundTrip),
      jitterMs: ms(link.jitter),
      lossRatio: requireParsed(parseRatio(link.loss)),
      bandwidthBitsPerSecond:
        link.bandwidth === undefined ? null : requireParsed(parseBandwidth(link.bandwidth)),
    })),
    clientRoundTripMs: ms(spec.clientRoundTrip),
  };
}

export const toObjectives = ({ objectives }: Pick<PlanDocument["spec"], "objectives">): Plan["objectives"] =>
  objectives.map(({ survive, rto, rpo }) => ({ survive, recoveryTimeMs: ms(rto), recoveryPointMs: ms(rpo) }));

/** Unless the plan sets the interval or the timeout, both follow the links. */
function toHealthTiming(
  { interval, timeout, fall, rise }: WrittenBalancer["health"],
  layout: SiteLayout,
): BalancerSpec["timing"] {
  const timing = { intervalMs: ms(interval ?? "250ms"), timeoutMs: ms(timeout ?? "200ms"), fall, rise };
  const followsLinks =
    (interval ?? timeout) === undefined && planDelay(layout).excessRoundTripMs !== undefined;
  return followsLinks ? healthTimingFor(layout, timing) : timing;
}

/** Converts the keys whose meaning does not depend on the workload. */
export function toBalancer(balancer: WrittenBalancer, layout: SiteLayout): BalancerSpec {
  const readHostname = balancer.readers?.hostname ?? balancer.readHostname;
  return {
    hostname: balancer.hostname,
    ...(readHostname === undefined ? {} : { readHostname }),
    policy: toPolicy(balancer.policy),
    ...toRoutingOptions(balancer),
    dnsTtlSeconds: ms(balancer.dns.ttl) / 1000,
    ...toDnsZone(balancer),
    ...toDnsServer(balancer.dns),
    ...toDnsProviders(balancer.dns.providers),
    check:
      balancer.health.tcp === undefined
        ? { kind: "http", path: balancer.health.http?.path ?? "/health/ready" }
        : { kind: "tcp" },
    timing: toHealthTiming(balancer.health, layout),
    virtualAddress: balancer.virtualAddress ?? DEFAULT_VIRTUAL_ADDRESSES[layoutFamily(layout)],
    port: PORTS.frontend, // The real default depends on the rest of the plan.
    ...toServices(balancer),
  };
}

export function toPlan({ metadata, spec }: PlanDocument): Plan {
  const { balancer, workload } = spec;
  const layout = withEastWest(toSiteLayout(metadata.name, spec), spec.eastWest);
  const plan: Plan = {
    ...layout,
    workload: {
      engine: workload.engine,
      version: workload.version ?? null,
      replicas: workload.replicas ?? spec.sites.filter(({ witness }) => !witness).length,
      // Clients connect directly to a program, as they do to user databases.
      ...(workload.databases === "yours" || workload.engine === "program" ? { databases: "yours" } : {}),
      ...(workload.expendable === undefined ? {} : { expendable: workload.expendable }),
      ...(workload.ledgerPassword !== undefined && supportsLedgerPassword(spec)
        ? { ledgerPassword: workload.ledgerPassword }
        : {}),
      heartbeatMs: workload.heartbeat === undefined ? null : ms(workload.heartbeat),
      electionTimeoutMs: workload.electionTimeout === undefined ? null : ms(workload.electionTimeout),
      ...(workload.program === undefined ? {} : { program: toProgram(workload.program) }),
      ...(workload.dataSize === undefined
        ? {}
        : { dataBytes: requireParsed(parseDataSize(workload.dataSize)) }),
      ...(workload.changeRate === undefined
        ? {}
        : { changeBytesPerSecond: requireParsed(parseChangeRate(workload.changeRate)) }),
    },
    strategy: toStrategy(spec),
    objectives: toObjectives(spec),
    ...toMtbf(spec),
    balancer: { ...toBalancer(balancer, layout), ...toReaders(balancer, workload.engine) },
    ...(spec.certificates === undefined ? {} : { certificates: spec.certificates }),
    ...(spec.drills === undefined
      ? {}
      : {
          drills: {
            allowed: spec.drills.allowed,
            failedClientTimeMs: ms(spec.drills.failedClientTime),
          },
        }),
    ...(spec.backup === undefined
      ? {}
      : spec.backup.external === true
        ? { hasExternalBackup: true }
        : { backup: toBackup(spec.backup, workload.expendable) }),
    ...(spec.proof === undefined ? {} : { proof: toProofSpec(spec.proof) }),
    ...(spec.health === undefined ? {} : { healthPort: spec.health.port }),
    ...(spec.probeFromSites === undefined || spec.probeFromSites === "auto"
      ? {}
      : { probeFromSites: spec.probeFromSites }),
    ...toRoleChangeHook(spec),
    ...(spec.notify === undefined ? {} : { notify: spec.notify }),
    ...(spec.kubernetes === undefined ? {} : { kubernetes: spec.kubernetes }),
  };
  return { ...plan, balancer: { ...plan.balancer, port: balancer.port ?? defaultClientPort(plan) } };
}
