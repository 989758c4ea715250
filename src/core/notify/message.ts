// Defines a notification, which is also the JSON body of a webhook (docs/how-to/notify.md), and words it. Pure.
import { type ProblemJson, worstFirst } from "../problem.ts";
import { maskPasswords } from "../text/mask-passwords.ts";
import { formatPlural } from "../text/quantities.ts";

/** The `notify` setting. The files hold URLs, which are secrets. */
export interface NotifySpec {
  readonly webhookFile?: string | undefined;
  readonly format: "json" | "slack";
  readonly command?: readonly string[] | undefined;
  readonly heartbeatFile?: string | undefined;
}

/** Something that has happened once, such as a failover. */
export interface NotifiedEvent {
  readonly id: string;
  /** RFC 3339. */
  readonly at: string;
  readonly what: string;
  readonly cost: string;
  readonly remedy: string;
}

/** `returns` counts how often it came back while it was reported as open. */
export type NotifiedProblem = ProblemJson & { readonly returns: number };

export interface Notification {
  readonly kind: "Notification";
  /** The same for every attempt and every sender. */
  readonly id: string;
  readonly name: string;
  readonly at: string;
  readonly title: string;
  /** Null if it is unknown. */
  readonly isHealthy: boolean | null;
  /** What the present state means for the service or its data. */
  readonly cost: string;
  readonly events: readonly NotifiedEvent[];
  readonly began: readonly NotifiedProblem[];
  readonly ended: readonly NotifiedProblem[];
  /** The number of events and problems that the lists leave out. */
  readonly omitted: number;
}

/** These keep a message within the limits of chat services and of an environment variable. */
const LISTED_MAX = 10;
const TEXT_MAX = 500;
/** Slack and Mattermost split a longer text, and its second part would be outside the code block. */
const CHAT_TEXT_MAX = 3_800;

const cleaned = (text: string): string =>
  maskPasswords(text)
    .replaceAll(/\p{Cc}/gu, " ")
    .slice(0, TEXT_MAX);

const listed = (problems: readonly NotifiedProblem[]): NotifiedProblem[] =>
  worstFirst(problems)
    .slice(0, LISTED_MAX)
    .map(({ place, cause, remedy, ...problem }) => ({
      ...problem,
      place: place && cleaned(place),
      cause: cleaned(cause),
      remedy: cleaned(remedy),
    }));

export function notification(parts: Omit<Notification, "kind" | "title" | "omitted">): Notification {
  const [began, ended] = [listed(parts.began), listed(parts.ended)];
  const events = parts.events.slice(-LISTED_MAX).map((event) => ({
    ...event,
    what: cleaned(event.what),
    cost: cleaned(event.cost),
    remedy: cleaned(event.remedy),
  }));
  const summary = ({ length }: readonly unknown[], [first]: readonly NotifiedProblem[], verb: string) =>
    first &&
    (length === 1
      ? `${first.code} ${verb}${first.place === null ? "" : `: ${first.place}`}`
      : `${formatPlural(length, "problem")} ${verb}`);
  const headline =
    events.at(-1)?.what ?? summary(parts.began, began, "began") ?? summary(parts.ended, ended, "ended");
  const omitted =
    [...parts.events, ...parts.began, ...parts.ended].length - [...events, ...began, ...ended].length;
  return {
    kind: "Notification",
    ...parts,
    title: `${parts.name}: ${headline}`,
    cost: cleaned(parts.cost),
    events,
    began,
    ended,
    omitted,
  };
}

const describe = ({ place, cause, code, returns }: NotifiedProblem): string =>
  `${place === null ? "" : `${place}: `}${cause} (${code})${returns === 0 ? "" : `; it came back ${formatPlural(returns, "time")}`}`;

export const notificationText = ({
  title,
  cost,
  events,
  began,
  ended,
  omitted,
  id,
  at,
}: Notification): string =>
  [
    title,
    "",
    ...events.flatMap((event) => [
      `${event.at}: ${event.what}`,
      `  cost: ${event.cost}`,
      `  remedy: ${event.remedy}`,
    ]),
    ...began.flatMap((problem) => [
      `${problem.severity}: ${describe(problem)}`,
      `  remedy: ${problem.remedy}`,
    ]),
    ...ended.map((problem) => `ended: ${describe(problem)}`),
    ...(omitted === 0 ? [] : [`and ${formatPlural(omitted, "other change")}`]),
    `now: ${cost}`,
    "",
    `message ${id} of ${at}`,
  ].join("\n");

/** In a code block, neither Slack nor Mattermost reads mentions or links. Slack still needs its three escapes. */
export function slackBody(message: Notification): { readonly text: string } {
  const text = notificationText(message)
    .replaceAll("&", "&amp;")
    .replaceAll("<", "&lt;")
    .replaceAll(">", "&gt;")
    .replaceAll("`", "'");
  const fitted =
    text.length <= CHAT_TEXT_MAX
      ? text
      : `${text.slice(0, text.lastIndexOf("\n", CHAT_TEXT_MAX))}\n…\nmessage ${message.id}`;
  return { text: `\`\`\`\n${fitted}\n\`\`\`` };
}
