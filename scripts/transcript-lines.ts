// Selects the key lines of the demo's output, and normalises them for comparison between runs.

const STORY = [
  /^Outlast:/,
  /^Starting \d+ /,
  /^Act \d/,
  /^\s*\+0\.00 s/,
  / lost\. | partitioned from the other sites\. /,
  /^Outage \(write gap\) in the isolated site/,
  /^ {2}(virtual IP|DNS,) /,
  /^Objectives/,
  /^Report:/,
  /^Next:/,
];
/** The headline of an inconclusive attempt, which is left out of the transcript. */
const ONCE_MORE = / Repeating it .*:$/;
// biome-ignore format: one pattern
const COLOUR = /\x1b\[\d+m/g; // oxlint-disable-line no-control-regex

/** Returns only the key lines, without colours and with the evidence directory shortened. */
export function storyOf(output: string): string[] {
  return output
    .replace(COLOUR, "")
    .split("\n")
    .filter((line) => STORY.some((pattern) => pattern.test(line)) && !ONCE_MORE.test(line))
    .map((line) =>
      line
        .trimEnd()
        .replace(/^Report: .*\/evidence\//, "Report: evidence/")
        .replace(/ Inconclusive: .*$/, ""),
    );
}

/**
 * Masks what varies between runs: figures, sites, IDs and, on a busy machine, remarks on timing. The rest must not
 * vary.
 */
export function sameInEveryRun(line: string): string {
  return line
    .replace(/ \((the longest of|until the fault)[^)]*\)|, until healed/g, "")
    .replace(/Report: .*\/report\.html/, "Report: FILE")
    .replace(/ The [^.]* did not recover\./, "")
    .replace(/ (Outage of|Brown-out for|Worst case|Margin of error) .*$/, "")
    .replace(/RTO (at least [\d.]+ s|unknown)/, "RTO 0 s")
    .replace(/ (unknown|did not recover)\b/g, " 0 s (0 s)")
    .replace(/paris|frankfurt|london/gi, "SITE")
    .replace(/\d[\d\s,.]*( ms| s\b)/g, "TIME ")
    .replace(/\d[\d\s]*\d|\d/g, "N")
    .replace(/\s+/g, " ")
    .replace(/: (met|MISSED|inconclusive)\./, ": RESULT.")
    .trim();
}
