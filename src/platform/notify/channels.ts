// Delivers one notification, or a heartbeat, as a `notify` setting says.
import {
  type Notification,
  notificationText,
  type NotifySpec,
  slackBody,
} from "../../core/notify/message.ts";
import type { Clock } from "../runtime/clock.ts";
import { readUserText } from "../runtime/files/files.ts";
import { runUserCommand } from "./command.ts";
import { callWebhook } from "./webhook.ts";

export const CHANNELS = ["webhook", "command"] as const;
export type Channel = (typeof CHANNELS)[number];

export interface DeliveryContext {
  readonly spec: NotifySpec;
  readonly clock: Clock;
  readonly warn: (line: string) => void;
}

const TIMEOUT_MS = 10_000;

export const channelsOf = ({ webhookFile, command }: NotifySpec): Channel[] =>
  CHANNELS.filter((channel) => (channel === "webhook" ? webhookFile : command) !== undefined);

/** The file is read each time, so that a new URL needs no restart. No failure quotes its content. */
async function callUrlIn(
  file: string,
  body: object | null,
  clock: Clock,
  signal: AbortSignal,
): Promise<string | null> {
  let url: URL | null;
  try {
    url = URL.parse(/^https?:\/\/\S+$/.exec((await readUserText(file)).trim())?.[0] ?? "");
  } catch (cause) {
    return `${file} cannot be read (${(cause as NodeJS.ErrnoException).code ?? "it is not text"})`;
  }
  if (url === null) return `${file} must hold one http or https URL, and nothing else`;
  return await callWebhook({ url, json: body && JSON.stringify(body), timeoutMs: TIMEOUT_MS }, clock, signal);
}

/** Resolves to the reason of the failure, or to null. */
export function deliver(
  { spec, clock, warn }: DeliveryContext,
  channel: Channel,
  message: Notification,
  signal: AbortSignal,
): Promise<string | null> {
  const { webhookFile = "", format, command: argv = [] } = spec;
  if (channel === "webhook")
    return callUrlIn(webhookFile, format === "slack" ? slackBody(message) : message, clock, signal);
  const env = {
    OUTLAST_TITLE: message.title,
    OUTLAST_MESSAGE_ID: message.id,
    OUTLAST_MESSAGE: JSON.stringify(message),
  };
  const onStderr = (text: string) => warn(`the notify command ${argv[0]} printed: ${text}`);
  return runUserCommand(
    { argv, env, input: `${notificationText(message)}\n`, timeoutMs: TIMEOUT_MS, onStderr },
    signal,
  );
}

/** Like `deliver`. Does nothing if the setting has no heartbeat. */
export const sendHeartbeat = async (
  { spec, clock }: DeliveryContext,
  signal: AbortSignal,
): Promise<string | null> =>
  spec.heartbeatFile === undefined ? null : await callUrlIn(spec.heartbeatFile, null, clock, signal);
