// Lists the views, triggers, routines and events, and finds those whose DEFINER is no account. Using one fails with error 1449.
import { accountName, mariadbLiteral } from "../../config/settings.ts";
import type { MariadbRowQuery } from "../rows/tables.ts";
import { isUserDatabase } from "./inventory.ts";
import type { ServerProduct } from "./products.ts";

export interface Account {
  readonly user: string;
  /** Empty for a MariaDB role. */
  readonly host: string;
}

export interface StoredObject {
  /** In lower case, such as "view" or "procedure". */
  readonly kind: string;
  readonly database: string;
  readonly name: string;
  /** Null if it runs with the privileges of its invoker. */
  readonly definer: Account | null;
  /** Null unless SHOW CREATE cannot provide it. */
  readonly body: string | null;
}

export const displayAccount = ({ user, host }: Account): string =>
  host === "" ? mariadbLiteral(user) : accountName({ user, host });

const QUERIES = {
  view: "SELECT TABLE_SCHEMA AS db, TABLE_NAME AS name, DEFINER AS definer, SECURITY_TYPE AS security FROM information_schema.VIEWS",
  trigger:
    "SELECT TRIGGER_SCHEMA AS db, TRIGGER_NAME AS name, DEFINER AS definer FROM information_schema.TRIGGERS",
  routine: `SELECT ROUTINE_SCHEMA AS db, ROUTINE_NAME AS name, DEFINER AS definer, SECURITY_TYPE AS security, ROUTINE_TYPE AS type
    FROM information_schema.ROUTINES`,
};

function parseDefiner(definer: string): Account | null {
  const [, user = definer, host = ""] = /^(.*)@([^@]*)$/s.exec(definer) ?? [];
  return user === "" ? null : { user, host };
}

export async function listStoredObjects(
  query: MariadbRowQuery,
  product: ServerProduct,
): Promise<StoredObject[]> {
  const objects: StoredObject[] = [];
  for (const [kind, text] of Object.entries({ ...QUERIES, event: product.eventsQuery }))
    for (const { db, name, definer, security, type = kind, body } of await query(text))
      objects.push({
        kind: String(type).toLowerCase(),
        database: String(db),
        name: String(name),
        definer: security === "INVOKER" ? null : parseDefiner(String(definer)),
        body: typeof body === "string" ? body : null,
      });
  return objects.filter(({ database }) => isUserDatabase(database));
}

/** The server matches a definer's host against the patterns of the accounts, as for a client. */
export async function missingDefiners(
  query: MariadbRowQuery,
  objects: readonly StoredObject[],
): Promise<{ readonly account: Account; readonly objects: readonly StoredObject[] }[]> {
  const missing = [];
  for (const group of Map.groupBy(objects, ({ definer }) => JSON.stringify(definer)).values()) {
    const account = group[0]?.definer ?? null;
    if (account === null) continue;
    const [user, host] = [account.user, account.host.toLowerCase()].map(mariadbLiteral);
    const found = await query(`SELECT 1 FROM mysql.user WHERE User = ${user} AND ${host} LIKE LOWER(Host)`);
    if (found.length === 0) missing.push({ account, objects: group });
  }
  return missing;
}

export const describeObject = ({ kind, database, name }: StoredObject): string =>
  `the ${kind} ${database}.${name}`;

export function describeObjects(objects: readonly StoredObject[]): string {
  const [first = "", ...others] = objects.map(describeObject);
  return others.length === 0 ? first : `${first} and ${others.length} more`;
}
