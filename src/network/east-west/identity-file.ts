// Stores a member's identity, and the identities that it knows of its peers, in `identity.json` on its volume.
import { join } from "node:path";
import * as z from "zod";
import { definiteError } from "../../core/outcome.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { readText, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import { identitySchema } from "./exchange/identity.ts";
import type { ExchangeState } from "./exchange/state.ts";

const fileSchema = z.object({
  format: z.literal(1),
  network: z.string(),
  member: z.string(),
  identity: identitySchema,
  joined: z.boolean(),
  retired: z.boolean(),
  peers: z.array(z.object({ name: z.string(), identity: identitySchema })),
});
export type IdentityFile = z.infer<typeof fileSchema>;

const identityPath = (directory: string): string => join(directory, "identity.json");

const invalid = (directory: string, problem: string, hint: string) =>
  definiteError(
    "TUNNEL_STATE_INVALID",
    3,
    `the tunnel's identity file ${problem}`,
    identityPath(directory),
    hint,
  );

/** Returns null on an empty volume. Throws TUNNEL_STATE_INVALID, because a new identity would retire the real member. */
export async function readIdentityFile(
  directory: string,
  network: string,
  member: string,
): Promise<IdentityFile | null> {
  const text = await readText(identityPath(directory)).catch((cause: Error) => {
    throw invalid(
      directory,
      `cannot be read: ${cause.message}`,
      "check the volume and the file's permissions",
    );
  });
  if (text === null) return null;
  const { data } = fileSchema.safeParse(parseJsonOrNull(text));
  if (data === undefined)
    throw invalid(directory, "is damaged, or from a later release", "delete it to join as a new incarnation");
  if (data.network === network && data.member === member) return data;
  throw invalid(
    directory,
    `belongs to member ${data.member} of ${data.network}, not to ${member} of ${network}`,
    "mount the right volume, or give each member a directory of its own",
  );
}

/** Throws TUNNEL_STATE_INVALID. */
export async function writeIdentityFile(
  directory: string,
  network: string,
  state: ExchangeState,
): Promise<void> {
  const file: IdentityFile = {
    format: 1,
    network,
    member: state.self.name,
    identity: state.identity,
    joined: state.unacceptedStamp !== "incarnation",
    retired: state.memberState === "retired",
    peers: [...state.links].flatMap(([name, { identity }]) =>
      identity === null ? [] : [{ name, identity }],
    ),
  };
  await writeFileAtomic(identityPath(directory), `${JSON.stringify(file, null, 2)}\n`).catch(
    (cause: Error) => {
      throw invalid(
        directory,
        `cannot be written: ${cause.message}`,
        "check that the volume is writable and not full",
      );
    },
  );
}
