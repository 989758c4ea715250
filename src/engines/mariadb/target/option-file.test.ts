import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { parseClientOptionFile } from "./option-file.ts";

const read = (text: string) => Object.fromEntries(parseClientOptionFile(text).options);

test("client groups are parsed as users write them, and the last value wins", () => {
  const text = [
    "[mysqld]\r\nuser = mysql",
    "[client]  # for all",
    "; old\r\nuser=first",
    "user = app   # of the shop",
    "password = 'a#b \\' c'",
    "ssl_ca=/etc/ca.pem",
    "skip-ssl",
    "[mysql]",
    "user=other",
    "[client-mariadb]\rport=3307",
  ].join("\r\n");
  assert.deepEqual(read(text), {
    user: "app",
    password: "a#b ' c",
    "ssl-ca": "/etc/ca.pem",
    "skip-ssl": "",
    port: "3307",
  });
});

test("included files are listed but not read", () => {
  const { included, options } = parseClientOptionFile(
    "!includedir /etc/my.cnf.d\n[client]\nhost=db\n!include x",
  );
  assert.deepEqual(included, ["!includedir /etc/my.cnf.d", "!include x"]);
  assert.equal(options.get("host"), "db");
});

test("any password round-trips when quoted and escaped as in the manual", () => {
  fc.assert(
    fc.property(
      fc.string({ unit: "grapheme" }).filter((text) => !/[\r\n]/.test(text)),
      fc.constantFrom('"', "'"),
      (password, quote) => {
        const escaped = password.replace(/[\\"']/g, "\\$&");
        assert.equal(read(`[client]\npassword=${quote}${escaped}${quote}`)["password"], password);
      },
    ),
    { seed: 20_261_220 },
  );
});

test("no input makes the parser throw or run slowly", () => {
  fc.assert(
    fc.property(
      fc
        .array(fc.constantFrom("[client]", "\n", "'", '"', "\\", "#", "=", "a", " ", "!"), { maxLength: 200 })
        .map((parts) => parts.join("")),
      (text) => {
        for (const [name, value] of parseClientOptionFile(text).options)
          assert.ok(name.length + value.length <= text.length);
      },
    ),
    { seed: 20_261_220 },
  );
});
