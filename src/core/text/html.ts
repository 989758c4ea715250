// Builds HTML with a tagged template that escapes every value that is not already HTML, so that no name, reason or log
// line can inject markup. Pure.

export interface Html {
  readonly html: string;
}

type Part = Html | string | number | null | false | readonly Part[];

const ESCAPES: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};

const escapeHtml = (text: string): string =>
  text.replaceAll(/[&<>"']/g, (character) => ESCAPES[character] ?? "");

function render(part: Part): string {
  if (part === null || part === false) return "";
  if (typeof part === "string") return escapeHtml(part);
  if (typeof part === "number") return String(part);
  return "html" in part ? part.html : part.map(render).join("");
}

/** null and false render as nothing, and arrays are concatenated. Attribute values must be in double quotes. */
export const html = (texts: TemplateStringsArray, ...parts: readonly Part[]): Html => ({
  html: texts
    .map((text, index) => text + (index < parts.length ? render(parts[index] ?? null) : ""))
    .join(""),
});

/** Only for markup that Outlast generates, never for data. */
export const trustedHtml = (markup: string): Html => ({ html: markup });

/** Escapes JSON for embedding in a script element. */
export const safeJson = (value: unknown): string =>
  JSON.stringify(value)
    .replaceAll("<", "\\u003c")
    .replaceAll("\u2028", "\\u2028")
    .replaceAll("\u2029", "\\u2029");

/** The start of a self-contained page, up to its body. `policy` is a content security policy. */
export const pageHead = (title: string, style: string, policy: string | null): Html => html`<!doctype html>
<html lang="en"><head><meta charset="utf-8">${policy === null ? null : html`<meta http-equiv="Content-Security-Policy" content="${policy}">`}<meta name="viewport" content="width=device-width,initial-scale=1"><meta name="color-scheme" content="light dark"><link rel="icon" href="data:,"><title>${title}</title><style>${trustedHtml(style)}</style></head>`;

/** The content security policy of a self-contained report. `scriptHash` is the SHA-256 of its only script, in base64. */
export const reportPolicy = (scriptHash?: string): string =>
  [
    "default-src 'none'",
    "style-src 'unsafe-inline'",
    ...(scriptHash === undefined ? [] : [`script-src 'sha256-${scriptHash}'`]),
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
  ].join("; ");
