import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeLossy, decodeText, InvalidUtf8Error } from "./text-encoding.ts";

test("a byte order mark is dropped in every call", () => {
  for (const decode of [decodeText, decodeText, decodeLossy, decodeLossy])
    assert.equal(decode(Buffer.from("\uFEFFZürich")), "Zürich");
});

test("other encodings are rejected, unless the caller accepts any bytes", () => {
  const latin1 = Buffer.from("Zürich", "latin1");
  for (const bytes of [latin1, Buffer.from("\uFEFFa", "utf16le"), Buffer.from("ü").subarray(0, 1)])
    assert.throws(() => decodeText(bytes), InvalidUtf8Error);
  assert.equal(decodeLossy(latin1), "Z\uFFFDrich");
});
