// Recognises the passwordless rules that Outlast itself wrote into a restored pg_hba.conf. They were safe only behind the private
// socket directory of a managed server, or were never in effect.
import { OUTLAST_COMMENTS, SUPERUSER_RULE } from "../../adoption/released-config.ts";
import { readConfigCopy } from "../../config/config-copy.ts";
import { USER_CONFIG_DIRECTORY } from "../../config/user-config.ts";
import { AGENT_ROLE } from "../../layout.ts";

/** Peer authentication would instead lock the superuser out when an agent runs the directory as another system user. */
export const PRIVATE_SOCKET = `
# Added by outlast restore, because pg_hba.conf admits the superuser on the socket without a password:
unix_socket_permissions = 0700
`;

const isAgentsRuleFile = (path = ""): boolean => path.endsWith(`/${USER_CONFIG_DIRECTORY}/pg_hba.conf`);

/** Whether the rules that were at `path` still have the superuser's rule of a new workload. Pure. */
export function hasInitialSuperuserRule(rules: string, path: string | undefined): boolean {
  const lines = rules.split("\n").map((line) => line.trim().replaceAll(/\s+/g, " "));
  return (
    lines.includes(SUPERUSER_RULE) &&
    (isAgentsRuleFile(path) || lines.some((line) => OUTLAST_COMMENTS.includes(line)))
  );
}

/** Whether an agent ran the server with rules from elsewhere, so that pg_hba.conf in `directory` is left over from initdb. */
export async function hasUnusedRuleFile(directory: string, superuser: string): Promise<boolean> {
  const copy = await readConfigCopy(directory);
  return copy === null ? superuser === AGENT_ROLE : isAgentsRuleFile(copy.paths.access);
}

/** Makes initdb's rules for localhost require a password. Pure. */
export const withoutLocalhostTrust = (rules: string): string =>
  rules.replaceAll(/^(host +\w+ +all +(?:127\.0\.0\.1\/32|::1\/128) +)trust$/gm, "$1scram-sha-256");
