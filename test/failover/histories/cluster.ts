// Starts the three sites of a history, each with its own disk, boot ID and wall clock, and runs the commands of the build under test.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Plan } from "../../../src/core/plan/plan.ts";
import type { WorkloadStatusJson } from "../../../src/failover/client/status-view.ts";
import { writeFileAtomic } from "../../../src/platform/runtime/files/files.ts";
import { type CommandResult, runCommand } from "../../../src/platform/runtime/process.ts";
import { newId } from "../../../src/platform/runtime/random.ts";
import { commandOfBuild } from "../../released/earlier-release.ts";
import { type RigAgents, startRigAgents } from "../../support/rig/agents.ts";
import { shellQuoted, type SiteShell, startSiteShell } from "../../support/rig/site-shell.ts";
import { RIG_SITES, type RigSiteName } from "../../support/rig/sites.ts";
import { createSiteDisk, type SiteDisk } from "./site-disk.ts";

export interface ClusterOptions {
  /** The name of a plan in examples/. */
  readonly example: string;
  readonly change: (plan: Plan) => Plan;
  /** The directory of another build of Outlast, or null for this clone. */
  readonly build: string | null;
}

export interface Cluster {
  readonly directory: string;
  readonly agents: RigAgents;
  readonly shell: SiteShell;
  disk(site: RigSiteName): SiteDisk;
  /** Boots a site whose processes have been killed. */
  boot(site: RigSiteName): Promise<void>;
  setClockOffset(site: RigSiteName, offsetMs: number): Promise<void>;
  /** Throws if the command does not end. */
  outlast(...args: readonly string[]): Promise<CommandResult>;
  status(): Promise<WorkloadStatusJson>;
}

const COMMAND_MAX_MS = 240_000;
/** Rides out the stalls of a busy machine, so that failovers come from the history's faults. */
const TOLERANCE_MS = 4_000;
const RECOVERY_TIME_MS = 60_000;
const BOOT_ID = "/proc/sys/kernel/random/boot_id";

/** Its arguments are the prefix of the site's files, and the agent's command line. */
const START_AGENT = `site=$1 && shift
cmp -s "$site.boot" ${BOOT_ID} || mount --bind "$site.boot" ${BOOT_ID} || exit 1
export OUTLAST_TEST_CLOCK_FILE="$site.clock" NODE_OPTIONS=${shellQuoted(`--import=${import.meta.resolve("./stepped-clock.ts")}`)}
exec "$@"
`;

function withTolerance(plan: Plan): Plan {
  if (plan.strategy.kind === "distributed") throw new RangeError(plan.strategy.kind);
  return {
    ...plan,
    strategy: { ...plan.strategy, toleranceMs: TOLERANCE_MS },
    objectives: plan.objectives.map((each) => ({ ...each, recoveryTimeMs: RECOVERY_TIME_MS })),
  };
}

export async function startCluster(
  directory: string,
  { example, change, build }: ClusterOptions,
): Promise<Cluster> {
  const command = (...args: readonly string[]) => commandOfBuild(build, ...args);
  const newBootId = (site: RigSiteName) => writeFile(join(directory, `${site}.boot`), `${newId()}\n`);
  const setClockOffset: Cluster["setClockOffset"] = (site, offsetMs) =>
    writeFileAtomic(join(directory, `${site}.clock`), String(offsetMs));
  const disks = {} as Record<RigSiteName, SiteDisk>;
  for (const site of RIG_SITES) {
    disks[site] = await createSiteDisk(join(directory, site));
    await newBootId(site);
    await setClockOffset(site, 0);
  }
  const starter = join(directory, "start-agent.sh");
  await writeFile(starter, START_AGENT);
  const agents = await startRigAgents(directory, {
    frontend: false,
    listRole: [],
    readHostname: false,
    isEarlierRelease: build != null,
    serviced: true,
    example,
    change: (plan) => withTolerance(change(plan)),
    agentCommand: (...args) => [
      "sh",
      starter,
      args[args.indexOf("--data") + 1] ?? "",
      ...command("agent", ...args),
    ],
  });
  const env = { OUTLAST_PLAN: join(directory, "plan.yaml"), OUTLAST_TOKEN_FILE: join(directory, "token") };
  const outlast: Cluster["outlast"] = (...args) =>
    runCommand(command(...args), { env, timeoutMs: COMMAND_MAX_MS });
  return {
    directory,
    agents,
    shell: startSiteShell(agents),
    disk: (site) => disks[site],
    async boot(site) {
      await disks[site].remount();
      await newBootId(site);
      await agents.comeBack(site);
    },
    setClockOffset,
    outlast,
    async status() {
      const { code, stdout, stderr } = await outlast("status", "--output", "json", "--timeout", "3000");
      if (stdout === "") throw new Error(`status printed nothing and exited with ${code}: ${stderr}`);
      return (JSON.parse(stdout) as { status: WorkloadStatusJson }).status;
    },
  };
}
