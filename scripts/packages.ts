// Builds the deb, the RPM and the container image, lists their checksums in SHA256SUMS, and prints the paths. Nothing is
// published.
import { rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { parseArgs } from "node:util";
import { runCommandOk } from "../src/platform/runtime/process.ts";
import { parseArchitecture, runPackagingCommand, withBuildContext } from "./packaging/command.ts";
import { buildDeb } from "./packaging/deb.ts";
import { buildImageArchive, IMAGE_OPTIONS, IMAGE_USAGE, parseImageChoice } from "./packaging/image.ts";
import { PACKAGE } from "./packaging/package.ts";
import { stagePayload } from "./packaging/payload.ts";
import { buildRpm } from "./packaging/rpm.ts";

const NATIVE = process.arch === "x64" ? "amd64" : process.arch;

await runPackagingCommand(
  `sh scripts/packages [--out DIRECTORY] [--arch amd64|arm64]... ${IMAGE_USAGE}`,
  async () => {
    const { values, positionals } = parseArgs({
      options: {
        out: { type: "string", default: "packages" },
        arch: { type: "string", multiple: true, default: [NATIVE] },
        ...IMAGE_OPTIONS,
      },
      allowPositionals: true,
    });
    const architectures = [...new Set(values.arch)].map(parseArchitecture);
    const choice = parseImageChoice(values, positionals);
    await withBuildContext(values.out, async (context) => {
      // The checksums exist only if the last build was complete.
      const checksums = join(context.out, "SHA256SUMS");
      rmSync(checksums, { force: true });
      // The image comes first, because its packages are the most likely to be refused.
      const image = join(
        context.out,
        `outlast-image_${PACKAGE.version}-pg${choice.postgresql.join("-")}_${NATIVE}.tar`,
      );
      context.progress(`the image's name is ${await buildImageArchive(choice, image, context)}`);
      const files = [image];
      for (const architecture of architectures) {
        context.progress(`building the deb and the RPM for ${architecture} ...`);
        const payload = await stagePayload(architecture, context);
        files.push(await buildDeb(payload, context), await buildRpm(payload, context));
      }
      const names = files.map((file) => basename(file)).sort();
      const { stdout } = await runCommandOk(["sha256sum", "--", ...names], {
        cwd: context.out,
        timeoutMs: 300_000,
      });
      writeFileSync(checksums, stdout);
      process.stdout.write(`${[...files, checksums].join("\n")}\n`);
    });
  },
);
