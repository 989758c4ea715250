// Gives a directory that a dump is loaded into to the user who will run the server.
import { chmod } from "node:fs/promises";
import { join } from "node:path";
import { readText } from "../../../../platform/runtime/files/files.ts";
import type { DeliveryLocation, DumpDelivery } from "../../../backup/rehearsal-contract.ts";
import { chooseAccount, chownToAccount } from "../../../backup/server-account.ts";
import { AUTO_CONF } from "../../config/restore-overrides.ts";
import { parseSettings } from "../../config/setting-lines.ts";
import { spareAddress } from "../delivery/spare-address.ts";
import { restoredStartCommand } from "../delivery/target.ts";

export async function planPostgresqlDelivery(
  { dataDirectory, programs }: DeliveryLocation,
  signal: AbortSignal,
): Promise<DumpDelivery> {
  const postgres = programs["postgres"] ?? "postgres";
  const account = await chooseAccount(
    dataDirectory,
    null,
    { program: postgres, usualUser: "postgres" },
    signal,
  );
  return {
    user: account.name,
    async finish() {
      // The server rejects a data directory that other users can enter.
      await chmod(dataDirectory, 0o700);
      await chownToAccount(dataDirectory, account, signal);
      const texts = await Promise.all(
        ["postgresql.conf", AUTO_CONF].map((name) => readText(join(dataDirectory, name))),
      );
      const address = await spareAddress(dataDirectory, parseSettings(texts.join("\n")));
      return restoredStartCommand(dataDirectory, { postgres, account, debian: null }, address);
    },
  };
}
