// Generates the DRBD 9 resource configuration (drbd.conf(5)) for a plan's volume. DRBD prevents split brain with a
// majority quorum of the sites that have the disk, and diskless sites break ties. The kernel enforces this, whatever
// commands an operator runs. Pure.
import { hostPort } from "../../core/text/host-port.ts";
import { planFamily, requireAddress } from "../../core/plan/site-address.ts";
import type { ErrorCode } from "../../core/errors/catalogue.ts";
import { definiteError, type OutlastError } from "../../core/outcome.ts";
import { type Plan, VOLUME_PORT } from "../../core/plan/plan.ts";

export interface DrbdDisk {
  /** The backing device, which must have the same path at both sites. */
  readonly disk: string;
  /** The N in /dev/drbdN. */
  readonly minor: number;
  /** The shared secret with which the sites authenticate each other. */
  readonly secret: string;
}

const configurationError = (code: ErrorCode, what: string, where: string, next: string): OutlastError =>
  definiteError(code, 2, what, where, next);

/** Throws OutlastError (exit code 2) if the plan or the disk is unsuitable for DRBD. */
export function drbdConfiguration(plan: Plan, { disk, minor, secret }: DrbdDisk): string {
  refuseUnsuitablePlan(plan);
  if (!/^\/dev\/[\w./+:@-]+$/.test(disk))
    throw configurationError(
      "DRBD_DISK",
      `${disk} is not a block device path`,
      "--disk",
      "specify a device such as /dev/vg0/shop",
    );
  if (!/^[\w+/=.-]{16,64}$/.test(secret))
    throw configurationError(
      "VOLUME_SECRET",
      "the DRBD shared secret must be 16 to 64 characters long and contain only letters, digits and + / = . -",
      "--secret",
      "generate one with 'umask 077; openssl rand -base64 30 > FILE'",
    );
  const sites = plan.sites.map((site, id) => ({
    ...site,
    id, // DRBD's persistent node ID
    at: `ipv${planFamily(plan)} ${hostPort(requireAddress(site.address, `site ${site.name}`), VOLUME_PORT)}`,
  }));
  const pairs = sites.flatMap((site, index) => sites.slice(index + 1).map((other) => [site, other] as const));
  return `# ${plan.name}: install this same file at every site
resource "${plan.name}" {
  options {
    auto-promote no;
    quorum majority;
    on-no-quorum io-error;
    on-no-data-accessible io-error;
  }
  net {
    protocol C;
    cram-hmac-alg sha256;
    shared-secret "${secret}";
  }
  volume 0 {
    device minor ${minor};
    disk "${disk}";
    meta-disk internal;
  }
${sites
  .map(
    ({ name, id, at: endpoint, witness }) => `  floating ${endpoint} { # ${name}
    node-id ${id};${witness === true ? `\n    volume 0 { device minor ${minor}; disk none; }` : ""}
  }
`,
  )
  .join("")}${pairs.map(([a, b]) => `  connection { address ${a.at}; address ${b.at}; }\n`).join("")}}
`;
}

function refuseUnsuitablePlan(plan: Plan): void {
  if (plan.strategy.kind !== "volume-replication")
    throw configurationError(
      "NO_VOLUME",
      `the plan ${plan.name} does not define a replicated volume`,
      "spec.strategy.kind",
      "use a plan with the volume-replication strategy, such as examples/volume.yaml",
    );
  if (!plan.sites.some(({ witness }) => witness === true))
    throw configurationError(
      "NO_MAJORITY",
      "two sites cannot form a quorum after a network partition, so DRBD could not prevent split brain",
      "spec.sites",
      "add a third site as a diskless tiebreaker, with witness: true",
    );
  if (plan.eastWest === undefined && plan.certificates !== "none")
    throw configurationError(
      "USAGE",
      "this DRBD configuration would replicate the volume in clear text",
      "spec.certificates",
      "add the tunnel (spec.eastWest), or accept clear text with certificates: none",
    );
}
