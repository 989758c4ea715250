import assert from "node:assert/strict";
import { test } from "node:test";
import { nextReachability, NOT_PROBED_YET } from "./reachability.ts";

/** A round has one character for each prober: it connects (+), fails (-) or is silent (?). */
const statusAfter = (...rounds: readonly string[]) =>
  rounds.reduce(
    (previous, round) =>
      nextReachability(
        previous,
        "web",
        round.split("").map((result) => ({
          prober: "london",
          response:
            result === "?"
              ? "timed out"
              : { probes: [{ hostname: "web", problem: result === "+" ? null : "refused" }] },
        })),
      ),
    NOT_PROBED_YET,
  ).problem?.status ?? "True";

test("an address is unreachable from the second round in which no site connects, until one does", () => {
  assert.equal(statusAfter("+-", "+-"), "True");
  assert.equal(statusAfter("++", "??", "??"), "Unknown");
  assert.equal(statusAfter("--", "++", "--"), "Unknown");
  assert.equal(statusAfter("--", "-?", "??"), "False");
  assert.equal(statusAfter("--", "--", "?+"), "True");
});

test("a site without IPv6 neither confirms nor fails an IPv6 address", () => {
  const address = "2001:db8::1";
  const failuresAfter = (...probes: readonly object[]) =>
    nextReachability(
      NOT_PROBED_YET,
      "web",
      probes.map((probe) => ({
        prober: "london",
        response: { probes: [{ hostname: "web", problem: null, ...probe }] },
      })),
    ).failures;
  assert.equal(failuresAfter({ skipped: [address] }), 0);
  assert.equal(failuresAfter({ skipped: [address] }, { unreached: [address] }), 1);
  assert.equal(failuresAfter({}, { unreached: [address] }), 0);
});
