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
  const after = (...probes: readonly object[]) =>
    nextReachability(
      NOT_PROBED_YET,
      "web",
      probes.map((probe) => ({
        prober: "london",
        response: { probes: [{ hostname: "web", problem: null, ...probe }] },
      })),
    );
  assert.equal(after({ skipped: [address] }).failures, 0);
  assert.equal(after({ skipped: [address] }).problem?.reason, "AddressNotProbed");
  assert.equal(after({ skipped: [address] }, {}).problem, null);
  assert.equal(after({ skipped: [address] }, { unreached: [address] }).failures, 1);
  assert.equal(after({}, { unreached: [address] }).failures, 0);
});
