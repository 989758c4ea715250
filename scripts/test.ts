// Runs the tests of this clone and ends with "N passed, N failed" alone on the last line, followed by ", N skipped" if any were.
//   --tier TIER      pure, quick (the default), gate, integration or all; see test-tiers.ts
//   --only PATTERNS  only files whose path contains one of these comma-separated patterns
//   --strict         a skipped test is a failure
//   --resume         leave out the files that passed when they last ran, in any tier, and count their results
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { userNamespaceProblem } from "../src/platform/linux/user-namespaces.ts";
import { testFiles } from "./test-files.ts";
import { testProgress } from "./test-progress.ts";
import { filesOf, grouped, isSlow, isTier, TIERS } from "./test-tiers.ts";

const { values } = parseArgs({
  options: {
    tier: { type: "string", default: "quick" },
    only: { type: "string", default: "" },
    strict: { type: "boolean", default: false },
    resume: { type: "boolean", default: false },
  },
});

function refuse(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

const { tier } = values;
if (!isTier(tier)) refuse(`--tier ${tier}: expected one of ${TIERS.join(", ")}`);
if (/--test-/.test(process.env["NODE_OPTIONS"] ?? ""))
  refuse("NODE_OPTIONS has a --test- option, which could leave tests out unnoticed; remove it");
const patterns = values.only.split(",");
const files = filesOf(tier);
const unmatched = patterns.filter((pattern) => !files.some((file) => file.includes(pattern)));
if (unmatched.length > 0)
  refuse(
    `no test file of the tier "${tier}" matches --only ${unmatched.join(",")}; --tier all has every file`,
  );
const wanted = files.filter((file) => patterns.some((pattern) => file.includes(pattern)));

// Without user namespaces, hundreds of tests would fail with messages that do not name the cause.
const forbidden = tier === "pure" ? null : await userNamespaceProblem("unshare", AbortSignal.timeout(60_000));
if (forbidden !== null) {
  process.stderr.write(
    `${forbidden.code} ${forbidden.what}\nat: ${forbidden.where}\ndo: ${forbidden.next}\n`,
  );
  if (values.only === "") {
    process.stderr.write("No test was run. 'npm run check' runs the tests that need no namespaces.\n");
    process.exit(3);
  }
}

/** Holds fixtures that several test files share. The first file that needs one creates it. */
const shared = mkdtempSync(join(tmpdir(), "outlast-tests-"));
chmodSync(shared, 0o755); // some tests run as another user
process.env["OUTLAST_TEST_SHARED"] = shared;
process.once("exit", () => rmSync(shared, { recursive: true, force: true }));

// Without static keys, the AWS SDK would ask the instance metadata service.
process.env["AWS_EC2_METADATA_DISABLED"] = "true";

// Node also caches type stripping there, which is most of the start-up time of a test file.
process.env["NODE_COMPILE_CACHE"] ??= resolve("node_modules/.cache/compiled");

const progress = testProgress(wanted, values.resume);
const { each, end, together } = testFiles({
  timeoutMsOf: (file) => (isSlow(file) ? 1_200_000 : 300_000),
  isStrict: values.strict,
  progress,
});
const { inOneProcess, sideBySide, inPairs, alone } = grouped(progress.remaining);
let hasPassed = false;
// Also if a test in this process calls process.exit(0).
process.once("exit", () => {
  process.exitCode = hasPassed ? 0 : 1;
});
await together(inOneProcess);
if (values.only === "" && progress.remaining.some((file) => /^test\/(engines|failover)\//.test(file)))
  await (await import("./test-etcd.ts")).provideEtcdForTests();
await each(sideBySide, 2 * availableParallelism()); // they wait for most of their time
await each(inPairs, 2);
await each(alone, 1);
hasPassed = await end();
