// Finds the roles that a line of a dump needs or creates. Pure.

const NAME = String.raw`(?:"(?:[^"]|"")+"|[\p{L}_][\p{L}\d_$]*)`;
const ROLE_REFERENCES = [
  `^ALTER .* OWNER TO (${NAME});$`,
  `GRANT .* TO (${NAME})(?: WITH GRANT OPTION)?;$`,
  `REVOKE .* FROM (${NAME});$`,
  `^ALTER DEFAULT PRIVILEGES FOR ROLE (${NAME}) `,
  `^CREATE USER MAPPING FOR (${NAME}) `,
  `^SET SESSION AUTHORIZATION (${NAME});$`,
  `^CREATE POLICY ${NAME} ON ${NAME}\\.${NAME}(?: AS RESTRICTIVE)?(?: FOR \\w+)? TO (${NAME}(?:, ${NAME})*)`,
].map((pattern) => new RegExp(pattern, "u"));
const NAMES = new RegExp(NAME, "gu");
const AUTHORIZATION_LITERAL = /^SET SESSION AUTHORIZATION '(.*)';$/;
const OWNED_BY_SUPERUSER = /^ALTER (?:EVENT TRIGGER|FOREIGN DATA WRAPPER|SUBSCRIPTION) /;
const CREATED_ROLE = new RegExp(`^CREATE ROLE (${NAME});$`, "u");
const RESERVED = /^(?:pg_|(?:public|default|current_user|current_role|session_user)$)/;

export interface NeededRole {
  readonly name: string;
  readonly isSuperuser: boolean;
}

const namesIn = (line: string, pattern: RegExp): string[] =>
  [...(pattern.exec(line)?.[1]?.match(NAMES) ?? [])].map((name) =>
    name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name.toLowerCase(),
  );

export const createdRole = (line: string): string | null => namesIn(line, CREATED_ROLE)[0] ?? null;

export const neededRoles = (line: string): NeededRole[] =>
  ROLE_REFERENCES.flatMap((pattern) => namesIn(line, pattern))
    .concat(AUTHORIZATION_LITERAL.exec(line)?.[1]?.replaceAll("''", "'") ?? [])
    .filter((name) => !RESERVED.test(name))
    .map((name) => ({ name, isSuperuser: OWNED_BY_SUPERUSER.test(line) }));
