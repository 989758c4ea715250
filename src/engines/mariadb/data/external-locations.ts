// Finds the tables whose files are outside the data directory, because they were created with DATA DIRECTORY.
import { glob } from "node:fs/promises";
import { join } from "node:path";
import { readText } from "../../../platform/runtime/files/files.ts";
import { mariadbLayout } from "../layout.ts";

/** InnoDB records the path of each such file in a link file. */
export async function externalTableFiles(memberDirectory: string): Promise<readonly string[]> {
  const { datadir } = mariadbLayout(memberDirectory);
  const paths: string[] = [];
  for await (const link of glob("*/*.isl", { cwd: datadir }))
    paths.push((await readText(join(datadir, link)))?.trim() ?? link);
  return paths;
}
