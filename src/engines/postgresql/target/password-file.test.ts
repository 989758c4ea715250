import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { lookUpPgpass } from "./password-file.ts";

const login = { host: "db", port: 5432, database: "shop", user: "app" };

test("the first matching line applies, despite comments and CRLF", () => {
  const text = "# db:5432:shop:app:no\r\ndb:5433:*:*:other\r\n*:*:shop:app:right\r\n*:*:*:*:late";
  assert.equal(lookUpPgpass(text, login), "right");
  assert.equal(lookUpPgpass("db:5432:shop:app", login), null);
  assert.equal(lookUpPgpass("localhost:5432:shop:app:x", { ...login, host: "/run/postgresql" }), "x");
});

test("any password round-trips when escaped as in the manual", () => {
  fc.assert(
    fc.property(
      fc.string().filter((text) => !/[\r\n]/.test(text)),
      (password) => {
        const escaped = password.replace(/[\\:]/g, "\\$&");
        assert.equal(lookUpPgpass(`db:5432:shop:app:${escaped}`, login), password);
      },
    ),
  );
});
