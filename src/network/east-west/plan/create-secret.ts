// Creates the secret file of a tunnel, and never replaces one: members with different secrets cannot exchange keys.
import { dirname } from "node:path";
import { OutlastError } from "../../../core/outcome.ts";
import { errorMessage } from "../../../platform/runtime/error-message.ts";
import {
  fileSize,
  makeDirectory,
  OWNER_ONLY,
  writeFileAtomic,
} from "../../../platform/runtime/files/files.ts";
import { newTunnelSecret, readTunnelSecrets } from "../secret.ts";

/** Throws TUNNEL_SECRET_INVALID if an existing file is unusable, and EAST_WEST_SECRET_NOT_WRITTEN. */
export async function ensureTunnelSecret(
  path: string,
  text: string = newTunnelSecret(),
): Promise<"created" | "kept"> {
  try {
    if ((await fileSize(path)) === null) {
      await makeDirectory(dirname(path));
      await writeFileAtomic(path, text, OWNER_ONLY);
      return "created";
    }
  } catch (cause) {
    throw new OutlastError({
      code: "EAST_WEST_SECRET_NOT_WRITTEN",
      definite: true,
      what: `cannot create the secret file: ${errorMessage(cause)}`,
      where: path,
      next: "run the command with sudo, or choose a writable path with --secret-file",
      cause,
    });
  }
  const existing = await readTunnelSecrets(path);
  if (existing.kind === "done") return "kept";
  const next =
    "the file was not changed; replace it with another member's copy, or remove it if no member runs yet";
  throw new OutlastError({ ...existing.failure, next });
}
