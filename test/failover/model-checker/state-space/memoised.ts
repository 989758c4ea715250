// Memoises the transitions of sites and of the store. Each is computed once by the production functions, and then
// looked up by the numbers of its interned inputs.
import { type LocalTransitions, withReply } from "../apply.ts";
import { intTable } from "./int-table.ts";
import { withCurrentView, type InternTables, withView } from "./interned.ts";
import type { Model } from "../model.ts";
import { deliverInput, type InterruptionPoint, type AgentInput } from "../site-input.ts";
import { applySiteChange, type SiteChange } from "../site-change.ts";
import { applySwap } from "../store.ts";
import { CURRENT, type Link } from "../world.ts";

const CHANGES: readonly SiteChange[] = [
  "kill agent",
  "lose site",
  "end engine",
  "return",
  "thaw",
  "drift",
  "cut",
  "heal",
  "lose renewal",
  "lose swap",
  "see names",
  "quorum",
  "poll bypass",
  "want",
  "copy",
  "catch up",
  "rewind",
  "write",
  "sleep",
  "ask for grants",
  "receive grant",
];
const CHANGE_NUMBER = new Map(CHANGES.map((change, number) => [change, number]));

/** Encodes an agent's input and its interruption point as one number. */
function codeOf(what: AgentInput, stop: InterruptionPoint | null): number {
  const { flushed, report, answer, swapped, releaseTo, grantFor, isGranted, ticks, reads } = what;
  let code = flushed;
  code = code * 2 + (report ? 1 : 0);
  code = code * 3 + (answer === null ? 0 : answer === "renewals" ? 1 : 2);
  code = code * 2 + (swapped ? 1 : 0);
  code = code * 8 + (releaseTo === null ? 0 : releaseTo + 1);
  code = code * 16 + grantFor;
  code = code * 2 + (isGranted ? 1 : 0);
  code = code * 4 + (ticks === null ? 0 : ticks + 1);
  code = code * 2 + (reads ? 1 : 0);
  return code * 64 + (stop === null ? 0 : 1 + stop.after * 2 + (stop.kind === "freeze" ? 1 : 0));
}

const ACTIONS_MAX = 32;

/** Accepts and returns only interned sites and stores. */
export function memoisedTransitions(
  model: Model,
  tables: InternTables,
): { readonly local: LocalTransitions; readonly remembered: () => number } {
  const numberOf = (site: Parameters<InternTables["siteNumber"]>[0]) => tables.siteNumber(site) as number;
  const storeNumberOf = (store: Parameters<InternTables["storeNumber"]>[0]) =>
    tables.storeNumber(store) as number;
  const inputResults = intTable(3);
  const altered = intTable(3);
  const outdated = intTable(2);
  const swapped = intTable(2);
  const answered = intTable(3);

  const local: LocalTransitions = {
    deliver: (site, index, what, store, stop) => {
      inputResults.key[0] = numberOf(site);
      const needsStore = what.reads || what.answer !== null || site.agent?.view === CURRENT;
      inputResults.key[1] = needsStore ? storeNumberOf(store) : -1;
      inputResults.key[2] = codeOf(what, stop);
      let result = inputResults.get();
      if (result < 0) {
        const done = deliverInput(model, withCurrentView(site, store), index, what, store, stop);
        if (done.actions >= ACTIONS_MAX) throw new RangeError("too many actions");
        result = inputResults.set(tables.keepRelative(done.site, index, store) * ACTIONS_MAX + done.actions);
      }
      return { site: tables.site(Math.floor(result / ACTIONS_MAX)).site, actions: result % ACTIONS_MAX };
    },
    changed: (site, index, change, detail, store) => {
      const readsStore = (change === "quorum" || change === "poll bypass") && site.agent?.view === CURRENT;
      altered.key[0] = numberOf(site);
      altered.key[1] = (CHANGE_NUMBER.get(change) as number) | (detail << 5);
      altered.key[2] = readsStore ? storeNumberOf(store) : -1;
      let result = altered.get();
      if (result < 0) {
        const before = readsStore ? withCurrentView(site, store) : site;
        const after = applySiteChange(model, before, index, change, detail);
        result = altered.set(
          after === before ? numberOf(site) : tables.keepRelative(after, index, readsStore ? store : null),
        );
      }
      return tables.site(result).site;
    },
    outdated: (site, index, was) => {
      if (site.agent?.view !== CURRENT) return site;
      outdated.key[0] = numberOf(site);
      outdated.key[1] = storeNumberOf(was);
      let result = outdated.get();
      if (result < 0)
        result = outdated.set(tables.keepSite(withView(site, tables.viewOf(was, index)), index));
      return tables.site(result).site;
    },
    swapAt: (store, site, _index, link) => {
      swapped.key[0] = storeNumberOf(store);
      swapped.key[1] = numberOf(site) * 2 + (link === "renewals" ? 0 : 1);
      let result = swapped.get();
      if (result < 0) {
        const after = applySwap(store, (site[link] as Link).message.swap);
        result = swapped.set(after === store ? storeNumberOf(store) : tables.keepStore(after));
      }
      return tables.store(result).store;
    },
    answered: (site, index, link, isSwapped, store) => {
      answered.key[0] = storeNumberOf(store);
      answered.key[1] = numberOf(site);
      answered.key[2] = (link === "renewals" ? 0 : 1) + (isSwapped ? 2 : 0);
      let result = answered.get();
      if (result < 0)
        result = answered.set(
          tables.keepRelative(withReply(site, index, link, isSwapped, store), index, null),
        );
      return tables.site(result).site;
    },
  };
  return { local, remembered: inputResults.size };
}
