// Removes webhook credentials from a plan's text before it is kept as evidence, because evidence is passed on to other people. Pure.
import { isScalar, parseDocument } from "yaml";

/** Keeps only the origin of the webhook's URL. The rest of the text is unchanged. */
export function redactPlan(text: string): string {
  const url = parseDocument(text).getIn(["spec", "hooks", "onRoleChange", "url"], true);
  if (!isScalar(url) || url.range == null) return text;
  const [start, end] = url.range;
  const redacted = JSON.stringify(`${URL.parse(String(url.value))?.origin ?? ""}/redacted`);
  // The range of a block scalar includes its last line break.
  return `${text.slice(0, start)}${redacted}${text[end - 1] === "\n" ? "\n" : ""}${text.slice(end)}`;
}
