// Handles the password of the agents' role and the ledger's, which all sites read from the consensus store. It is
// stored as a PostgreSQL password file, so that the engine and its tools can read it and it appears in no command line
// or setting.
import { readText } from "../../../platform/runtime/files/files.ts";
import { AGENT_ROLE } from "../layout.ts";

export const postgresqlPasswordFile = (password: string): string => `*:*:*:${AGENT_ROLE}:${password}\n`;

/** Returns null if there is no password yet. */
export async function readAgentPassword(file: string): Promise<string | null> {
  const text = await readText(file);
  return text === null ? null : (text.trim().split(":").at(-1) ?? null);
}
