// Error catalogue entries for plans, host names and balancers.
import type { ErrorEntries } from "./entry.ts";

export const PLAN_AND_BALANCER_ERRORS = {
  ADDRESS_MISSING: {
    exitCodes: [2],
    meaning:
      "The command needs the address of a site or gateway, but the plan has none for it. Plans that are written only for labs have no addresses.",
    remedy:
      "Set spec.sites[].address or spec.regions[].gateway in the plan. For a lab, run the command through 'outlast lab exec'.",
  },
  APPLICATION_INVALID: {
    exitCodes: [2],
    meaning:
      "The application file, which describes the HTTP requests that `outlast measure` sends, is not valid. Each error is listed with its line and column.",
    remedy: "Correct the listed errors and run the command again.",
  },
  BAD_OFFER: {
    exitCodes: [],
    meaning:
      "A DNS server received a malformed list of applications from a Kubernetes operator, and answered with HTTP 400.",
    remedy: "Check that the operator and the sites run compatible releases of Outlast.",
  },
  BAD_REQUEST: {
    exitCodes: [],
    meaning:
      "The HTTP API of a balancer or of the sample ledger received a request with an invalid body, path or query.",
    remedy: "Correct the request as the message describes. The ledger documents its API at `/openapi.json`.",
  },
  BAD_ROW: {
    exitCodes: [],
    meaning: "A DNS server received a malformed health report from a gateway, and answered with HTTP 400.",
    remedy: "Check that the gateways and the sites run compatible releases of Outlast.",
  },
  BALANCER_DUPLICATE_SENDER: {
    exitCodes: [],
    meaning:
      "Two processes send health reports or applications to a DNS server in the name of one site, so the wrong one may decide the route.",
    remedy:
      "Stop the copy of the plan, or give it its own site addresses. Check that no two clusters or servers have the same site name.",
  },
  BALANCER_PLAN_DIFFERS: {
    exitCodes: [4],
    meaning:
      "A balancer runs another version of the plan. `outlast status` warns of this. If its plan has a different name or lacks the site, it also rejects drains.",
    remedy: "Check the plan given with `-f`, and that all balancers were restarted with the same plan.",
  },
  SITE_DRAINED: {
    exitCodes: [],
    meaning: "An operator has drained the site, so it gets new clients only if all other sites fail.",
    remedy:
      "`outlast history` shows who drained it, and why. To end the drain, run `outlast route enable SITE -f plan.yaml`.",
  },
  BALANCER_SILENT: {
    exitCodes: [3],
    meaning:
      "'outlast route' got no valid response from any DNS server or gateway that it queried, or 'outlast status' got none from one of them.",
    remedy:
      "Check that the balancer is running and reachable from this host. For a lab, run the command through 'outlast lab exec'.",
  },
  BALANCER_TOO_OLD: {
    exitCodes: [4],
    meaning: "The balancers that responded run a version of Outlast older than 0.1.0. Nothing was changed.",
    remedy: "Upgrade Outlast on every site and gateway.",
  },
  BALANCER_UNKNOWN: {
    exitCodes: [2],
    meaning: "The balancer given with --from is not in the plan, or the plan has no address for it.",
    remedy: "Use a plan with addresses, and give --from a site name or gateway/REGION.",
  },
  CONNTRACK_FAILED: {
    exitCodes: [],
    meaning:
      "A gateway could not list or change the kernel's connection tracking entries, so connections to a failed site may not be reset.",
    remedy:
      "Run `conntrack -L` on the gateway to see the cause. The balancer needs CAP_NET_ADMIN in its network namespace.",
  },
  CONTROL_PORT_UNAVAILABLE: {
    exitCodes: [3],
    meaning:
      "The balancer cannot listen on its control port, because the port is in use or the address does not belong to this machine.",
    remedy: "Stop the other process that uses the port, or correct the address in the plan.",
  },
  DNS_PORT_UNAVAILABLE: {
    exitCodes: [3],
    meaning:
      "The site's DNS server cannot listen on its UDP and TCP port. Another DNS server may be using the address, or the process may not be allowed to bind port 53.",
    remedy: "Stop the other DNS server on that address, or grant the balancer CAP_NET_BIND_SERVICE.",
  },
  DRAIN_REFUSED: {
    exitCodes: [4],
    meaning:
      "`outlast route drain` was refused, because some clients have no other site that is known to be able to serve them. The refusal is recorded in the history.",
    remedy:
      "If the site is the primary, run `outlast switchover` first. Otherwise enable or repair another site. `--force` with `--reason` moves the clients that can be moved.",
  },
  DRAIN_UNCONFIRMED: {
    exitCodes: [1, 5],
    meaning:
      "`outlast route drain` or `outlast route enable` could not confirm that its request is in effect on every DNS server and gateway. The exit code is 1 if a balancer still sends clients to the drained site or a newer request has replaced this one, and 5 if a balancer's state is unknown.",
    remedy:
      "A balancer that is down or partitioned learns of a recorded request when it reaches another one. The command is safe to repeat.",
  },
  FORWARDING_BLOCKED: {
    exitCodes: [],
    meaning:
      "A gateway does not forward client packets that are sent to the virtual IP. The usual cause is a firewall's forward chain with a drop policy, such as the one that Docker installs. The gateway may also be unable to update its own rules.",
    remedy:
      "Add the accept rule that the message shows, and make it persistent. If no chain is named, inspect `nft list ruleset` and the routes to the sites.",
  },
  GEOGRAPHY_UNUSABLE: {
    exitCodes: [],
    meaning:
      "A DNS server's geography file is missing, corrupt or older than `maximumAge`, or lacks one of the plan's areas, so clients may be assigned to the wrong region.",
    remedy:
      "Install a current, uncompressed file in MaxMind DB format at spec.balancer.geography.file. The server loads it without a restart.",
  },
  HOST_NAME_AMBIGUOUS: {
    exitCodes: [2],
    meaning:
      "The host name of a site resolves to more than one address of the plan's address family. If an earlier address is known, Outlast keeps using it and only warns.",
    remedy:
      "Correct DNS or /etc/hosts so that the name has one address, or put the site's IP address in the plan.",
  },
  HOST_NAME_CHANGED: {
    exitCodes: [],
    meaning:
      "The host name of a site now resolves to a different address than when this service first started. The service keeps the old address, because store membership, fencing rules and certificates are bound to it.",
    remedy:
      "Restore the DNS record. If the site has really moved, delete the `addresses.json` file that the message names and restart the service.",
  },
  HOST_NAME_LOOPBACK: {
    exitCodes: [2],
    meaning:
      "The host name of a site resolves to a loopback address, which other sites cannot reach. Debian maps a machine's own name to 127.0.1.1 by default.",
    remedy: "Map the name to the server's real address in /etc/hosts, or put that address in the plan.",
  },
  HOST_NAME_SHARED: {
    exitCodes: [2],
    meaning:
      "The host name of a site resolves to the address of another site, of a gateway or of the virtual IP.",
    remedy: "Correct DNS or /etc/hosts, or put the site's own IP address in the plan.",
  },
  HOST_NAME_UNRESOLVED: {
    exitCodes: [2],
    meaning:
      "The host name of a site does not resolve to an address of the plan's address family. This is only a warning if an earlier address is known, or if the command must work while a site is down.",
    remedy: "Correct DNS or /etc/hosts, or put the site's IP address in the plan.",
  },
  NOT_A_GATEWAY: {
    exitCodes: [],
    meaning:
      "A request that only a gateway can handle was sent to a site's DNS server, which runs no health checks.",
    remedy: "Send the request to a gateway, and check the gateway addresses in the plan.",
  },
  NOT_A_NAME_SERVER: {
    exitCodes: [],
    meaning: "A request that only a site's DNS server can handle was sent to a gateway.",
    remedy: "Send the request to a site's balancer, and check the site addresses in the plan.",
  },
  NOT_FOUND: {
    exitCodes: [],
    meaning: "The balancer's control API has no endpoint with the requested method and path.",
    remedy: "Check the URL, and that the client and the balancer run compatible releases.",
  },
  NO_ROUTE: {
    exitCodes: [],
    meaning:
      "The balancer has no route yet: it has no saved route, and no health check has found a site that can serve.",
    remedy:
      "Retry after a few health check intervals. If the error persists, check the sites with `outlast status`.",
  },
  NO_STRATEGY_FITS: {
    exitCodes: [1, 5],
    meaning:
      "`outlast init` found no strategy that meets the objectives with these sites and this engine, and wrote no plan. The exit code is 5 if the answer depends on the data size.",
    remedy:
      "Read the reason that is printed for each strategy. Raise `--rto` or `--rpo`, add a site, or give `--data-size`.",
  },
  OFFER_REFUSED: {
    exitCodes: [],
    meaning:
      "A DNS server ignored a list of applications, because it already has a newer one or the sending site is not in its plan.",
    remedy: "A single occurrence needs no action. If it persists, check that all sites use the same plan.",
  },
  PLAN_EXISTS: {
    exitCodes: [4],
    meaning: "The file that `outlast init` would write already exists. It was not changed.",
    remedy: "Choose another file with `-f`, or add `--force` to replace it.",
  },
  PLAN_INVALID: {
    exitCodes: [2],
    meaning:
      "The plan is not valid YAML, does not match the schema, or has objectives that its sites and timings cannot meet. Each error is listed with its line, column and key.",
    remedy: "Correct the listed errors, and validate the plan with `outlast check -f PLAN`.",
  },
  PLAN_NOT_FOUND: {
    exitCodes: [2],
    meaning: "The plan file does not exist or cannot be read.",
    remedy:
      "Check the path given with `-f` and the file's permissions. The `examples/` directory has plans to start from.",
  },
  PLAN_NOT_WRITTEN: {
    exitCodes: [3],
    meaning: "`outlast init` could not write the plan, or the path is a directory, a link or a device.",
    remedy: "Choose a file in an existing, writable directory with `-f`.",
  },
  ROW_REFUSED: {
    exitCodes: [],
    meaning:
      "A DNS server ignored a gateway's health report, because it already has a newer one or the region is not in its plan.",
    remedy:
      "A single occurrence needs no action. If it persists, check that all balancers use the same plan.",
  },
  SYSCTL_FAILED: {
    exitCodes: [3],
    meaning: "Outlast could not set a kernel network parameter that it needs, such as IP forwarding.",
    remedy:
      "Run the command as root in this network namespace, with /proc/sys writable. In a pod, check that the init container named prepare has run.",
  },
  UNKNOWN_REGION: {
    exitCodes: [2],
    meaning: "The client region given with --region is not in the plan.",
    remedy: "Use a name from spec.regions.",
  },
  UNKNOWN_SITE: {
    exitCodes: [2],
    meaning:
      "The site is not in the plan, or 'outlast failover --lost' was left with no surviving site to contact.",
    remedy: "Use a name from spec.sites. With --lost, give the surviving site with --to.",
  },
  UNKNOWN_WORKLOAD: {
    exitCodes: [2, 4],
    meaning:
      "The workload name that was given as confirmation does not match the plan, the installation or the backups. Nothing was changed.",
    remedy: "Check that you are working on the right workload, and use the name that the message gives.",
  },
} as const satisfies ErrorEntries;
