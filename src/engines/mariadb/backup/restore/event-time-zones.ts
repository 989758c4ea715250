// Makes a dump loadable whose events name a time zone before the time zone tables have been loaded.
import { dumpLines } from "./dump-lines.ts";

const SYSTEM_DATABASE = "-- Current Database: `mysql`\n";
const NAMED_ZONE = /^(\/\*!50003 SET time_zone += )'(?!SYSTEM')[A-Za-z][^']*'(?= \*\/ ;)/;

/** Creates the events that precede the database `mysql` in UTC. The dump's rows of mysql.event then replace them exactly. */
export async function* withEarlyEventsInUtc(dump: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let [isEarly, isRewritten] = [true, false];
  for await (const { bytes, line } of dumpLines(dump, () => isEarly)) {
    if (line === SYSTEM_DATABASE) isEarly = false;
    const namesZone = NAMED_ZONE.test(line);
    isRewritten ||= namesZone;
    yield namesZone ? Buffer.from(line.replace(NAMED_ZONE, "$1'+00:00'")) : bytes;
  }
  if (isEarly && isRewritten)
    throw new RangeError("the dump lacks the database mysql, with the time zones of its events");
}
