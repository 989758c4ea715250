// Runs a user's check: a database command in Extended JSON, such as {"count": "orders"}, or an array of commands.
import { BSON, type Db, type Document, type MongoClient } from "mongodb";
import type { ValidationQuery } from "../../../core/backup.ts";
import { queryFailedError } from "../../backup/validation-query.ts";

/** A date becomes seconds since 1970, as `dump.timeQuery` needs, and an array counts as its first element. */
function asText(value: unknown): string | null {
  if (value === undefined || value === null) return null;
  if (Array.isArray(value)) return asText(value[0]);
  if (value instanceof Date) return String(value.getTime() / 1_000);
  if (value instanceof BSON.Decimal128 || value instanceof BSON.Long) return value.toString();
  return typeof value === "string" ? value : BSON.EJSON.stringify(value);
}

/** Returns the first field of the reply. For a cursor, that of its first document, where `_id` comes last. */
async function runCommand(database: Db, command: Document, signal: AbortSignal): Promise<string | null> {
  const reply = await database.command(command, { signal });
  const [writeError] = (reply["writeErrors"] ?? []) as Document[];
  if (writeError !== undefined)
    throw Object.assign(new Error(String(writeError["errmsg"])), { code: writeError["code"] });
  if (reply["cursor"] === undefined) return asText(Object.values(reply)[0]);
  const { _id, ...fields } = (reply["cursor"].firstBatch[0] ?? {}) as Document;
  return asText([...Object.values(fields), _id]);
}

function parseCommands(text: string): Document[] {
  if (!/^[[{]/.test(text))
    throw Object.assign(new Error('a check of MongoDB is a command in JSON, such as {"count": "orders"}'), {
      code: "NOT_JSON",
    });
  return [BSON.EJSON.parse(text) as Document].flat();
}

export async function queryMongodb(
  client: MongoClient,
  query: ValidationQuery,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    let result: string | null = null;
    for (const command of parseCommands(query.text))
      result = await runCommand(client.db(query.database), command, signal);
    return result;
  } catch (cause) {
    throw queryFailedError(cause, query);
  }
}
