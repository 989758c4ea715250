// Plants a bug while the source is loaded, and exits with 0 if its incident finds it: find-planted-bug.ts NAME [COUNT]
// Without COUNT, the seeds of CI run until one finds the bug. With it, that many seeds run, which shows how reliable the incident is.
import { registerHooks } from "node:module";
import { PLANTED_BUGS } from "./planted-bugs.ts";

const [name = "", count] = process.argv.slice(2);
const bug = PLANTED_BUGS[name];
if (bug === undefined || !/^[1-9]\d*$/.test(count ?? "1"))
  throw new RangeError(`usage: find-planted-bug.ts ${Object.keys(PLANTED_BUGS).join("|")} [COUNT]`);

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
// Both load the source, so they are imported after the hook.
const { INCIDENTS } = await import("./incidents.ts");
const { simulate } = await import("./simulate.ts");
for (const [file, text] of pendingEdits) throw new RangeError(`"${text}" must occur once in src/${file}`);

let isFound = false;
for (let seed = 1; seed <= Number(count ?? INCIDENTS[bug.incident].seedCount); seed += 1) {
  const { violation } = await simulate(seed, bug.incident);
  console.log(`seed ${seed}: ${violation === null ? "missed" : `${violation.rule}: ${violation.detail}`}`);
  // An incident that no longer reaches its corner crashes, which finds nothing.
  isFound ||= violation !== null && violation.rule !== "crash";
  if (isFound && count === undefined) break;
}
process.exitCode = isFound ? 0 : 1;
