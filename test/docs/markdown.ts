// Reads the manual's Markdown files: their code blocks, headings and links.
import { globSync, readFileSync } from "node:fs";

export interface MarkdownFile {
  readonly path: string;
  readonly text: string;
}

export const markdownFiles = (): MarkdownFile[] =>
  globSync(["*.md", "docs/**/*.md", "test/released/README.md"])
    .sort()
    .map((path) => ({ path, text: readFileSync(path, "utf8") }));

const BLOCK = /^( *)```(\w*)\n(.*?)^\1```$/gms;

export interface Block {
  /** The nearest heading above the block. */
  readonly heading: string;
  readonly language: string;
  /** Without the indentation of a list item. */
  readonly body: string;
}

/** The fenced blocks, in the page's order. */
export function blocksIn(text: string): Block[] {
  const blocks: Block[] = [];
  let heading = "";
  const parts = text.matchAll(/^#+ ([^\n]*)$|^( *)```(\w*)\n(.*?)^\2```$/gms);
  for (const [, title, indent = "", language = "", body = ""] of parts)
    if (title !== undefined) heading = title;
    else blocks.push({ heading, language, body: body.replaceAll(new RegExp(`^${indent}`, "gm"), "") });
  return blocks;
}

export const blocksOf = (text: string, language: string): string[] =>
  blocksIn(text).flatMap((block) => (block.language === language ? [block.body] : []));

/** The commands of the `sh` blocks, with continued lines joined, and without comments. */
export const shellLinesOf = (text: string): string[] =>
  blocksOf(text, "sh")
    .flatMap((block) => block.replaceAll(/\s*\\\n\s*/g, " ").split("\n"))
    .filter((line) => line !== "" && !line.startsWith("#"));

/** The anchors that GitHub gives the headings. */
export function anchorsOf(text: string): Set<string> {
  const anchors = new Set<string>();
  for (const [, title = ""] of text.replaceAll(BLOCK, "").matchAll(/^#+ (.*)$/gm)) {
    const slug = title
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N}_ -]/gu, "")
      .replaceAll(" ", "-");
    let anchor = slug;
    for (let repeat = 1; anchors.has(anchor); repeat += 1) anchor = `${slug}-${repeat}`;
    anchors.add(anchor);
  }
  return anchors;
}

/** The targets of reference-style links, by label. */
export const linkDefinitionsOf = (text: string): Map<string, string> =>
  new Map(
    [...text.replaceAll(BLOCK, "").matchAll(/^\[([^\]]+)\]: (\S+)$/gm)].map(([, label = "", target = ""]) => [
      label,
      target,
    ]),
  );

/** The targets of links and images within the repository. */
export const linksOf = (text: string): string[] =>
  [
    ...text
      .replaceAll(BLOCK, "")
      .replaceAll(/`[^`\n]*`/g, "code")
      .matchAll(/\]\(([^)\s]+)\)/g),
  ]
    .map(([, target = ""]) => target)
    .concat([...linkDefinitionsOf(text).values()])
    .filter((target) => !/^[a-z]+:/.test(target));

/** Whether the whole output is what a page shows. `...` stands for any text within a line, or alone on a line for any lines. */
export function matchesShownLines(shown: readonly string[], output: readonly string[]): boolean {
  const patterns = shown.map((line) => {
    if (line === "...") return "(?:.*\\n)*";
    const literals = line.split("...").map((part) => part.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&"));
    return `${literals.join(".*")}\\n`;
  });
  return new RegExp(`^${patterns.join("")}$`).test(`${output.join("\n")}\n`);
}
