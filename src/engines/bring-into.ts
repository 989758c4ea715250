// A backup into the folder beside a member's data. What an agent that died, or lost the repository, has brought there stays for the next one.
import type { Outcome } from "../domain/outcome.ts";
import { makeFolder, sizeOf } from "../runtime/files.ts";
import type { Bring } from "./contract.ts";

/** `remove`: takes away whatever lies at `made`. `make`: where the folder is not simply this user's. */
export async function bringInto(
  made: string,
  bring: Bring,
  { remove, make }: { readonly remove: () => Promise<void>; readonly make?: () => Promise<void> },
  signal: AbortSignal,
): Promise<Outcome<string>> {
  const notes = `${made}.steps`;
  const removeUnlessBegun = async () => {
    if ((await sizeOf(notes)) === null) await remove();
  };
  await removeUnlessBegun();
  await make?.();
  const brought = await bring({ folder: await makeFolder(made, 0o700), notes }, signal);
  if (brought.kind !== "done") await removeUnlessBegun();
  return brought;
}
