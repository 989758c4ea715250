// Tests whether one site's database can commit, over a connection that is kept between probes.
//
//    read the password ─► reuse the idle session, or connect ─► write ─► keep the session, or close it
import { type Failure, OutlastError } from "../../../../core/outcome.ts";
import { parseTargetUrl, redactedUrl } from "../../../../engines/connection-string/target-url.ts";
import type { CommitAcknowledgement, CommitSession } from "../../../../engines/contracts/commit-check.ts";
import { commitCheckFor } from "../../../../engines/table.ts";
import type { Clock } from "../../../../platform/runtime/clock.ts";
import { errorMessage } from "../../../../platform/runtime/error-message.ts";
import { readUserText } from "../../../../platform/runtime/files/files.ts";
import { type DatabaseFailure, explainCommitFailure } from "./explain-failure.ts";

/** A session keeps the address, the login and the settings with which it started, so it is replaced at this age. */
export const SESSION_MAX_AGE_MS = 60_000;
/** After the deadline, a client has this long to report what it was waiting for. */
const GRACE_MS = 50;

export interface DatabaseProbeOptions {
  readonly site: string;
  /** It has passed the plan's rules. */
  readonly url: string;
  readonly passwordFile: string | null;
  readonly record: string;
  readonly timeoutMs: number;
  readonly clock: Clock;
}

export type DatabaseProbeResult = CommitAcknowledgement | DatabaseFailure;

export interface DatabaseProbe extends Disposable {
  /** Never rejects, and returns soon after the signal aborts. */
  run(signal: AbortSignal): Promise<DatabaseProbeResult>;
}

interface OpenSession {
  readonly session: CommitSession;
  readonly password: string | null;
  readonly openedMs: number;
}

type ClientFailure = Pick<Failure, "code" | "what">;

/** Makes no network requests. */
export async function openDatabaseProbe(options: DatabaseProbeOptions): Promise<DatabaseProbe> {
  const { site, passwordFile, record, timeoutMs, clock } = options;
  const url = parseTargetUrl(options.url);
  const product = commitCheckFor(url.scheme);
  if (product === undefined) throw new RangeError(`no commit check for ${url.scheme}://`);
  const driver = await product.driver();
  const database = { site, driver, displayUrl: redactedUrl(url), user: url.user, passwordFile };
  const serverWaitMs = Math.max(1, Math.floor(timeoutMs / 2));
  let idle: OpenSession | null = null;
  let isDisposed = false;

  /** A probe owns its session, because the next probe can start before this one has returned. */
  function takeIdle(password: string | null): OpenSession | null {
    const taken = idle;
    idle = null;
    if (taken === null) return null;
    const isCurrent = taken.password === password && clock.nowMs() - taken.openedMs < SESSION_MAX_AGE_MS;
    if (isCurrent && !taken.session.isClosed()) return taken;
    taken.session.end();
    return null;
  }

  async function connect(password: string | null, signal: AbortSignal): Promise<OpenSession | ClientFailure> {
    // The check must not depend on the environment or on files such as ~/.pgpass, which differ between machines.
    const target = { url: { ...url, password }, run: "health", env: {}, home: "/nonexistent" };
    try {
      const opened = await driver.connect({ target, record, serverWaitMs }, signal);
      if (opened.kind === "done") return { session: opened.value, password, openedMs: clock.nowMs() };
      return opened.failure;
    } catch (cause) {
      return cause instanceof OutlastError
        ? cause.failure
        : { code: "COMMIT_CHECK_SETTINGS", what: errorMessage(cause) };
    }
  }

  async function attempt(signal: AbortSignal): Promise<DatabaseProbeResult> {
    const secret = await readPassword(passwordFile);
    if ("code" in secret) return explainCommitFailure(database, secret, false);
    const open = takeIdle(secret.password) ?? (await connect(secret.password, signal));
    if ("code" in open) return explainCommitFailure(database, open, false);
    const written = await open.session.commit(clock.wall(), signal);
    const result =
      written.kind === "done" ? written.value : explainCommitFailure(database, written.failure, true);
    // A standby is read-only for months, and should not see a new login for every probe.
    const isReusable = !("code" in result) || result.code === "COMMIT_CHECK_READ_ONLY";
    if (isReusable && idle === null && !isDisposed) idle = open;
    else open.session.end();
    return result;
  }

  return {
    async run(signal) {
      const { promise: overdue, resolve } = Promise.withResolvers<DatabaseFailure>();
      // The clients expect an error as the reason for an abort, whereas a probe's is a message.
      const deadline = new AbortController();
      const giveUp = async () => {
        deadline.abort(new Error(String(signal.reason)));
        await clock.sleep(GRACE_MS);
        resolve(explainCommitFailure(database, { code: "DEADLINE", what: String(signal.reason) }, false));
      };
      const onAbort = () => void giveUp();
      if (signal.aborted) onAbort();
      signal.addEventListener("abort", onAbort, { once: true });
      const result = await Promise.race([attempt(deadline.signal), overdue]);
      signal.removeEventListener("abort", onAbort);
      return result;
    },
    [Symbol.dispose]() {
      isDisposed = true;
      idle?.session.end();
      idle = null;
    },
  };
}

/** The file is read for every probe, so that a corrected or rotated password needs no restart. */
async function readPassword(
  path: string | null,
): Promise<{ readonly password: string | null } | ClientFailure> {
  if (path === null) return { password: null };
  const code = "COMMIT_CHECK_PASSWORD_FILE";
  try {
    const password = (await readUserText(path)).replace(/[\r\n]+$/, "");
    return password === "" ? { code, what: `${path} is empty` } : { password };
  } catch (cause) {
    const reason = (cause as NodeJS.ErrnoException).code ?? errorMessage(cause);
    return { code, what: `${path} cannot be read (${reason})` };
  }
}
