import assert from "node:assert/strict";
import { test } from "node:test";
import type { Divergence } from "../../../core/results/divergence.ts";
import { describeDivergence } from "./divergence.ts";

const found: Divergence = {
  sites: ["paris", "frankfurt"],
  accounts: 100,
  apartAtMs: 1_000,
  agreedAtMs: 8_000,
  differed: ["account-2", "account-10"],
  different: [],
  acknowledged: 176,
  overwritten: 18,
  missingAt: { paris: 18, frankfurt: 18 },
  spentTwice: ["account-10", "account-2"],
  olderWon: null,
  over: [],
};

test("converged sites are described with the duration and cost of the divergence", () =>
  assert.deepEqual(describeDivergence(found, 7_000), [
    "Paris and Frankfurt diverged for 7.0 s on 2 of 100 accounts.",
    "They converged 1.0 s after the fault was healed.",
    "18 of 176 acknowledged purchases were overwritten.",
    "2 accounts were double-spent: account-2, account-10.",
  ]));

test("the replication backlog is reported with its age and size", () => {
  const most = { from: "paris", site: "frankfurt", bytes: 90_000, ageMs: 6_100, atMs: 7_000 };
  const over = [{ atMs: 7_000, bytes: 120_400, ageMs: 6_100 }];
  assert.equal(
    describeDivergence({ ...found, backlog: { most, over, asksPerson: [] } }, 7_000).at(-1),
    "Replication lag from Paris to Frankfurt peaked at 6.1 s; the backlog of all sites together peaked at 121 kB.",
  );
});

test("sites that never converge are reported with their rows and without a time", () => {
  const different = [{ account: "account-2", holds: { paris: "995 x", frankfurt: null } }];
  const text = describeDivergence({ ...found, agreedAtMs: null, different }, 7_000).join("\n");
  assert.match(
    text,
    /and did not converge\.\nAt the end of the run, 1 account is still different: account-2 \(paris 995, frankfurt missing\)/,
  );
  assert.doesNotMatch(text, /converged \d/);
});

test("an account that differs although its balances are equal is explained", () => {
  const different = [{ account: "account-2", holds: { paris: "995 x", frankfurt: "995 y" } }];
  assert.match(
    describeDivergence({ ...found, agreedAtMs: null, different }, 7_000).join("\n"),
    /still different: account-2 \(paris 995, frankfurt 995, from different purchases\)\./,
  );
});

test("a clock that is ahead is named, and untraceable changes are not counted", () => {
  const olderWon = { accounts: ["account-2"], site: "paris", aheadMs: 4_200 };
  const text = describeDivergence({ ...found, olderWon, overwritten: null }, 7_000).join("\n");
  assert.match(
    text,
    /The clock of Paris is ahead by more than 4\.2 s: on 1 account an older purchase overwrote/,
  );
  assert.match(text, /It is unknown how many of 176 acknowledged purchases were overwritten/);
});

test("the sites that accepted writes are named, and overwrites are cross-checked against the balances", () => {
  const textFor = (least: number, most: number) =>
    describeDivergence(
      { ...found, meanwhile: { paris: 0, frankfurt: 1_204 }, overwrittenByBalances: { least, most } },
      7_000,
    );
  assert.equal(
    textFor(18, 18)[0],
    "Purchases acknowledged during the fault: none at Paris, 1 204 at Frankfurt.",
  );
  assert.match(
    textFor(18, 18).join("\n"),
    /18 of 176 acknowledged purchases were overwritten; the account balances confirm this\./,
  );
  assert.match(textFor(17, 19).join("\n"), /overwritten; the account balances are consistent with this\./);
  assert.match(
    textFor(19, 19).join("\n"),
    /overwritten, but the account balances indicate 19: the counts conflict/,
  );
});

test("without a marked heal, the extent of the divergence is unknown instead of zero", () => {
  const [sentence] = describeDivergence({ ...found, apartAtMs: null, agreedAtMs: null, differed: [] }, null);
  assert.equal(sentence, "It is unknown how far Paris and Frankfurt diverged, because no heal was marked.");
});

test("a site that was not read back is not said to have failed to converge", () =>
  assert.deepEqual(
    describeDivergence({ ...found, unread: ["paris"], agreedAtMs: null, overwritten: null }, 7_000).slice(
      0,
      2,
    ),
    [
      "Paris and Frankfurt diverged on 2 of 100 accounts; it is unknown whether they converged.",
      "It is unknown how many of 176 acknowledged purchases were overwritten: Paris could not be read back.",
    ],
  ));
