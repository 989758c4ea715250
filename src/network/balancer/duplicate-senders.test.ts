import assert from "node:assert/strict";
import { test } from "node:test";
import { trackDuplicateSenders } from "./duplicate-senders.ts";

/** Each letter is a message of that process, five seconds after the last. */
function isDuplicateAfter(messages: string): boolean {
  const senders = trackDuplicateSenders(["paris"]);
  for (const [index, process] of messages.split("").entries())
    senders.record("paris", process, index * 5_000);
  return senders.sites(messages.length * 5_000).length > 0;
}

test("two processes that keep sending for one site are duplicates, until one has been silent for a while", () => {
  assert.equal(isDuplicateAfter("ababab"), true);
  assert.equal(isDuplicateAfter(`a${"b".repeat(12)}a`), true);
  assert.equal(isDuplicateAfter(`ababab${"a".repeat(20)}`), false);
});

test("restarts and a late message are no duplicates", () => {
  for (const messages of ["aaaaabbbbb", "aaaaababbbbb", "abcdefghijk"])
    assert.equal(isDuplicateAfter(messages), false, messages);
});
