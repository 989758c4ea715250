// What the store says, brought to the decisions when it may be believed; and what this site does for the store: where its leader is,
// who votes, and that it has room.
import { silentAtMs } from "../../recovery/next-swap.ts";
import type { SiteState } from "../../recovery/site-state.ts";
import type { Surroundings } from "../loop/hold-site.ts";
import type { Beginning } from "../member/beginning.ts";
import type { Looking } from "../member/looking.ts";
import { keepStoreLeaderAway } from "./leader.ts";
import { storeFolder } from "./place.ts";
import { stallProbe } from "./stall-probe.ts";
import { startTwoSites, type TwoSites } from "./two-sites.ts";
import { startStoreViews, type StoreViews } from "./views.ts";

export interface StoreHearingOptions extends Surroundings {
  /** The agent's own folder. */
  readonly dataFolder: string;
  readonly beginning: Pick<Beginning, "floor" | "strange">;
  readonly looking: Pick<Looking, "observed">;
  readonly closeFence: () => void;
  /** Another store counts from now on. */
  readonly again: () => void;
}

export interface StoreHearing extends StoreViews {
  /** null: there are more than two sites, and no person has to say who is lost. */
  readonly twoSites: Pick<TwoSites, "asksPerson" | "foundStore"> | null;
  run(): Promise<unknown>;
}

/** Two of them without an answer are a gap (recovery/decide.ts). */
const READ_EVERY_RENEWALS = 0.8;
/** A renewal is a little late: then reads begin. */
const NEWS_FRESH_RENEWALS = 4 / 3;
const READ_AT_REST_MS = 1_000;
const READ_HURRY_MS = 60;

const servingBy = ({ view }: SiteState): string | null => {
  const record = view?.epoch?.value;
  return record?.phase === "opened" ? record.primary : null;
};

export function startStoreHearing(options: StoreHearingOptions): StoreHearing {
  const { site, plan, stores, storePlace, decisions, beginning, looking, clock, log, signal } = options;
  const { renewalMs } = plan.timings;
  const twoSites = plan.oneVotes
    ? startTwoSites({
        ...options,
        storeFolder: storeFolder(options.dataFolder),
        storeReadAtMs: () => views.readAtMs(),
      })
    : null;
  const probeStall = stallProbe(options);
  const views = startStoreViews({
    stores,
    everyMs: renewalMs * READ_EVERY_RENEWALS,
    atRestMs: READ_AT_REST_MS,
    freshMs: renewalMs * NEWS_FRESH_RENEWALS,
    hurryMs: READ_HURRY_MS,
    silentAtMs: () => silentAtMs(decisions.state()),
    clock,
    log,
    floor: beginning.floor,
    onView: (view, floor) => {
      if (twoSites?.believes() === false) return;
      const strange = beginning.strange(view);
      if (strange !== null) {
        if (decisions.state().distrust === null) options.closeFence();
        decisions.distrust(strange);
      }
      decisions.tell({ kind: "view", view, floor }); // also of one that is not believed: people are shown it
      probeStall();
    },
    onNews: (view) => {
      if (twoSites?.believes() !== false) decisions.tell({ kind: "news", view });
    },
  });
  const leaderAway = () =>
    keepStoreLeaderAway({
      seen: () => ({
        site,
        primary: servingBy(decisions.state()),
        storeMember: storePlace.status().observed,
        engine: looking.observed(),
      }),
      move: storePlace.moveLeader,
      clock,
      log,
      signal,
    });
  return {
    ...views,
    twoSites,
    run: () =>
      Promise.all([
        twoSites === null ? leaderAway() : twoSites.run(),
        storePlace.keepSpace(() => decisions.state().view, signal),
      ]),
  };
}
