// Keeps a copy of the user's settings and access rules inside the primary's data directory. The originals are outside
// it (src/engines/postgresql/layout.ts), so backups would lack them, and a restored site needs them. The copy includes keys, so only the
// engine's user may read it.
import { join } from "node:path";
import * as z from "zod";
import { done, type Outcome } from "../../../core/outcome.ts";
import { readText } from "../../../platform/runtime/files/files.ts";
import { engineOwnedDirectory, foreignOwner } from "../../../platform/runtime/files/file-owner.ts";
import type { MemberSpec } from "../../contracts/engine.ts";
import { CONFIG_COPY_FILE, postgresqlLayout } from "../layout.ts";
import { writeSiteLocalFiles } from "./site-local-files.ts";
import { type UserConfigFiles, readLocalUserConfig } from "./copy-user-files.ts";
import { parseJsonOrNull } from "../../../core/text/parse-json.ts";

const OWNER_ONLY = 0o600;

const configCopy = z.object({
  places: z.object({ settings: z.string(), access: z.string() }),
  folders: z.array(z.string()),
  found: z.array(
    z.object({
      path: z.string(),
      kind: z.enum(["settings", "access", "folder of settings", "folder of access", "other"]),
      base64: z.string(),
    }),
  ),
});

export async function saveConfigCopy(member: MemberSpec, signal: AbortSignal): Promise<Outcome> {
  const read = await readLocalUserConfig(member, signal);
  if (read.kind !== "done") return read;
  const { paths, directories, files: storedFiles } = read.value;
  const files = storedFiles.map(({ path, kind, content }) => ({
    path,
    kind,
    base64: Buffer.from(content).toString("base64"),
  }));
  const text = `${JSON.stringify({ places: paths, folders: directories, found: files }, null, 1)}\n`;
  const { data } = postgresqlLayout(member.memberDirectory);
  if ((await readText(join(data, CONFIG_COPY_FILE))) === text) return done(undefined);
  const owner = (await foreignOwner(engineOwnedDirectory(member.memberDirectory))) ?? {
    uid: process.getuid?.() ?? 0,
    gid: process.getgid?.() ?? 0,
  };
  await writeSiteLocalFiles(
    [{ name: CONFIG_COPY_FILE, content: Buffer.from(text), mode: OWNER_ONLY, ...owner }],
    data,
  );
  return done(undefined);
}

/** Returns null if the data has no valid copy, as for a server that Outlast did not manage. */
export async function readConfigCopy(data: string): Promise<UserConfigFiles | null> {
  const parsed = configCopy.safeParse(parseJsonOrNull((await readText(join(data, CONFIG_COPY_FILE))) ?? ""));
  if (!parsed.success) return null;
  const { places: paths, folders: directories, found: storedFiles } = parsed.data;
  return {
    paths,
    directories,
    files: storedFiles.map(({ path, kind, base64 }) => ({
      path,
      kind,
      content: Buffer.from(base64, "base64"),
    })),
  };
}
