// Runs agents of the last release alongside agents of this one, and switches a site between the releases.
import { join } from "node:path";
import { systemClock as clock } from "../../../src/platform/runtime/clock.ts";
import { outlastCommand } from "../../../src/platform/runtime/process.ts";
import { type RigAgents, type RigAgentsOptions } from "../../support/rig/agents.ts";
import { type RigSiteName, RIG_SITES } from "../../support/rig/sites.ts";
import { until } from "../../support/until.ts";

export type Release = "last" | "this";

export interface TwoReleases {
  /** All sites begin with the last release. */
  readonly options: Required<Pick<RigAgentsOptions, "readHostname" | "isEarlierRelease" | "agentCommand">>;
  /**
   * Replaces the agent but keeps its child processes, as `systemctl reload` does. Returns how many milliseconds the
   * site had no responding agent.
   */
  replaceAgent(agents: RigAgents, site: RigSiteName, release: Release): Promise<number>;
}

/** `released`: the directory of the last release. */
export function twoReleases(released: string): TwoReleases {
  const releases = new Map<string, Release>(RIG_SITES.map((site) => [site, "last"]));
  return {
    options: {
      readHostname: false,
      isEarlierRelease: true,
      agentCommand(...args) {
        const argv = outlastCommand("agent", ...args);
        const program = argv.indexOf("agent") - 1;
        const site = args[args.indexOf("--site") + 1] ?? "";
        return releases.get(site) === "this" ? argv : argv.with(program, join(released, "dist/cli/main.js"));
      },
    },
    async replaceAgent(agents, site, release) {
      const fromMs = clock.nowMs();
      releases.set(site, release);
      agents.killAgent(site);
      await until("the old agent is gone", 5_000, async () =>
        (await agents.status(site)) === null ? true : null,
      );
      await agents.reviveAgent(site);
      return Math.round(clock.nowMs() - fromMs);
    },
  };
}
