// Descriptions of the health check keys that only a plan without a workload has.
import { keyDescription, type KeyDescriptions } from "./key.ts";

const ONLY = "Only in a plan without a workload.";

const requestKeys = (check: string, only: string): KeyDescriptions => ({
  [`${check}.host`]: keyDescription(
    `The name in the Host header${check.endsWith("https") ? " and in SNI, for which the certificate must be valid" : ""}.${only}`,
    "`spec.balancer.hostname`",
  ),
  [`${check}.status`]: keyDescription(
    `The status codes that pass the check, such as \`[200, 401]\`. Redirects are not followed.${only}`,
    "200 to 299",
  ),
  [`${check}.contains`]: keyDescription(
    `A case-sensitive text that must occur in the first 64 KiB of the response body.${only}`,
    "the body is not checked",
  ),
});

export const TARGET_CHECK_KEYS: KeyDescriptions = {
  ...requestKeys("spec.balancer.health.http", ` ${ONLY}`),
  "spec.balancer.health.https": keyDescription(
    `An HTTPS health check. Each check makes a new TLS handshake. ${ONLY}`,
  ),
  "spec.balancer.health.https.path": keyDescription("The path to request with GET."),
  ...requestKeys("spec.balancer.health.https", ""),
  "spec.balancer.health.https.caFile": keyDescription(
    "The absolute path of a PEM file with the CA certificates to trust, on each DNS server and gateway. It is read at start.",
    "the public CAs that Node.js trusts",
  ),
  "spec.balancer.health.https.verify": keyDescription(
    "Whether the certificate must be trusted, unexpired and valid for `host`. `false` causes a warning.",
  ),
  "spec.balancer.health.commit": keyDescription(
    `A check that each site's database can commit, in addition to \`http\`, \`https\` or \`tcp\`. Every DNS server and gateway writes one record through each site's instance, and a site is up only if that write is acknowledged within \`timeout\`. ${ONLY}`,
  ),
  "spec.balancer.health.commit.urls": keyDescription(
    "The URL of each site's own database instance, such as `{ paris: 'postgres://health@192.0.2.20/shop' }`, for PostgreSQL, etcd, MySQL, MariaDB, MongoDB, Redis or Valkey. Every site except a witness needs one. A URL has exactly one host and no password.",
  ),
  "spec.balancer.health.commit.passwordFile": keyDescription(
    "The absolute path of a file that contains the password, on each DNS server and gateway. It is read for every check, so a new password needs no restart.",
    "no password is sent",
  ),
  "spec.balancer.health.commit.singlePrimary": keyDescription(
    "Whether only one site should accept writes. If true, `status` fails if several do, as after split brain or on a replica that is not read-only. Routing does not change.",
    "the health is unknown while several sites accept writes",
  ),
};
