// Error catalogue entries for the WireGuard tunnel between sites. Those without an exit code describe a link.
import type { ErrorEntries } from "./entry.ts";

export const TUNNEL_ERRORS = {
  TUNNEL_DEVICE_FAILED: {
    exitCodes: [3],
    meaning:
      "The tunnel's interface, routes or nftables rules could not be set up, or its ports are in use. A running tunnel retries every few seconds.",
    remedy:
      "Run the tunnel with CAP_NET_ADMIN and a free UDP port. Without WireGuard in the kernel, it also needs /dev/net/tun and a writable /var/run/wireguard.",
  },
  TUNNEL_ENDPOINT_UNRESOLVED: {
    exitCodes: [],
    meaning:
      "The host name in a peer's endpoint does not resolve. It is looked up again while the link is down.",
    remedy: "Correct the endpoint or its DNS record. A new load balancer's name can take minutes to appear.",
  },
  TUNNEL_MEMBER_MISMATCH: {
    exitCodes: [],
    meaning:
      "Two members disagree about the tunnel: an endpoint leads to another member, a peer does not list this member, or it has another overlay address.",
    remedy: "Correct the endpoint or its port forwarding, and give every member the same configuration.",
  },
  TUNNEL_MTU_EXCEEDED: {
    exitCodes: [],
    meaning:
      "Small packets pass through the tunnel, but packets of its full MTU are lost. Connections open, and then hang when they transfer data.",
    remedy:
      "Lower the tunnel's MTU to the size that `outlast eastwest verify` measures. WireGuard adds 60 bytes over IPv4 and 80 over IPv6.",
  },
  TUNNEL_NO_RESPONSE: {
    exitCodes: [],
    meaning:
      "A peer does not answer at its endpoint. Its host or its tunnel process is down, its address has changed, or a firewall, NAT gateway or load balancer drops the UDP datagrams.",
    remedy:
      "Check that the peer's tunnel is running, and allow UDP to the endpoint's port, with its replies.",
  },
  TUNNEL_NO_TRAFFIC: {
    exitCodes: [],
    meaning:
      "A peer answers the key exchange, but probes through the tunnel do not return. This is normal for a moment after a start.",
    remedy:
      "Allow UDP port 7421 on the tunnel interface of both members. Check for a route that overlaps the overlay network, and for a firewall that blocks the WireGuard protocol.",
  },
  TUNNEL_RETIRED: {
    exitCodes: [4],
    meaning:
      "The member has joined from a new volume, or was started elsewhere from the same one. Its peers accept only the newer instance, so this one has taken its interface down.",
    remedy:
      "Stop this instance. If it is the one to keep, stop the other, delete `identity.json` in this one's tunnel directory, and restart it.",
  },
  TUNNEL_ROTATION_BLOCKED: {
    exitCodes: [4],
    meaning:
      "A key was not rotated, because a peer still uses the link while its tunnel process does not answer. That peer could not learn the new key.",
    remedy: "Start the peer's tunnel process. A peer that is entirely down does not block a rotation.",
  },
  TUNNEL_ROTATION_UNCONFIRMED: {
    exitCodes: [5],
    meaning:
      "A key rotation was requested, but it is not confirmed that every link carries traffic with the new key.",
    remedy: "Run `outlast eastwest status`. The member keeps announcing its key until every peer has it.",
  },
  TUNNEL_SECRET_INVALID: {
    exitCodes: [3],
    meaning:
      "The tunnel's secret file is missing, unreadable or malformed, or other users of the server have access to it. A running tunnel keeps the secrets that it last read.",
    remedy:
      "Create the file once with `outlast eastwest init`, and copy it to every member. On a server it must belong to root and have mode 600. If another user may have read the secret, replace it.",
  },
  TUNNEL_SECRET_MISMATCH: {
    exitCodes: [4],
    meaning: "A peer's messages, or a request to rotate a key, are not signed with this member's secret.",
    remedy:
      "Copy the same secret file to every member that you trust; no restart is needed. Never copy it to a machine that is being locked out: remove that machine from the plan. To change the secret without downtime, add the new one as a second line everywhere, then move it to the first line everywhere, then delete the old one.",
  },
  TUNNEL_STATE_INVALID: {
    exitCodes: [3],
    meaning: "The tunnel's `identity.json` is damaged, cannot be written, or belongs to another member.",
    remedy:
      "Check that the right volume is mounted and writable. If you delete the file, this instance joins as a new incarnation and retires any other.",
  },
  TUNNEL_UNAVAILABLE: {
    exitCodes: [3],
    meaning: "A member's tunnel process did not answer a request, or could not serve it.",
    remedy: "Check that the tunnel is running on that member, and that this machine has a link to it.",
  },
} as const satisfies ErrorEntries;
