// Decrypts a file with GPG or age. Keys reach them as files, and their messages about a key are never repeated.
import { open, readFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { OutlastError } from "../../../core/outcome.ts";
import { unreadableDumpError } from "../../../engines/backup/dump-file.ts";
import { hostCannotTestError } from "../../../engines/backup/rehearsal-contract.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import { fileSize, removeTree } from "../../../platform/runtime/files/files.ts";
import { runCommand } from "../../../platform/runtime/process.ts";
import type { DumpContext, DumpSource } from "./contract.ts";
import {
  failureReason,
  newWorkDirectory,
  provideTool,
  requireInstalled,
  runTool,
  writingTo,
} from "./tools.ts";

export interface Decryption {
  /** For messages. */
  readonly name: string;
  readonly input: string;
  readonly output: string;
  readonly source: DumpSource;
}

const GPG = [
  "--no-options",
  "--batch",
  "--no-tty",
  "--no-random-seed-file",
  "--pinentry-mode=loopback",
  "--trust-model=always",
];
const GPG_KEY_FAILURE =
  /No secret key|Bad session key|Bad passphrase|No passphrase|can't get input|No agent running|Checksum error|invalid cipher|unknown cipher/i;
const AGE_DAMAGE =
  /failed to (?:read header|read nonce|decrypt and authenticate)|bad header MAC|unexpected EOF|invalid armor|trailing data|last chunk is empty/;
const KEY_REMEDY = "give the key for which the backup was encrypted with --key-file or keyFile";

const wrongKeyError = (
  { name, source: { keyFile } }: Decryption,
  program: string,
  next = KEY_REMEDY,
): OutlastError =>
  hostCannotTestError(
    `${name} is encrypted with ${program}, and ${keyFile === undefined ? "no key for it was found" : "the key or its passphrase does not open it"}`,
    keyFile ?? name,
    next,
  );

const readKey = (file: string): Promise<Buffer> =>
  readFile(file).catch((cause: unknown) => {
    throw hostCannotTestError(`the key file cannot be read: ${errorMessage(cause)}`, file, KEY_REMEDY);
  });

export async function decryptAge(task: Decryption, context: DumpContext): Promise<void> {
  const { name, input, output, source } = task;
  if (source.keyFile === undefined) throw wrongKeyError(task, "age");
  await readKey(source.keyFile);
  const age = [await provideTool("age", context), "--decrypt", "--identity", source.keyFile, input];
  const result = await runTool(writingTo(output, age), context);
  if (result.code === 0) return;
  const damage = AGE_DAMAGE.exec(result.stderr)?.[0];
  throw damage === undefined
    ? wrongKeyError(
        task,
        "age",
        `${KEY_REMEDY}; age reads a passphrase only from a terminal, so use an identity without one`,
      )
    : unreadableDumpError(name, `${name} is truncated or damaged: age reports "${damage}"`);
}

/** A keyring that exists only for one decryption, with its agent. */
async function temporaryKeyring(
  gpg: string,
  context: DumpContext,
): Promise<AsyncDisposable & { home: string }> {
  const directory = await newWorkDirectory(context);
  const handle = await open(directory);
  // The path of the agent's socket may have only about 100 bytes.
  const home = `/proc/${process.pid}/fd/${handle.fd}`;
  return {
    home,
    async [Symbol.asyncDispose]() {
      for (const action of [["--kill", "gpg-agent"], ["--remove-socketdir"]])
        await runCommand([join(dirname(gpg), "gpgconf"), "--homedir", home, ...action]);
      await handle.close();
      await removeTree(directory);
    },
  };
}

/** The key file is a secret key or a passphrase. Without one, the user's own keyring is used. */
export async function decryptGpg(task: Decryption, context: DumpContext): Promise<void> {
  const { name, input, output, source } = task;
  const { keyFile, repository } = source;
  const program = await requireInstalled("gpg", "gnupg", name);
  const key = keyFile === undefined ? null : await readKey(keyFile);
  const ownHome = context.env["GNUPGHOME"] || join(context.home, ".gnupg");
  await using keyring =
    key === null && (await fileSize(ownHome)) !== null ? null : await temporaryKeyring(program, context);
  const gpg = [program, `--homedir=${keyring?.home ?? ownHome}`, ...GPG];
  // A binary key begins with a packet's tag, and contains bytes that no passphrase has.
  const isSecretKey = key !== null && (key.includes("-----BEGIN PGP") || key.includes(0));
  const passphraseFile = (isSecretKey ? undefined : keyFile) ?? repository.passwordFile;
  if (passphraseFile !== "") await readKey(passphraseFile);
  const passphrase = passphraseFile === "" ? [] : [`--passphrase-file=${passphraseFile}`];
  if (isSecretKey && keyFile !== undefined)
    await runTool([...gpg, ...passphrase, "--import", "--", keyFile], context, { killsChildren: false });
  const decrypt = [
    ...gpg,
    ...passphrase,
    "--quiet",
    "--no-symkey-cache",
    "--skip-verify",
    "--output=-",
    "--decrypt",
    "--",
    input,
  ];
  const result = await runTool(writingTo(output, decrypt), context, { killsChildren: false });
  if (result.code === 0) return;
  throw GPG_KEY_FAILURE.test(result.stderr) && (await fileSize(output)) === 0
    ? wrongKeyError(
        task,
        "GPG",
        `${KEY_REMEDY}, and the passphrase of a protected key with --password-file or passwordFile`,
      )
    : unreadableDumpError(name, `${name} is truncated or damaged: ${failureReason(result)}`);
}
