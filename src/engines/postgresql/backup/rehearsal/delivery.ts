// Gives a directory that a dump is loaded into to the user who will run the server.
import { chmod } from "node:fs/promises";
import type { DeliveryLocation, DumpDelivery } from "../../../backup/rehearsal-contract.ts";
import { chooseAccount, chownToAccount } from "../delivery/server-account.ts";
import { restoredStartCommand } from "../delivery/target.ts";

export async function planPostgresqlDelivery(
  { dataDirectory, programs }: DeliveryLocation,
  signal: AbortSignal,
): Promise<DumpDelivery> {
  const postgres = programs["postgres"] ?? "postgres";
  const account = await chooseAccount(dataDirectory, null, postgres, signal);
  return {
    user: account.name,
    async finish() {
      // The server rejects a data directory that other users can enter.
      await chmod(dataDirectory, 0o700);
      await chownToAccount(dataDirectory, account, signal);
      return restoredStartCommand(dataDirectory, { postgres, account, debian: null }, {});
    },
  };
}
