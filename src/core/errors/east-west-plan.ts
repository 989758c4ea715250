// The errors of `outlast eastwest`, and the problems that it finds in a plan's tunnel.
import type { ErrorEntries } from "./entry.ts";

export const EAST_WEST_PLAN_ERRORS = {
  EAST_WEST_NOT_CONFIGURED: {
    meaning: "The command needs a tunnel, but the plan has no spec.eastWest.",
    exitCodes: [2],
    remedy: "Add 'eastWest: { tunnel: wireguard }' to the plan, and an endpoint to each site.",
  },
  EAST_WEST_UNKNOWN_MEMBER: {
    meaning: "The plan's tunnel has no member of this name.",
    exitCodes: [2],
    remedy:
      "Name a site, gateway/REGION, or host/NAME for an entry of spec.eastWest.hosts. The message lists the members.",
  },
  EAST_WEST_NOT_RUNNING: {
    meaning:
      "The plan's sites are reachable only through its tunnel, and this machine has no overlay address. It is not a member, or its tunnel has not started or was retired.",
    exitCodes: [3, 130],
    remedy:
      "Run 'systemctl start outlast-eastwest' and read its log, or run the command on a site. To let a workstation join, add it to spec.eastWest.hosts on every site, and run 'outlast install --host NAME' on it.",
  },
  EAST_WEST_SECRET_NOT_WRITTEN: {
    meaning: "'outlast eastwest init' could not create the secret file.",
    exitCodes: [3],
    remedy: "Run the command with sudo, or choose a writable path with --secret-file.",
  },
  EAST_WEST_PLAN_DIFFERS: {
    meaning:
      "A member's tunnel has another MTU, address, endpoint, key lifetime or list of members than the plan. A tunnel reads its plan only when it starts.",
    exitCodes: [],
    remedy:
      "Give every member the current plan. On a server, repeat 'outlast install' with that plan, then run 'systemctl restart outlast-eastwest', which keeps the links up.",
  },
  EAST_WEST_PROBES_LOST: {
    meaning:
      "'outlast eastwest verify' lost all probes on a link, or clearly more than the link's loss in the plan explains.",
    exitCodes: [],
    remedy:
      "If the link is down, 'outlast eastwest status' names the cause. Otherwise check the network for congestion or a limit on UDP traffic.",
  },
  EAST_WEST_ROUND_TRIP_EXCEEDED: {
    meaning:
      "'outlast eastwest verify' measured a median round trip that exceeds the plan's, including its jitter, by more than 25% plus 5 ms.",
    exitCodes: [],
    remedy:
      "Correct spec.links or spec.clientRoundTrip, and run 'outlast check'. Election timeouts, health checks and the estimated RTO depend on them.",
  },
  EAST_WEST_KEYS_NOT_ROTATED: {
    meaning:
      "Some members kept their keys, because they are down or have no link to this machine. The other members' keys were rotated.",
    exitCodes: [1],
    remedy:
      "When such a member is back, run 'outlast eastwest rotate --member NAME' on a site. It learns the others' new keys by itself.",
  },
  EAST_WEST_CHANGED: {
    meaning:
      "The plan adds or removes spec.eastWest on an installed site, or changes its overlay network or address. That changes the site's address, to which its consensus store and database are bound.",
    exitCodes: [4],
    remedy:
      "Install the new plan under another name on other machines, and move the data with a backup and a restore.",
  },
} as const satisfies ErrorEntries;
