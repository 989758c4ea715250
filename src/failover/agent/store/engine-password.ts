// The password with which the sites of a user database log in to each other. The store holds a nonce, from which the
// holders of the join token derive it; without a token, it holds the password. Each site also has the password in a file,
// because a standby needs it while the store is unavailable.
import { chown } from "node:fs/promises";
import { orThrow } from "../../../core/outcome.ts";
import { OWNER_ONLY } from "../../../platform/runtime/files/files.ts";
import { invalidJoinToken, workloadSecret } from "../../../platform/certificates/join-token.ts";
import { type Problem, unverified } from "../../../core/problem.ts";
import { hasReachedTlsStage } from "../../../platform/certificates/tls-identity.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { engineOwnedDirectory } from "../../../platform/runtime/files/file-owner.ts";
import { newToken } from "../../../platform/runtime/random.ts";
import { coalescedSleep } from "../../../platform/runtime/coalesced-sleep.ts";
import { withTimeout } from "../../../platform/runtime/with-timeout.ts";
import type { StoreEntry } from "../../store/contract.ts";
import type { StoreClient } from "./client.ts";
import { linkTimeoutMs } from "../../../core/failover/link-timings.ts";
import { currentHost } from "../../host.ts";

const KEY = "engine/password";
const POLL_MS = 300;
const TIMEOUT_MS = 2_000;

const NONCE_PREFIX = "nonce:";

/** Tells the tokens of two sites apart, and reveals neither. */
const tokenFingerprint = (): string | null => workloadSecret("fingerprint")?.slice(0, 16) ?? null;

function newStoredValue(): string {
  const fingerprint = tokenFingerprint();
  return fingerprint === null || !hasReachedTlsStage("connect")
    ? newToken()
    : `${NONCE_PREFIX}${fingerprint}:${newToken()}`;
}

/** Throws JOIN_TOKEN_INVALID if the value was written by a site with another token. */
function passwordOf(storedValue: string): string {
  if (!storedValue.startsWith(NONCE_PREFIX)) return storedValue;
  const password = workloadSecret(`engine-password ${storedValue}`);
  if (password !== null && storedValue.startsWith(`${NONCE_PREFIX}${tokenFingerprint()}:`))
    return password.slice(0, 32); // MariaDB's limit for a replication password.
  throw invalidJoinToken(
    "the sites' password is derived from a join token that this site does not have",
    "the certificates directory",
    "copy the file join-token from the primary's site, and restart this agent",
  );
}

