// Calls a webhook, with a bounded number of attempts. It follows no redirect.
import { DEFAULT_HEADERS, jsonPost, requestStatus } from "../protocols/http/request.ts";
import type { Clock } from "../runtime/clock.ts";
import { withTimeout } from "../runtime/with-timeout.ts";

export interface WebhookCall {
  readonly url: URL;
  /** The body of a POST. Null makes it a GET. */
  readonly json: string | null;
  readonly timeoutMs: number;
  readonly retryDelaysMs?: readonly number[];
}

const RETRY_DELAYS_MS = [1_000, 2_000];

async function attempt({ url, json, timeoutMs }: WebhookCall, signal: AbortSignal) {
  try {
    // Node's default agent can use a proxy, and never presents the site's certificate.
    const code = await requestStatus(url, {
      ...(json === null ? { headers: DEFAULT_HEADERS } : jsonPost(json, DEFAULT_HEADERS)),
      signal,
    });
    if (code >= 200 && code < 300) return null;
    return { reason: `HTTP ${code}`, isTransient: code >= 500 || code === 408 || code === 429 };
  } catch (cause) {
    const { code, name } = cause as NodeJS.ErrnoException;
    return {
      reason: signal.aborted ? `no response within ${timeoutMs} ms` : (code ?? name),
      isTransient: true,
    };
  }
}

/** Resolves to the reason of the failure, or to null. It names only the origin, because the rest of such a URL often contains a token. */
export async function callWebhook(
  call: WebhookCall,
  clock: Clock,
  signal: AbortSignal,
): Promise<string | null> {
  for (let attempts = 1; ; attempts += 1) {
    const failure = await withTimeout(call.timeoutMs, signal, (bounded) => attempt(call, bounded));
    if (failure === null) return null;
    const delayMs = (call.retryDelaysMs ?? RETRY_DELAYS_MS)[attempts - 1];
    if (!failure.isTransient || delayMs === undefined || signal.aborted)
      return `${call.json === null ? "GET" : "POST"} to ${call.url.origin}: ${failure.reason} (attempt ${attempts})`;
    await clock.sleep(delayMs, signal);
  }
}
