import assert from "node:assert/strict";
import { test } from "node:test";
import { statementDecoder } from "./statement-charset.ts";

/** Flags, sql_mode, the catalogue and the auto-increment settings, whose values look like the code of the character set. */
const EARLIER = "0004040404" + "010404040404040404" + "0603737464" + "0304000400";

function decoded(collation: number, hex: string, earlier = EARLIER): string {
  const charset = Buffer.from([4, collation & 255, collation >> 8, 0, 0, 0, 0]);
  return statementDecoder(Buffer.concat([Buffer.from(earlier, "hex"), charset])).decode(
    Buffer.from(hex, "hex"),
  );
}

test("a statement is decoded in the character set that its event states, even if it is valid UTF-8", () => {
  assert.equal(decoded(45, "c3b6"), "ö");
  assert.equal(decoded(2304, "c3b6"), "ö");
  assert.equal(decoded(8, "c3b6"), "Ã¶");
  assert.equal(decoded(9, "e8"), "č");
  // The second byte is a backslash in ASCII.
  assert.equal(decoded(13, "955c"), "表");
});

test("the character set is found after character_set_collations", () => {
  for (const collations of ["8300", "83022d00000921000008"])
    assert.equal(decoded(8, "f6", EARLIER + collations), "ö");
});

test("every collation of a client has a decoder", () => {
  // Clients cannot use UCS-2, UTF-16 or UTF-32, whose numbers these are.
  const isWide = (id: number) => [35, 54, 55, 56, 60, 61, 62, 90].includes(id);
  for (let id = 1; id < 100; id += 1) if (!isWide(id)) assert.equal(decoded(id, "61"), "a", String(id));
});