export interface EnginePasswordOptions {
  readonly file: string;
  /** The engine's data directory, whose owner must also be able to read the file. */
  readonly dataDirectory: string;
  /** Formats the file's contents for the engine. */
  readonly formatFile: (password: string) => string;
  readonly storeClient: Pick<StoreClient, "readKeys" | "swap" | "excessRoundTripMs">;
  readonly author: string;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Returns when the file exists. */
export async function fetchEnginePassword(options: EnginePasswordOptions): Promise<void> {
  const { file, formatFile, storeClient, author, clock, signal } = options;
  while (!signal.aborted && (await currentHost().readText(file)) === null) {
    const password = await withTimeout(
      linkTimeoutMs(TIMEOUT_MS, "storeRequest", storeClient),
      signal,
      async (timeoutSignal) => {
        const readOutcome = await storeClient.readKeys({ keys: [KEY] }, timeoutSignal);
        if (readOutcome.kind !== "done") return null;
        const storedValue = readOutcome.value.entries.find(({ key }) => key === KEY)?.value;
        if (storedValue !== undefined) return passwordOf(storedValue);
        const value = newStoredValue();
        const swap = { compare: [{ key: KEY, revision: 0 }], write: [{ key: KEY, value }] };
        return (await storeClient.swap(author, currentHost().newId(), swap, timeoutSignal)).kind === "swapped"
          ? passwordOf(value)
          : null;
      },
    );
    if (password === null) await coalescedSleep(clock, POLL_MS, signal);
    else await currentHost().writeFileAtomic(file, formatFile(password), OWNER_ONLY);
  }
  if (!signal.aborted) await giveToEngine(options);
}

async function giveToEngine({
  file,
  dataDirectory,
}: Pick<EnginePasswordOptions, "file" | "dataDirectory">): Promise<void> {
  const owner = await currentHost().foreignOwner(engineOwnedDirectory(dataDirectory));
  if (owner !== null) await chown(file, owner.uid, owner.gid);
}

export async function writeEnginePassword(
  options: Pick<EnginePasswordOptions, "file" | "dataDirectory" | "formatFile">,
  password: string,
): Promise<void> {
  const { file, formatFile } = options;
  const text = formatFile(password);
  if ((await currentHost().readText(file)) !== text)
    await currentHost().writeFileAtomic(file, text, OWNER_ONLY);
  await currentHost().chmod(file, OWNER_ONLY);
  await giveToEngine(options);
}

/**
 * Rewrites the file if it differs from the store, after a rotation or because it was removed or opened to other users
 * (libpq then ignores it). Returns the password's store revision, or null if the store has not responded or has no
 * password.
 */
export async function syncEnginePassword(
  options: Pick<EnginePasswordOptions, "file" | "dataDirectory" | "formatFile" | "storeClient">,
  signal: AbortSignal,
): Promise<number | null> {
  const readOutcome = await options.storeClient.readKeys({ keys: [KEY] }, signal);
  const entry =
    readOutcome.kind === "done" ? readOutcome.value.entries.find(({ key }) => key === KEY) : undefined;
  if (entry === undefined) return null;
  await writeEnginePassword(options, passwordOf(entry.value));
  return entry.revision;
}

/** Returns the new password's revision, or null if the store has not confirmed it. */
export async function rotateEnginePassword(
  { storeClient, author }: Pick<EnginePasswordOptions, "storeClient" | "author">,
  signal: AbortSignal,
  value: string = newStoredValue(),
): Promise<number | null> {
  const swapOutcome = await storeClient.swap(
    author,
    currentHost().newId(),
    { compare: [], write: [{ key: KEY, value }] },
    signal,
  );
  return swapOutcome.kind === "swapped" ? swapOutcome.revision : null;
}

/** The nonce that replaces an exposed password is fixed, so that the sites know the new password before the store has it. */
const firstNonce = (): string => `${NONCE_PREFIX}${tokenFingerprint()}:secured`;

async function readNonce(
  storeClient: EnginePasswordOptions["storeClient"],
  signal: AbortSignal,
): Promise<StoreEntry | undefined> {
  const { entries } = orThrow(await storeClient.readKeys({ keys: [KEY] }, signal));
  return entries.find(({ key, value }) => key === KEY && value.startsWith(NONCE_PREFIX));
}

/** Returns the password that applies after `replaceExposedPassword`. Throws if the store does not answer. */
export const readNextPassword = async (
  storeClient: EnginePasswordOptions["storeClient"],
  signal: AbortSignal,
): Promise<string> => passwordOf((await readNonce(storeClient, signal))?.value ?? firstNonce());

/**
 * Replaces a password that the store holds in plain text by a nonce, and returns the nonce's revision. Throws if the store
 * does not confirm it.
 */
export async function replaceExposedPassword(
  options: Pick<EnginePasswordOptions, "storeClient" | "author">,
  signal: AbortSignal,
): Promise<number> {
  const revision =
    (await readNonce(options.storeClient, signal))?.revision ??
    (await rotateEnginePassword(options, signal, firstNonce()));
  if (revision === null) throw new Error("the consensus store has not confirmed the new password");
  return revision;
}

/**
 * Returns a readiness check for a site that has a join token and uses only TLS. If the store still holds the password itself, the workload
 * got there without 'outlast secure', and whoever read the store or the network before may know it.
 */
export function newExposedPasswordCheck(
  storeClient: Pick<StoreClient, "readKeys" | "excessRoundTripMs">,
  canRotate: boolean,
): (signal: AbortSignal) => Promise<Problem[]> {
  const problem = unverified(
    "PASSWORD_EXPOSED",
    "the sites' password was not replaced when the workload changed to TLS, so others may know it",
    canRotate
      ? "run 'outlast credentials rotate'"
      : "restore a backup into a new workload, which has its own password",
  );
  let stored: "unknown" | "password" | "nonce" = "unknown";
  return async (signal) => {
    if (stored === "nonce" || tokenFingerprint() === null || !hasReachedTlsStage("secured")) return [];
    const read = await storeClient.readKeys({ keys: [KEY] }, signal);
    const value = read.kind === "done" ? read.value.entries.find(({ key }) => key === KEY)?.value : undefined;
    if (value !== undefined) stored = value.startsWith(NONCE_PREFIX) ? "nonce" : "password";
    return stored === "password" ? [problem] : [];
  };
}
