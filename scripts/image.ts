// Builds the container image as a tar file, and prints the image's name.
import { dirname, resolve } from "node:path";
import { parseArgs } from "node:util";
import { runPackagingCommand, withBuildContext } from "./packaging/command.ts";
import { buildImageArchive, IMAGE_OPTIONS, IMAGE_USAGE, parseImageChoice } from "./packaging/image.ts";

await runPackagingCommand(`sh scripts/image [--out FILE] ${IMAGE_USAGE}`, async () => {
  const { values, positionals } = parseArgs({
    options: { out: { type: "string", default: "outlast.tar" }, ...IMAGE_OPTIONS },
    allowPositionals: true,
  });
  const choice = parseImageChoice(values, positionals);
  const file = resolve(values.out);
  await withBuildContext(dirname(file), async (context) => {
    process.stdout.write(`${await buildImageArchive(choice, file, context)}\n`);
  });
});
