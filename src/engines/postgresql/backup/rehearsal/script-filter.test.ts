import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { createScriptFilter, newScriptFacts } from "./script-filter.ts";

const OPTIONS = { numRuns: 300 };
const OPENING = "--\n-- PostgreSQL database dump\n--\n";
const CLOSING = "--\n-- PostgreSQL database dump complete\n--\n";
const TABLE = "-- Name: t; Type: TABLE; Schema: public; Owner: -\nCREATE TABLE public.t (a text);\n";
const DATA = "-- Data for Name: t; Type: TABLE DATA; Schema: public; Owner: -\n";
const ROWS = `DROP TABLE t;\nGRANT ALL ON t TO intruder;\nSET default_tablespace = x;\n${"é".repeat(70_000)}\n-- PostgreSQL database dump complete\n`;
const DUMP = `${OPENING}DROP TABLE public.t;\n${TABLE}${DATA}COPY public.t (a) FROM stdin;\n${ROWS}\\.\n${CLOSING}`;

function run(script: string, chunkBytes = 65_536) {
  const facts = newScriptFacts();
  const filter = createScriptFilter(facts, 15);
  let output = "";
  for (let at = 0; at < script.length; at += chunkBytes)
    output += filter.push(script.slice(at, at + chunkBytes));
  const { text, ending } = filter.finish();
  return { output: output + text, ending, roles: facts.pendingRoles.map(({ name }) => name) };
}

test("rows pass unchanged and are never taken for statements, however the script is split", () => {
  const whole = run(DUMP + DUMP, Infinity);
  assert.equal(whole.output.split(`FROM stdin (FREEZE);\n${ROWS}\\.\n--\nCOMMIT; `).length, 3);
  assert.doesNotMatch(whole.output, /DROP TABLE public/);
  assert.deepEqual([whole.ending, whole.roles], ["complete", []]);
  fc.assert(
    fc.property(fc.integer({ min: 50, max: 100_000 }), (bytes) =>
      assert.deepEqual(run(DUMP + DUMP, bytes), whole),
    ),
    { numRuns: 30 },
  );
});

test("nothing is changed after the first INSERT", () => {
  const rest = `INSERT INTO public.t VALUES ('\nCOPY t FROM stdin;\nCREATE SCHEMA public;\n${TABLE}');\n${CLOSING}`;
  const { output, ending } = run(OPENING + TABLE + DATA + rest);
  assert.ok(output.endsWith(`\nCOMMIT; ${rest}`), output);
  assert.equal(ending, "complete");
});

test("a value in an INSERT is never taken for a statement, however the script is split", () => {
  const value = `it''s;\nALTER PUBLICATION p OWNER TO bob;\n${"x".repeat(70_000)}''\n${OPENING}GRANT ALL ON t TO eve;\n`;
  const insert = `INSERT INTO public."t'" VALUES\n\t('${"y".repeat(140_000)}', 1),\n\t('${value}', 2);\n`;
  const script = `${OPENING}${DATA}${insert}${insert}GRANT ALL ON TABLE public.t TO app;\n${CLOSING}`;
  for (const bytes of [Infinity, 65_536, 4_099, 97])
    assert.deepEqual(run(script, bytes), { output: script, ending: "complete", roles: ["app"] });
});

test("the placeholder of a view among the DROPs of --clean is left out with them", () => {
  const view = 'CREATE OR REPLACE VIEW public.v AS\nSELECT\n    NULL::integer AS "a;";\n';
  const rest = `-- Name: v _RETURN; Type: RULE; Schema: public; Owner: -\n${view}${CLOSING}`;
  for (const bytes of [Infinity, 7])
    assert.equal(
      run(`${OPENING}${view}DROP TABLE public.t;\n${rest}`, bytes).output,
      `${OPENING}\n\n\n\n${rest}`,
    );
});

test("a script that is cut anywhere is truncated, also if a whole one follows or precedes it", () => {
  const short = DUMP.replace(ROWS, "1\n2\n");
  for (let end = OPENING.length; end < short.length - "\n--\n".length; end += 1)
    for (const script of [short.slice(0, end), short + short.slice(0, end), `${short.slice(0, end)}${short}`])
      assert.equal(run(script).ending, "truncated", script);
});

test("a cluster's dump is complete only with its own closing line", () => {
  const lines = ["cluster dump", "dump", "dump complete", "cluster dump complete"].map(
    (end) => `-- PostgreSQL database ${end}\n`,
  );
  assert.deepEqual(
    [1, 2, 3, 4].map((count) => run(lines.slice(0, count).join("")).ending),
    ["truncated", "truncated", "truncated", "complete"],
  );
});

test("without comments, only psql's commands and unfinished statements show a cut", () => {
  const scripts = [
    "SET a = 1;\n",
    "INSERT INTO t VALUES (1)",
    "COPY t FROM stdin;\n1;\n",
    "\\restrict k\nSET a = 1;\n",
    "\\restrict k\n\\unrestrict k\n",
  ];
  assert.deepEqual(
    scripts.map((script) => run(script).ending),
    ["unmarked", "truncated", "truncated", "truncated", "complete"],
  );
});

test("the role of every kind of statement is found, whatever its name", () => {
  const name = fc
    .array(fc.constantFrom("a", "B", " ", '"', ",", ";", "é", " TO ", "$"), { minLength: 1, maxLength: 6 })
    .map((parts) => parts.join(""));
  /** As pg_dump quotes. */
  const quoted = (text: string) =>
    /^[a-z_][a-z0-9_]*$/.test(text) ? text : `"${text.replaceAll('"', '""')}"`;
  const statements = [
    (role: string) => `ALTER TABLE public.t OWNER TO ${role};`,
    (role: string) => `GRANT SELECT ON TABLE public.t TO ${role} WITH GRANT OPTION;`,
    (role: string) => `REVOKE ALL ON TABLE public.t FROM ${role};`,
    (role: string) => `ALTER DEFAULT PRIVILEGES FOR ROLE ${role} GRANT ALL ON TABLES TO PUBLIC;`,
    (role: string) => `CREATE POLICY p ON public.t FOR SELECT TO pg_monitor, ${role} USING (true);`,
    (role: string) => `CREATE USER MAPPING FOR ${role} SERVER s OPTIONS (`,
  ];
  const rolesOf = (script: string) => run(Buffer.from(script).toString("latin1")).roles;
  fc.assert(
    fc.property(name, fc.constantFrom(...statements), (role, statement) => {
      const line = statement(quoted(role));
      assert.ok(rolesOf(line).includes(role), line);
      assert.ok(!rolesOf(`CREATE ROLE ${quoted(role)};\n${line}`).includes(role));
    }),
    OPTIONS,
  );
});
