// Defines the keys of `spec.balancer` that refine its policy, and converts them to and from the parsed plan.
import * as z from "zod";
import { AREA_KINDS, CONTINENT_CODES, type RoutingOptions } from "../../core/plan/routing-policy.ts";
import { formatDurationMs, formatRatio, PERCENT_TO_100_PATTERN, parseRatio } from "../../core/text/units.ts";
import { expected } from "../../platform/yaml/expected.ts";
import { duration, positiveDuration, text } from "./scalars.ts";
import { oneOf } from "../../platform/yaml/scalars.ts";
import { requireParsed, validatedDurationMs as ms } from "./validated.ts";

const percentage = (example: string) =>
  text(
    `a percentage such as "${example}"`,
    PERCENT_TO_100_PATTERN,
    (value) => parseRatio(value) !== null,
  ).default(example);

const LOAD = expected("a number from 0.001 to 1000000000");
const loads = z.record(z.string(), z.number(LOAD).min(0.001, LOAD).max(1e9, LOAD));

const areas = z.strictObject({
  continents: z.array(oneOf(CONTINENT_CODES)).default([]),
  countries: z.array(text('an ISO 3166-1 country code such as "FR"', /^[A-Z]{2}$/)).default([]),
  subdivisions: z.array(text('an ISO 3166-2 code such as "US-CA"', /^[A-Z]{2}-[A-Z0-9]{1,3}$/)).default([]),
});

export const ROUTING_OPTION_KEYS = {
  measuredLatency: z
    .strictObject({
      margin: percentage("20%"),
      minimumGain: duration("5ms").default("5ms"),
      hold: positiveDuration("10s").default("10s"),
    })
    .optional(),
  geography: z
    .strictObject({
      file: text('an absolute path such as "/var/lib/GeoIP/GeoLite2-Country.mmdb"', /^\/.+$/),
      maximumAge: positiveDuration("90d").default("90d"),
      regions: z.record(z.string(), areas),
      otherwise: z.string(expected("a region name")),
    })
    .optional(),
  capacity: z.strictObject({ sites: loads, demand: loads }).optional(),
  gradualReturn: z
    .strictObject({ duration: positiveDuration("5m").default("5m"), errorTolerance: percentage("5%") })
    .optional(),
};

type WrittenOptions = z.infer<z.ZodObject<typeof ROUTING_OPTION_KEYS>>;

const ratio = (written: string): number => requireParsed(parseRatio(written));

export function toRoutingOptions(written: WrittenOptions): RoutingOptions {
  const { measuredLatency: latency, geography, capacity, gradualReturn } = written;
  return {
    ...(latency && {
      measuredLatency: {
        marginRatio: ratio(latency.margin),
        minimumGainMs: ms(latency.minimumGain),
        holdMs: ms(latency.hold),
      },
    }),
    ...(geography && {
      geography: {
        file: geography.file,
        maximumAgeMs: ms(geography.maximumAge),
        regions: geography.regions,
        otherwise: geography.otherwise,
      },
    }),
    ...(capacity && { capacity }),
    ...(gradualReturn && {
      gradualReturn: {
        durationMs: ms(gradualReturn.duration),
        errorToleranceRatio: ratio(gradualReturn.errorTolerance),
      },
    }),
  };
}

export function routingOptionsDocument(options: RoutingOptions): Readonly<Record<string, unknown>> {
  const { measuredLatency: latency, geography, capacity, gradualReturn } = options;
  return {
    ...(latency && {
      measuredLatency: {
        margin: formatRatio(latency.marginRatio),
        minimumGain: formatDurationMs(latency.minimumGainMs),
        hold: formatDurationMs(latency.holdMs),
      },
    }),
    ...(geography && {
      geography: {
        file: geography.file,
        maximumAge: formatDurationMs(geography.maximumAgeMs),
        regions: Object.fromEntries(
          Object.entries(geography.regions).map(([region, codes]) => [
            region,
            Object.fromEntries(
              AREA_KINDS.flatMap((kind) => (codes[kind].length === 0 ? [] : [[kind, codes[kind]]])),
            ),
          ]),
        ),
        otherwise: geography.otherwise,
      },
    }),
    ...(capacity && { capacity }),
    ...(gradualReturn && {
      gradualReturn: {
        duration: formatDurationMs(gradualReturn.durationMs),
        errorTolerance: formatRatio(gradualReturn.errorToleranceRatio),
      },
    }),
  };
}
