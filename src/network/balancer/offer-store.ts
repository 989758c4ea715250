// Stores the latest offer (the list of advertised applications) from each site's cluster. An offer never expires and
// survives restarts: its age is shown, and only a newer offer replaces it. Memory is bounded by the plan's sites and
// the limits of an offer (api/application-offer.ts).
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import {
  applicationOfferSchema as offerSchema,
  decodeOffer,
  encodeOffer,
} from "../../core/api/application-offer.ts";
import type { OfferedApplication, ApplicationOffer } from "../../core/routing/application-offer.ts";
import type { RoutingPlan } from "../../core/plan/plan.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import type { Clock } from "../../platform/runtime/clock.ts";
import { errorMessage } from "../../platform/runtime/error-message.ts";
import { makeDirectory, readText, writeFileAtomic } from "../../platform/runtime/files/files.ts";
import { serialQueue } from "../../platform/runtime/serial-queue.ts";
import type { Log } from "../../platform/runtime/log.ts";

export interface ReceivedOffer {
  readonly offer: ApplicationOffer;
  readonly ageMs: number;
}

export interface OfferStore {
  /** Returns "refused" if the site is not in the plan, or the offer is older than the stored one. */
  put(offer: ApplicationOffer): "new" | "same" | "refused";
  received(): ReadonlyMap<string, ReceivedOffer>;
  applications(): ReadonlyMap<string, readonly OfferedApplication[]>;
  /** True after a start without saved offers, until every site has sent one or has had the time to. */
  isIncomplete(): boolean;
  /** Failures are logged, never thrown. The offers stay in effect. */
  save(): Promise<void>;
}

/**
 * A sender that is silent for this long is presumed gone, and a sender with an earlier start time may then replace its
 * offer.
 */
const SENDER_TIMEOUT_MS = 60_000;

const savedOffersSchema = z.object({
  version: z.literal(1),
  plan: z.string(),
  /** `heardAt` is wall-clock time (RFC 3339), from which the age is restored. */
  offers: z.array(z.object({ heardAt: z.string(), offer: offerSchema })),
});

export async function openOfferStore(options: {
  readonly plan: RoutingPlan;
  readonly site: string;
  /** If null, no state is kept across restarts. */
  readonly directory: string | null;
  readonly log: Log;
  readonly clock: Clock;
}): Promise<OfferStore> {
  const { plan, directory, log, clock } = options;
  const path = directory === null ? null : join(directory, `offers-${options.site}.json`);
  const sites = new Set(plan.sites.map(({ name }) => name));
  const offers = new Map<string, { readonly offer: ApplicationOffer; readonly receivedAtMs: number }>();
  const oneAtATime = serialQueue();
  const wallMs = () => Date.parse(clock.wall());

  const text = path === null ? null : await readText(path);
  if (text !== null) {
    const parsed = savedOffersSchema.safeParse(parseJsonOrNull(text));
    if (!parsed.success || parsed.data.plan !== plan.name)
      log.warning(
        `${path}: no saved applications for this plan; their names will resolve once the clusters advertise them again`,
      );
    else
      for (const { heardAt: receivedAt, offer } of parsed.data.offers)
        if (sites.has(offer.site))
          offers.set(offer.site, {
            offer: decodeOffer(offer),
            receivedAtMs: clock.nowMs() - Math.max(0, wallMs() - Date.parse(receivedAt)),
          });
  }

  const completeAtMs = clock.nowMs() + (offers.size === 0 ? SENDER_TIMEOUT_MS : 0);

  return {
    isIncomplete: () => offers.size < sites.size && clock.nowMs() < completeAtMs,
    put(offer) {
      if (!sites.has(offer.site)) return "refused";
      const previous = offers.get(offer.site);
      if (previous !== undefined) {
        const { startedAt, sequence, applications } = previous.offer;
        const isOlder =
          offer.startedAt === startedAt
            ? offer.sequence <= sequence
            : offer.startedAt < startedAt && clock.nowMs() - previous.receivedAtMs < SENDER_TIMEOUT_MS;
        if (isOlder) return "refused";
        if (isDeepStrictEqual(applications, offer.applications)) {
          offers.set(offer.site, { offer: { ...offer, applications }, receivedAtMs: clock.nowMs() });
          return "same";
        }
      }
      offers.set(offer.site, { offer, receivedAtMs: clock.nowMs() });
      return "new";
    },
    received: () =>
      new Map(
        [...offers].map(([site, { offer, receivedAtMs }]) => [
          site,
          { offer, ageMs: clock.nowMs() - receivedAtMs },
        ]),
      ),
    applications: () => new Map([...offers].map(([site, { offer }]) => [site, offer.applications])),
    async save() {
      if (directory === null || path === null) return;
      const wallTimeOf = (receivedAtMs: number) =>
        new Date(wallMs() - (clock.nowMs() - receivedAtMs)).toISOString();
      try {
        await oneAtATime(async () => {
          const content: z.input<typeof savedOffersSchema> = {
            version: 1,
            plan: plan.name,
            offers: [...offers.values()].map(({ offer, receivedAtMs }) => ({
              heardAt: wallTimeOf(receivedAtMs),
              offer: encodeOffer(offer),
            })),
          };
          await makeDirectory(directory);
          await writeFileAtomic(path, `${JSON.stringify(content)}\n`);
        });
      } catch (cause) {
        log.error(`cannot save the advertised applications for the next start: ${errorMessage(cause)}`);
      }
    },
  };
}
