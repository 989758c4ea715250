import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { describeScript, recognisePostgresqlDump, SCRIPT_LINES } from "./dump-contents.ts";

const OPTIONS = { numRuns: 300 };
const name = fc
  .array(fc.constantFrom("a", "B", " ", '"', ",", ";", "é", " TO ", "$"), { minLength: 1, maxLength: 6 })
  .map((parts) => parts.join(""));
/** As pg_dump quotes. */
const quoted = (text: string) => (/^[a-z_][a-z0-9_]*$/.test(text) ? text : `"${text.replaceAll('"', '""')}"`);

test("the role of every kind of statement is found, whatever its name", () => {
  const statements = [
    (role: string) => `ALTER TABLE public.t OWNER TO ${role};`,
    (role: string) => `GRANT SELECT ON TABLE public.t TO ${role} WITH GRANT OPTION;`,
    (role: string) => `REVOKE ALL ON TABLE public.t FROM ${role};`,
    (role: string) => `ALTER DEFAULT PRIVILEGES FOR ROLE ${role} GRANT ALL ON TABLES TO PUBLIC;`,
    (role: string) => `CREATE POLICY p ON public.t FOR SELECT TO pg_monitor, ${role} USING (true);`,
    (role: string) => `CREATE USER MAPPING FOR ${role} SERVER s OPTIONS (`,
  ];
  fc.assert(
    fc.property(name, fc.constantFrom(...statements), (role, statement) => {
      const line = statement(quoted(role));
      assert.match(line, new RegExp(SCRIPT_LINES));
      assert.ok(
        describeScript([line]).missingRoles.some((each) => each.name === role),
        line,
      );
      assert.ok(
        describeScript([`CREATE ROLE ${quoted(role)};`, line]).missingRoles.every(
          (each) => each.name !== role,
        ),
      );
    }),
    OPTIONS,
  );
});

test("a cluster's dump is complete only with its own closing line", () => {
  const lines = ["cluster dump", "dump", "dump complete", "cluster dump complete"].map(
    (end) => `-- PostgreSQL database ${end}`,
  );
  assert.deepEqual(
    [0, 1, 2, 3, 4].map((count) => describeScript(lines.slice(0, count)).isComplete),
    [false, false, false, false, true],
  );
});

test("any bytes after an archive's magic give a header", () => {
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 120, size: "max" }), (bytes) => {
      assert.equal(recognisePostgresqlDump(Buffer.concat([Buffer.from("PGDMP"), bytes]))?.format, "archive");
    }),
    OPTIONS,
  );
});
