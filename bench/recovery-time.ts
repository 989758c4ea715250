// Compares the downtime after a site failure with that of a direct etcd client that knows every surviving member, in
// the same run and with the same rate and deadline. The difference is what Outlast's front-ends and balancer add to
// etcd's own election. It also measures the loss of a follower's site, and an isolated site.
//
//   npm run -s bench -- recovery-time [--leader 9] [--follower 5] [--isolate 5] [--rate 100] [--resume FOLDER]
//
// Two cores sustain 100 operations per second from each of three regions for two profiles, but not for four. On such a
// machine, use `--profiles kernel,direct`, which decides every target, and `--profiles dns,pinned` for the other
// figures. `--resume` reuses the completed site-loss drills in the given evidence directory.
import { parseArgs } from "node:util";
import type { DrillResult } from "../src/core/results/drill-result.ts";
import { whyImprecise } from "../src/verify/evidence/run-figures.ts";
import { drillInNewLab } from "../src/verify/sessions/lab-drill.ts";
import { etcdTimings } from "../src/engines/etcd/cluster/timings.ts";
import type { LabFault } from "../src/verify/sites/lab/faults/fault.ts";
import { isolateSite } from "../src/verify/sites/lab/faults/partitions.ts";
import { loseSite } from "../src/verify/sites/lab/faults/lose-site.ts";
import type { LabDrillRequest } from "../src/verify/sites/lab/request.ts";
import { drillHeadline } from "../src/verify/evidence/text/headline.ts";
import { listEvidence } from "../src/verify/evidence/load-evidence.ts";
import { median, worstOf } from "../src/verify/evidence/summary.ts";
import { benchSession, DEADLINE_MS, drillRequest } from "./drills/session.ts";
import { type Bar, noneBar, report, timeBar } from "./report.ts";

/** Long enough for JIT compilation to finish, which would otherwise take CPU time from the measured processes. */
const WARM_UP_MS = 12_000;
const { values } = parseArgs({
  args: process.argv.slice(2),
  options: {
    leader: { type: "string", default: "9" },
    follower: { type: "string", default: "5" },
    isolate: { type: "string", default: "5" },
    rate: { type: "string", default: "100" },
    profiles: { type: "string", default: "kernel,direct,dns,pinned" },
    resume: { type: "string" },
  },
});
const ratePerSecond = Number(values.rate);
const profiles = values.profiles.split(",");
const session = await benchSession();
const { plan } = session;
const { intervalMs, timeoutMs, fall } = plan.balancer.timing;
const detectionMs = fall * intervalMs + timeoutMs;
const printLine = (line: string) => process.stderr.write(`${line}\n`);

interface Run {
  readonly id: string;
  readonly site: string | null;
  readonly conclusive: boolean;
  readonly reasons: readonly string[];
  readonly lost: number | null;
  /** Recovery time of the slowest surviving region, by profile, or null if it did not recover. */
  readonly surviving: Readonly<Record<string, number | null>>;
  /** Recovery time of the failed site's region, by profile. */
  readonly own: Readonly<Record<string, number | null>>;
}

function runOf(result: DrillResult): Run {
  const { spec, status } = result;
  const ownRegion = plan.sites.find((site) => site.name === spec.site)?.region;
  const slowest = (regions: readonly string[], profile: string): number | null => {
    const times = regions.map((region) => status.recoveryTimeMs.byRegion[region]?.[profile] ?? null);
    return times.includes(null) ? null : Math.max(...times.map((time) => time ?? 0));
  };
  const regions = Object.keys(status.recoveryTimeMs.byRegion);
  const others = regions.filter((region) => region !== ownRegion);
  const own = regions.filter((region) => region === ownRegion);
  const each = (of: readonly string[]) =>
    Object.fromEntries(profiles.map((profile) => [profile, slowest(of, profile)]));
  printLine(`  ${drillHeadline(result)}`);
  return {
    id: result.metadata.id,
    site: spec.site,
    conclusive: whyImprecise(status) === null,
    reasons: status.reasons,
    lost: status.lostAcknowledgedWrites,
    surviving: each(others),
    own: each(own),
  };
}

const earlier =
  values.resume === undefined
    ? []
    : (await listEvidence(values.resume)).flatMap((found) => (found.kind === "drill" ? [found.result] : []));

