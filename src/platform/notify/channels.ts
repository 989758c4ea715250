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
import { callWebhook, type WebhookCall } from "./webhook.ts";

export const CHANNELS = ["webhook", "command"] as const;
export type Channel = (typeof CHANNELS)[number];

export interface DeliveryContext {
  readonly spec: NotifySpec;
  readonly clock: Clock;
  readonly warn: (line: string) => void;
}

const TIMEOUT_MS = 10_000;
const BRIEFLY = { timeoutMs: 3_000, retryDelaysMs: [] };

export const channelsOf = ({ webhookFile, command }: NotifySpec): Channel[] =>
  CHANNELS.filter((channel) => (channel === "webhook" ? webhookFile : command) !== undefined);

/** Returns the reason if the file has no URL, without quoting it. It is read each time, so that a new URL needs no restart. */
async function urlIn(file: string): Promise<URL | string> {
  try {
    const url = URL.parse(/^https?:\/\/\S+$/.exec((await readUserText(file)).trim())?.[0] ?? "");
    return url ?? `${file} must hold one http or https URL, and nothing else`;
  } catch (cause) {
    return `${file} cannot be read (${(cause as NodeJS.ErrnoException).code ?? "it is not text"})`;
  }
}

async function callUrlIn(
  file: string,
  call: Omit<WebhookCall, "url">,
  clock: Clock,
  signal: AbortSignal,
): Promise<string | null> {
  const url = await urlIn(file);
  return typeof url === "string" ? url : await callWebhook({ ...call, url }, clock, signal);
}

/** Finds a URL file that is missing or invalid before a message needs it. */
export async function urlFileFailure({ webhookFile, heartbeatFile }: NotifySpec): Promise<string | null> {
  const urls = await Promise.all(
    [webhookFile, heartbeatFile].filter((file) => file !== undefined).map(urlIn),
  );
  return urls.find((url) => typeof url === "string") ?? null;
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
    return callUrlIn(
      webhookFile,
      { json: JSON.stringify(format === "slack" ? slackBody(message) : message), timeoutMs: TIMEOUT_MS },
      clock,
      signal,
    );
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

/** Like `deliver`. Does nothing if the setting has no heartbeat. `isRepeated`: another follows soon, and a message may be waiting. */
export const sendHeartbeat = async (
  { spec, clock }: DeliveryContext,
  signal: AbortSignal,
  isRepeated = false,
): Promise<string | null> =>
  spec.heartbeatFile === undefined
    ? null
    : await callUrlIn(
        spec.heartbeatFile,
        { json: null, ...(isRepeated ? BRIEFLY : { timeoutMs: TIMEOUT_MS }) },
        clock,
        signal,
      );
