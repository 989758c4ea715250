// Descriptions of the plan keys that refine the balancer's policy.
import { keyDescription, type KeyDescriptions } from "./key.ts";

export const ROUTING_POLICY_KEYS: KeyDescriptions = {
  "spec.balancer.measuredLatency": keyDescription(
    "Orders the sites by the median duration of each region's last 9 health checks, for `policy: latency` and for read-only clients. Set to `{}` for the defaults. The declared round trips give the initial order, and apply to a region that sends no health reports. Existing connections stay with a site that has only become slower.",
    "the declared round trips",
  ),
  "spec.balancer.measuredLatency.margin": keyDescription(
    "How much faster a site must be to overtake one that is declared to be nearer, as a percentage of the slower site's round trip. The nearer site regains its clients once it is faster by any amount.",
  ),
  "spec.balancer.measuredLatency.minimumGain": keyDescription(
    "The same, as a duration. Both this and `margin` must be met.",
  ),
  "spec.balancer.measuredLatency.hold": keyDescription(
    "How long a site must remain faster before clients are moved to it. A failed site loses its clients without this delay.",
  ),
  "spec.balancer.geography": keyDescription(
    "Finds the region of a DNS client in a geolocation database, if none of `spec.regions[].prefixes` matches. The client subnet of a query (RFC 7871) is looked up first, and then the resolver's address. A subdivision takes precedence over its country, and a country over its continent.",
    "prefixes only",
  ),
  "spec.balancer.geography.file": keyDescription(
    "The absolute path of a file in MaxMind DB format, such as GeoLite2 or DB-IP, which you install and update on every DNS server. On Kubernetes, `spec.kubernetes.geographyClaim` provides it. It is checked for changes every 10 s. If it is missing or corrupt, the server logs a warning, sets `outlast_balancer_geography_ok` to 0, and keeps the last good version, of which it has a copy in its state directory. If there is none, `otherwise` applies.",
  ),
  "spec.balancer.geography.maximumAge": keyDescription(
    "The age, from the build date in the file, at which the server logs a warning and sets `outlast_balancer_geography_outdated` to 1. An outdated file is used only if the server has no newer one.",
  ),
  "spec.balancer.geography.regions": keyDescription(
    "The areas of each client region, such as `{ eu-west: { continents: [EU, AF] }, us-west: { countries: [MX], subdivisions: [US-CA] } }`. Countries are ISO 3166-1 codes. Subdivisions are ISO 3166-2 codes, and need a city database. The continents are `AF`, `AN`, `AS`, `EU`, `NA`, `OC` and `SA`.",
  ),
  "spec.balancer.geography.otherwise": keyDescription(
    "The region of clients that are in none of the areas, or are not in the file.",
  ),
  "spec.balancer.capacity": keyDescription(
    "Limits the load that is routed to each site. The excess spills over to the policy's next choice, and a site serves its nearest regions first. If all sites are full, they are overloaded in proportion to their capacity; no client is refused. The figures are declared, not measured. DNS divides clients by their /24 or /56 network, so a region needs many resolvers or client subnets for the shares to be accurate. A Kubernetes application follows the shares if it is ready at all the sites that have one.",
    "no limits",
  ),
  "spec.balancer.capacity.sites": keyDescription(
    "The load that each site can serve, such as `{ paris: 1000, london: 400 }`, in any unit, for example requests per second. A site that is not listed has no limit.",
  ),
  "spec.balancer.capacity.demand": keyDescription(
    "The peak load from each client region, in the same unit, such as `{ eu-west: 700, eu-north: 500 }`. Every region must be listed.",
  ),
  "spec.balancer.gradualReturn": keyDescription(
    "Returns clients to a recovered or enabled site in 10 equal steps. Set to `{}` for the defaults. A site that is the only one able to serve receives all clients at once, so a failover is never delayed. Restarting a gateway ends a return in its region.",
    "the full share at once",
  ),
  "spec.balancer.gradualReturn.duration": keyDescription(
    "The time until the site has its full share, if there are no errors. Each step should be longer than the DNS TTL.",
  ),
  "spec.balancer.gradualReturn.errorTolerance": keyDescription(
    "How far the site's error ratio during a step may exceed that of the best other site. Above it, the site goes back one step, down to no clients, and advances again only after a whole step within the tolerance. A failed health check counts as 100%. A successful one counts as the `errorRatio` (0 to 1) in its JSON response, with which an application can report its recently failed requests. Any other value except null counts as 100%. The sites of user databases report no `errorRatio`.",
  ),
};
