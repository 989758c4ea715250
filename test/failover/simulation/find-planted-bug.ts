// Plants a bug while the source is loaded, and exits with 0 if the simulation finds it: find-planted-bug.ts NAME [FIRST COUNT]
// Without a range, every seed kept for the bug must find it. With one, the search ends at the first seed that does.
import { registerHooks } from "node:module";
import { PLANTED_BUGS } from "./planted-bugs.ts";

const [name = "", ...range] = process.argv.slice(2);
const bug = PLANTED_BUGS[name];
const [first, count] = range.map(Number);
if (bug === undefined || ![0, 2].includes(range.length) || !range.every((each) => /^[1-9]\d*$/.test(each)))
  throw new RangeError(`usage: find-planted-bug.ts ${Object.keys(PLANTED_BUGS).join("|")} [FIRST COUNT]`);

const pendingEdits = new Set(bug.edits);
registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    const edits = bug.edits.filter(([file]) => url.endsWith(`/src/${file}`));
    if (edits.length === 0) return loaded;
    let source = Buffer.from(loaded.source as string).toString();
    for (const edit of edits) {
      const [, text, replacement] = edit;
      if (source.split(text).length === 2) pendingEdits.delete(edit);
      source = source.replace(text, () => replacement);
    }
    return { ...loaded, source };
  },
});
const { simulate } = await import("./simulate.ts");
for (const [file, text] of pendingEdits) throw new RangeError(`"${text}" must occur once in src/${file}`);

async function finds(seed: number): Promise<boolean> {
  const { violation } = await simulate(seed);
  if (violation !== null) console.log(`seed ${seed}: ${violation.rule}: ${violation.detail}`);
  return violation !== null;
}

let isFound = first === undefined && bug.seeds.length > 0;
if (first === undefined || count === undefined)
  for (const seed of bug.seeds) isFound = (await finds(seed)) && isFound;
else for (let seed = first; seed < first + count && !isFound; seed += 1) isFound = await finds(seed);
if (!isFound) console.log(`${name} was missed`);
process.exitCode = isFound ? 0 : 1;
