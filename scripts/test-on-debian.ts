// Runs `npm run demo` and `npm test` as a new user would: in a clone of HEAD, on a minimal Debian, without root and with
// an empty cache. This script itself needs root, to build and enter the Debian root.
//   sh scripts/run-node scripts/test-on-debian.ts RELEASE [OPTION]... [-- OPTION OF npm test...]
//   --databases      install the release's PostgreSQL, MariaDB and pgBackRest first
//   --no-demo        run only the tests
//   --directory DIR  keep the user's home there, with its clone and cache, and reuse it; needed for `-- --resume`
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { shellQuote } from "../src/core/text/shell-quote.ts";
import { isRealRoot } from "../src/platform/linux/real-root.ts";
import { findExecutable, runCommandOk } from "../src/platform/runtime/process.ts";
import { debianRoot, runInDebianRoot } from "../test/support/debian-root.ts";

/** The Node.js of Debian 11 is too old to install the dependencies. */
const RELEASES = ["12", "13", "unstable"] as const;
const PREREQUISITES = ["ca-certificates", "git", "nodejs", "npm"];
const DATABASES = ["postgresql", "mariadb-server", "pgbackrest"];
const CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt";
/** Settings that select mirrors or sources. */
const INHERITED_VARIABLES = /^(OUTLAST_\w+_RELEASES|OUTLAST_CONDA_FORGE|GOPROXY|PIP_INDEX_URL)$/;
const HOME = "/home/tester";
const STEP_TIMEOUT_MS = 3 * 3_600_000;

function refuse(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(2);
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    databases: { type: "boolean", default: false },
    "no-demo": { type: "boolean", default: false },
    directory: { type: "string" },
  },
});
const [wanted, ...testOptions] = positionals;
const release = RELEASES.find((each) => each === wanted) ?? refuse(`name a release: ${RELEASES.join(", ")}`);
if (!isRealRoot()) refuse("run this script with sudo; the commands in the Debian root run without it");

const output = async (...argv: string[]): Promise<string> =>
  (await runCommandOk(argv, { timeoutMs: 300_000 })).stdout.trim();

/** Go and micromamba stand in for release downloads that this machine cannot reach. */
async function machineBinds(): Promise<Record<string, string>> {
  const [go, micromamba] = await Promise.all([findExecutable("go"), findExecutable("micromamba")]);
  return {
    ...(existsSync(CERTIFICATES) ? { [CERTIFICATES]: CERTIFICATES } : {}),
    ...(go === null ? {} : { "/usr/local/go": await output(go, "env", "GOROOT") }),
    ...(micromamba === null ? {} : { "/usr/local/bin/micromamba": realpathSync(micromamba) }),
  };
}

const root = await debianRoot(release, PREREQUISITES, values.databases ? DATABASES : []);
const directory = resolve(values.directory ?? mkdtempSync(join(tmpdir(), "outlast-on-debian-")));
const home = join(directory, "home");
mkdirSync(home, { recursive: true, mode: 0o700 });
// The history is included, because some tests build earlier releases.
await output("git", "bundle", "create", "--quiet", join(directory, "head.bundle"), "HEAD");
const binds = { ...(await machineBinds()), [HOME]: home, "/srv/head.bundle": join(directory, "head.bundle") };
const env = {
  ...Object.fromEntries(
    Object.entries(process.env).flatMap(([name, value = ""]) =>
      INHERITED_VARIABLES.test(name) ? [[name, value]] : [],
    ),
  ),
  HOME,
  LANG: "C.UTF-8",
  NODE_EXTRA_CA_CERTS: CERTIFICATES,
  npm_config_registry: await output("npm", "config", "get", "registry"),
};

const AS_USER = `useradd --no-create-home tester && chown tester: ${HOME} && chmod a+r /srv/head.bundle && cd ${HOME} &&
exec setpriv --reuid tester --regid tester --init-groups env USER=tester PATH=/usr/local/bin:/usr/bin:/bin:/usr/local/go/bin sh -c "$0"`;

/** Prints the end of the log. Returns whether the command succeeded. */
async function runStep(name: string, command: string): Promise<boolean> {
  const log = join(home, `${name}.log`);
  process.stdout.write(`${name}: running on Debian ${release}; the log is ${log}\n`);
  const argv = ["sh", "-c", AS_USER, `exec >${name}.log 2>&1; ${command}`];
  const { code, stderr } = await runInDebianRoot(root, argv, { binds, env, timeoutMs: STEP_TIMEOUT_MS });
  const text = existsSync(log) ? readFileSync(log, "utf8") : "";
  const summary = /^(skipped|failures):$[^]*/m.exec(text)?.[0] ?? text.split("\n").slice(-8).join("\n");
  process.stdout.write(`${stderr}${summary}${name}: exit code ${code}\n\n`);
  return code === 0;
}

const CHECK_OUT =
  "git init -q outlast && cd outlast && git fetch -q /srv/head.bundle HEAD && git checkout -qf FETCH_HEAD";
if (!(await runStep("clone", CHECK_OUT))) process.exit(1);
const hasDemoPassed = values["no-demo"] || (await runStep("demo", "cd outlast && npm run demo"));
const testCommand = ["cd outlast && npm test --", ...testOptions.map(shellQuote)].join(" ");
const haveTestsPassed = await runStep("test", testCommand);
process.exitCode = hasDemoPassed && haveTestsPassed ? 0 : 1;
