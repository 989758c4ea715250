// Gives a directory that a dump is loaded into to the user who will run the server.
import { chownTree } from "../../../../platform/runtime/files/chown-tree.ts";
import { foreignOwner } from "../../../../platform/runtime/files/file-owner.ts";
import { runCommand } from "../../../../platform/runtime/process.ts";
import type { DeliveryLocation, DumpDelivery } from "../../../backup/rehearsal-contract.ts";
import { mariadbStartCommand } from "../restore/deliver.ts";

export async function planMariadbDelivery(
  { dataDirectory, programs }: DeliveryLocation,
  signal: AbortSignal,
): Promise<DumpDelivery> {
  const owner = await foreignOwner(dataDirectory);
  const { code, stdout } = await runCommand(["id", "-un", ...(owner === null ? [] : [String(owner.uid)])], {
    signal,
  });
  return {
    user: code === 0 ? stdout.trim() : "root",
    async finish() {
      if (owner !== null) await chownTree(dataDirectory, owner, signal);
      return await mariadbStartCommand(programs, dataDirectory, false);
    },
  };
}
