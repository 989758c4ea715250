// Descriptions of the plan keys that configure the tunnel between sites.
import { keyDescription, type KeyDescriptions } from "./key.ts";

export const EAST_WEST_KEYS: KeyDescriptions = {
  "spec.eastWest": keyDescription(
    "Connects the sites and gateways through an encrypted tunnel. Their addresses are then overlay addresses, which stay the same when a site moves to another machine, and only each site's UDP `endpoint` must be reachable. In Kubernetes, the sites then use pod networking instead of the host's network. Adding or removing this key changes the sites' addresses, which a running plan does not support.",
    "no tunnel: the sites reach each other's addresses directly",
  ),
  "spec.eastWest.tunnel": keyDescription(
    "The kind of tunnel. WireGuard runs in the kernel if the kernel has it, and otherwise as `wireguard-go`.",
  ),
  "spec.eastWest.network": keyDescription(
    "The prefix (CIDR) of the overlay addresses, from /8 to /24, or to /120 for IPv6. It must not overlap a network that a member uses. Its family is independent of the endpoints' family. Changing it changes every derived address.",
  ),
  "spec.eastWest.mtu": keyDescription(
    "The MTU inside the tunnel. The network between the endpoints must carry packets that are 60 bytes larger, or 80 bytes with IPv6. The default fits nearly every network; 1420 fits plain Ethernet and is a little faster. `outlast eastwest verify` tests the value.",
  ),
  "spec.eastWest.rotateKeysEvery": keyDescription(
    "How often each member replaces its WireGuard key, at least `1m`. A member that is away learns the new keys when it returns.",
  ),
  "spec.eastWest.secretFile": keyDescription(
    "The absolute path of the shared secret with which the members authenticate their public keys. If `outlast install` creates the join token and this file does not exist, sites and gateways derive the secret from the token. Otherwise, create it once with `outlast eastwest init`, and copy it to every member. Whoever has the secret can join the tunnel as any member.",
  ),
  "spec.eastWest.gatewayPods": keyDescription(
    "The number of gateway pods in each data site's Kubernetes cluster, named `gateway/SITE/INDEX` in the tunnel. Ignored on servers.",
  ),
  "spec.eastWest.hosts": keyDescription(
    "Further machines that may join the tunnel, such as operators' workstations, monitoring servers and application servers. A host needs no endpoint, and reaches every member that has one.",
  ),
  "spec.eastWest.hosts[].name": keyDescription("The name of the host. Its member is `host/NAME`."),
  "spec.eastWest.hosts[].address": keyDescription("The host's overlay address.", "derived from its name"),
  "spec.sites[].endpoint": keyDescription(
    "With `spec.eastWest`: the `HOST:PORT` at which other members reach the site's tunnel over UDP. It may be a NAT device or load balancer that forwards the port. A host name is resolved again whenever the link is silent. One site, such as a witness behind NAT, may omit it if it can reach all other endpoints.",
    "none; assigned by the lab if no site has one",
  ),
  "spec.regions[].endpoint": keyDescription(
    "With `spec.eastWest`: the `HOST:PORT` at which other members reach the gateway's tunnel over UDP. Needed only to connect the gateway to a site or host that has no endpoint.",
    "none",
  ),
};
