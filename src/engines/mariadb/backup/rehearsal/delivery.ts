// Gives a directory that a dump is loaded into to the user who will run the server.
import { chmod } from "node:fs/promises";
import { chownTree } from "../../../../platform/runtime/files/chown-tree.ts";
import { foreignOwner } from "../../../../platform/runtime/files/file-owner.ts";
import { runCommand } from "../../../../platform/runtime/process.ts";
import type { DeliveryLocation, DumpDelivery } from "../../../backup/rehearsal-contract.ts";
import { chooseAccount } from "../../../backup/server-account.ts";
import { mariadbStartCommand, requireOwnDirectory } from "../restore/deliver.ts";

export async function planMariadbDelivery(
  { dataDirectory, programs }: DeliveryLocation,
  signal: AbortSignal,
): Promise<DumpDelivery> {
  await requireOwnDirectory(dataDirectory);
  const server = { program: programs["mariadbd"] ?? "mariadbd", usualUser: "mysql" };
  const usual = await chooseAccount(dataDirectory, null, server, signal);
  const foreign = await foreignOwner(dataDirectory);
  const owner = foreign ?? usual.owner;
  const { code, stdout } = await runCommand(["id", "-un", ...(owner === null ? [] : [String(owner.uid)])], {
    signal,
  });
  return {
    user: code === 0 ? stdout.trim() : "root",
    async finish() {
      // The directory has the socket, and a dump may bring accounts without a password.
      await chmod(dataDirectory, 0o700);
      if (owner !== null) await chownTree(dataDirectory, owner, signal);
      const isUsualUser = foreign === null && owner !== null;
      return await mariadbStartCommand(programs, dataDirectory, true, isUsualUser ? usual.name : undefined);
    },
  };
}