/** Returns the latest finished drill with the same seed and rate. */
function doneBefore({ fault, seed, load }: LabDrillRequest): DrillResult | null {
  const same = earlier.filter(
    ({ spec, status }) =>
      fault === loseSite &&
      spec.scenario === fault.kind &&
      spec.seed === seed &&
      spec.load.ratePerSecond === load.ratePerSecond &&
      status.phase !== "running",
  );
  return same.toSorted((a, b) => a.metadata.start.localeCompare(b.metadata.start)).at(-1) ?? null;
}

/** Unless `hitsLeader` is set, each drill targets a follower's site. */
async function drills(name: string, count: number, fault: LabFault, hitsLeader: boolean): Promise<Run[]> {
  const runs: Run[] = [];
  for (let index = 0; index < count; index += 1) {
    printLine(`${name}, run ${index + 1} of ${count}`);
    const phasesMs = { before: WARM_UP_MS, hold: 4_500, after: 2_500 };
    const request = {
      ...drillRequest(fault, (hitsLeader ? 1_000 : 2_000) + index, { ratePerSecond, profiles }, phasesMs),
      avoidLeader: !hitsLeader,
    };
    const result = doneBefore(request) ?? (await drillInNewLab({ ...session, request }));
    runs.push(runOf(result));
  }
  return runs;
}

const differences = (runs: readonly Run[]): (number | null)[] =>
  runs.map(({ surviving }) =>
    surviving["kernel"] == null || surviving["direct"] == null
      ? null
      : surviving["kernel"] - surviving["direct"],
  );

const bar = (
  name: string,
  all: readonly (number | null)[],
  limitMs: number | null,
  of: "median" | "worst",
): Bar => timeBar(name, all, of === "median" ? median(all) : worstOf(all), limitMs);

const ownBound = (runs: readonly Run[], extraMs: number): (number | null)[] =>
  runs.map(({ own, surviving }) => {
    const reference = Math.max(surviving["kernel"] ?? Number.POSITIVE_INFINITY, detectionMs);
    return own["kernel"] == null ? null : own["kernel"] - reference - extraMs;
  });

const leader = await drills("leader's site lost", Number(values.leader), loseSite, true);
const follower = await drills("follower's site lost", Number(values.follower), loseSite, false);
const isolated = await drills("follower's site isolated", Number(values.isolate), isolateSite, false);
const timings = etcdTimings(plan);

const column = (runs: readonly Run[], which: "own" | "surviving", profile: string) =>
  runs.map((run) => run[which][profile] ?? null);
/** Omits the results of profiles that did not run, because their targets were neither met nor missed. */
const ofProfiles = (needed: readonly string[], all: () => Bar[]): Bar[] =>
  needed.every((profile) => profiles.includes(profile)) ? all() : [];

const bars: Bar[] = [
  ...ofProfiles(["kernel", "direct"], () => [
    bar("leader's site lost: kernel path − direct client, median", differences(leader), 150, "median"),
    bar("leader's site lost: kernel path − direct client, worst", differences(leader), null, "worst"),
    bar("leader's site lost: direct client, median", column(leader, "surviving", "direct"), null, "median"),
    bar("leader's site lost: kernel path, median", column(leader, "surviving", "kernel"), null, "median"),
    bar("follower's site lost: kernel path − direct client, median", differences(follower), 50, "median"),
  ]),
  ...ofProfiles(["kernel"], () => [
    bar(
      "leader's site lost: clients of that site over max(surviving, detection) + 250 ms, worst",
      ownBound(leader, 250),
      0,
      "worst",
    ),
    bar(
      "follower's site lost: clients of that site over max(surviving, detection) + 250 ms, worst",
      ownBound(follower, 250),
      0,
      "worst",
    ),
    bar(
      "site isolated: its clients on the kernel path, worst",
      column(isolated, "own", "kernel"),
      detectionMs + timings.electionTimeoutMs + 250,
      "worst",
    ),
  ]),
  ...["dns", "pinned"].flatMap((profile) =>
    ofProfiles([profile], () =>
      (
        [
          ["leader's site lost", leader],
          ["follower's site lost", follower],
          ["site isolated", isolated],
        ] as const
      ).map(([name, runs]) =>
        bar(`${name}: its ${profile} clients, median`, column(runs, "own", profile), null, "median"),
      ),
    ),
  ),
  noneBar(
    "acknowledged writes lost in all of these drills",
    [...leader, ...follower, ...isolated].map(({ lost }) => lost),
  ),
];
await report("recovery-time", bars, {
  ratePerSecond,
  deadlineMs: DEADLINE_MS,
  profiles,
  drills: { leader, follower, isolated },
});
process.exit();
