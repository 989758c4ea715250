// `outlast rehearsal-environment`: runs in the isolated environment of a rehearsal.
import { Command } from "commander";
import { serveEnvironment } from "../../../verify/rehearsal/inside/serve.ts";

export function build(): Command {
  return new Command("rehearsal-environment").action(async () => {
    await serveEnvironment(process.stdin, process.stdout);
    process.exit(0);
  });
}
