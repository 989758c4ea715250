// `outlast prepare-pod`: the command of a pod's init container.
import { Command, Option } from "commander";
import { preparePod } from "../../../deploy/kubernetes/container/prepare-pod.ts";
import { writeRepositoryPassword } from "../../../deploy/kubernetes/container/repository-password.ts";
import { certificatesOption } from "../../options/shared.ts";

interface Options {
  readonly fence?: boolean;
  readonly forwarding?: "4" | "6";
  readonly tun?: string;
  readonly repositoryPassword?: string;
  readonly certificates: string;
}

async function prepare({ forwarding, repositoryPassword, certificates, ...others }: Options): Promise<void> {
  if (repositoryPassword !== undefined) await writeRepositoryPassword(certificates, repositoryPassword);
  await preparePod(forwarding === undefined ? others : { ...others, forwarding: forwarding === "4" ? 4 : 6 });
}

export function build(): Command {
  return new Command("prepare-pod")
    .description("Set the sysctls of a pod's network namespace, and create its tun device")
    .option("--fence", "set the sysctls that the fence needs")
    .addOption(
      new Option("--forwarding <family>", "set the sysctls that a gateway needs").choices(["4", "6"]),
    )
    .option("--tun <directory>", "create the tun device in this directory")
    .option(
      "--repository-password <file>",
      "write the backup repository's password, derived from the join token",
    )
    .addOption(certificatesOption())
    .action(prepare);
}
