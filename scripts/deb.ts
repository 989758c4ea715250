// Builds one Debian package per architecture, and prints their paths.
import { parseArgs } from "node:util";
import { parseArchitecture, runPackagingCommand, withBuildContext } from "./packaging/command.ts";
import { buildDeb } from "./packaging/deb.ts";
import { ARCHITECTURES } from "./packaging/package.ts";
import { stagePayload } from "./packaging/payload.ts";

await runPackagingCommand("sh scripts/deb [--out DIRECTORY] [amd64] [arm64]", async () => {
  const { values, positionals } = parseArgs({
    options: { out: { type: "string", default: "." } },
    allowPositionals: true,
  });
  const names = positionals.length === 0 ? Object.keys(ARCHITECTURES) : [...new Set(positionals)];
  const architectures = names.map(parseArchitecture);
  await withBuildContext(values.out, async (context) => {
    for (const architecture of architectures)
      process.stdout.write(`${await buildDeb(await stagePayload(architecture, context), context)}\n`);
  });
});
