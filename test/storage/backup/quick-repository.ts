// Creates an empty restic repository with a quick key, whatever its password is, and without the seconds that `restic init` takes.
import { randomBytes } from "node:crypto";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { quickKeyFile, seal } from "../../../src/storage/backup/repository/quick-key.ts";

/** The irreducible polynomial of the example in restic's design document. */
const CHUNKER_POLYNOMIAL = "25b468838dcb75";

/** Use it instead of `repository.initialise()`, then open `path` with the same password file. */
export async function createQuickRepository(path: string, passwordFile: string): Promise<void> {
  const master = randomBytes(64);
  const part = (from: number, to: number) => master.subarray(from, to).toString("base64");
  const masterKey = JSON.stringify({ encrypt: part(0, 32), mac: { k: part(32, 48), r: part(48, 64) } });
  const key = quickKeyFile(masterKey, (await readFile(passwordFile, "utf8")).trim());
  const config = { version: 2, id: randomBytes(32).toString("hex"), chunker_polynomial: CHUNKER_POLYNOMIAL };
  for (const name of ["data", "index", "keys", "locks", "snapshots"])
    await mkdir(join(path, name), { recursive: true, mode: 0o700 });
  await writeFile(join(path, "keys", key.id), key.text);
  await writeFile(join(path, "config"), seal(master, JSON.stringify(config)));
}
