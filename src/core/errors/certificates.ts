// Error catalogue entries for certificates and user roles.
import type { ErrorEntries } from "./entry.ts";

export const CERTIFICATE_ERRORS = {
  AUTHORITY_MISSING: {
    exitCodes: [2],
    meaning:
      "The private key of the certificate authority (CA) was not found. It is needed to renew or revoke certificates, and to add to the ones that it has issued.",
    remedy:
      "Specify the CA's directory with `--authority`. If an external CA issued the certificates, renew or revoke them there and import the result.",
  },
  CERTIFICATES_NOT_WRITTEN: {
    exitCodes: [3],
    meaning:
      "A file in the certificates directory could not be read or written. Some certificates may already have been issued.",
    remedy:
      "Choose a writable directory with --certificates and run the command again. Existing files are kept.",
  },
  CERTIFICATE_EXPIRED: {
    exitCodes: [2],
    meaning: "The certificate, or a CA certificate in its chain, has expired.",
    remedy:
      "Run `outlast certificates renew`, and copy the new files to the machine. If the date looks wrong, check the machine's clock.",
  },
  CERTIFICATE_FOREIGN: {
    exitCodes: [2],
    meaning:
      "The certificate does not chain to the CA certificate in the same directory. It comes from another CA, or an intermediate certificate is missing.",
    remedy:
      "Install the matching `ca.crt`, and append any intermediate certificates to the certificate file.",
  },
  CERTIFICATE_KEY_OTHER: {
    exitCodes: [2],
    meaning: "The private key does not match the certificate.",
    remedy: "Copy the certificate and its key again, both from the same source.",
  },
  CERTIFICATE_MISSING: {
    exitCodes: [2],
    meaning:
      "The workload uses TLS, but the certificates directory has no join token, and lacks a certificate, key or CA file.",
    remedy:
      "Run the command at a site, or specify the directory of a user certificate or of the join token with `--certificates`.",
  },
  CERTIFICATE_NOT_YET: {
    exitCodes: [2],
    meaning:
      "The validity period of the certificate, or of a CA certificate in its chain, has not begun. Usually the clock of this machine or of the issuing machine is wrong.",
    remedy: "Correct the clock, or wait until the time in the message.",
  },
  CERTIFICATE_OF_ANOTHER: {
    exitCodes: [2],
    meaning:
      "The certificate does not list the IP address that the plan gives this site or gateway. It belongs to another machine, or the address has changed.",
    remedy:
      "Install this machine's own certificate, or run `outlast certificates issue` with the current plan.",
  },
  CERTIFICATE_OTHER_USE: {
    exitCodes: [2],
    meaning:
      "The certificate's extended key usage is too narrow. Sites and gateways need both serverAuth and clientAuth, and users need clientAuth.",
    remedy: "Have the CA issue the certificate again with those usages.",
  },
  CERTIFICATE_UNREADABLE: {
    exitCodes: [2],
    meaning:
      "A certificate, key or CRL file cannot be opened, or a certificate or key is not valid PEM. Keys with a passphrase are not supported.",
    remedy: "Check that the user who runs the command can read the file, and that the file is complete.",
  },
  CERTIFICATE_WITHDRAWN: {
    exitCodes: [2, 4],
    meaning: "The certificate, or one in its chain, is on the certificate revocation list (CRL).",
    remedy: "Issue a new certificate with `outlast certificates issue`, and copy it to the machine or user.",
  },
  HEALTH_CHECK_CA_INVALID: {
    exitCodes: [2],
    meaning:
      "A balancer cannot start, because the CA file of its HTTPS health check is missing or unreadable, or holds no valid certificate.",
    remedy:
      "Put the CA certificates in PEM format at spec.balancer.health.https.caFile, readable by the balancer's user, and start the balancer again.",
  },
  JOIN_TOKEN_INVALID: {
    exitCodes: [2],
    meaning:
      "The join token is damaged, or belongs to another workload or machine. A site needs the sites' token, and a gateway needs its own.",
    remedy:
      "Run `outlast certificates token` at one of the workload's sites, with `--region` for a gateway, and give its output to `outlast install --join`.",
  },
  JOIN_TOKEN_MISSING: {
    exitCodes: [2],
    meaning:
      "This machine has no join token. The plan's first site creates it, and every other site and gateway needs one in order to join.",
    remedy:
      "Run `outlast certificates token` at one of the workload's sites, with `--region` for a gateway, and give its output to `outlast install --join`. If every site is lost, use the copy that you keep elsewhere.",
  },
  NEEDS_ACCEPT_LOSS: {
    exitCodes: [4],
    meaning:
      "The request accepts data loss, and the user's certificate does not have the role `accept-loss`.",
    remedy: "Ask a user who has that role to run the command; `outlast certificates list` shows the roles.",
  },
  NEEDS_APPLY: {
    exitCodes: [4],
    meaning: "The request changes the plan, and the user's certificate does not have the role `apply`.",
    remedy: "Ask a user who has that role to run the command; `outlast certificates list` shows the roles.",
  },
  NEEDS_CONFIGURE: {
    exitCodes: [4],
    meaning:
      "The request changes database settings, and the user's certificate does not have the role `configure`.",
    remedy: "Ask a user who has that role to run the command; `outlast certificates list` shows the roles.",
  },
  NEEDS_LOOK: {
    exitCodes: [4],
    meaning:
      "The user's certificate has no role that Outlast knows, so it does not even permit reading the status.",
    remedy: "Issue a certificate that has at least the role `look`.",
  },
  NEEDS_MACHINE: {
    exitCodes: [4],
    meaning:
      "The request requires the certificate of a site or gateway, but a user certificate was presented.",
    remedy: "Run the command on a site, with that site's certificate.",
  },
  NEEDS_OPERATE: {
    exitCodes: [4],
    meaning:
      "The request changes the state of the workload, and the user's certificate does not have the role `operate`.",
    remedy: "Ask a user who has that role to run the command; `outlast certificates list` shows the roles.",
  },
  NEEDS_PERSON: {
    exitCodes: [4],
    meaning:
      "The request was made with the certificate of a site or gateway. Once a workload has named users, only they may request changes.",
    remedy:
      "Run the command with a user certificate that has the required role, and specify its directory with `--certificates`.",
  },
  PERSON_NAME: {
    exitCodes: [2],
    meaning:
      "The user name cannot be used in a certificate, or one of the plan's own certificates already has that name.",
    remedy:
      "Choose another name of up to 64 letters and digits. Spaces, dots, hyphens, apostrophes, `_` and `@` are allowed between them.",
  },
  TLS_NOT_ENABLED: {
    exitCodes: [1],
    meaning:
      "The site communicates in clear text, although the plan has neither 'certificates: none' nor a tunnel.",
    remedy: "Store one join token on every site and gateway, and run 'outlast secure'.",
  },
  PASSWORD_EXPOSED: {
    exitCodes: [5],
    meaning:
      "The workload uses TLS and a join token, but the consensus store still holds the sites' password from before. Only 'outlast secure' replaces it by itself.",
    remedy:
      "Run 'outlast credentials rotate'. If the engine cannot change the password, restore a backup into a new workload.",
  },
  SECURE_REFUSED: {
    exitCodes: [4],
    meaning:
      "'outlast secure' has not begun, because a machine lacks the join token or this release, or a site is not in working order.",
    remedy: "Remove the cause that the message names, and run the command again.",
  },
  SECURE_UNSUPPORTED: {
    exitCodes: [4],
    meaning:
      "The workload cannot change to TLS while it runs: it is etcd with a cold site, the sample ledger with a password, user databases on a volume, or an engine without TLS. Nothing was changed.",
    remedy:
      "Run 'outlast certificates adopt', stop all agents, set spec.certificates to required, and start the agents and balancers again. For an engine without TLS, use the tunnel or set spec.certificates to none.",
  },
  SECURE_INCOMPLETE: {
    exitCodes: [1],
    meaning:
      "'outlast secure' stopped midway, because a site or a balancer did not complete a stage in time. The sites can still communicate.",
    remedy: "Remove the cause that the message names, and run the command again.",
  },
  PLAN_ASKS_ALREADY: {
    exitCodes: [2],
    meaning:
      "'outlast certificates adopt' must run before TLS is enabled, but the plan already requires certificates.",
    remedy: "Remove spec.certificates from the plan, run the command, and then add it again.",
  },
  TOKEN_NOT_READ: {
    exitCodes: [2],
    meaning: "The file given with --token-file or OUTLAST_TOKEN_FILE does not exist or cannot be read.",
    remedy:
      "Use the file 'token' in an agent's data directory, or the token file that the agents were started with, and check its permissions.",
  },
  TOKEN_UNKNOWN: {
    exitCodes: [2],
    meaning: "The agents that responded rejected the token.",
    remedy:
      "Use the file 'token' in the data directory of one of these agents, or the token file that they were started with.",
  },
  TWO_HOLDERS: {
    exitCodes: [2],
    meaning:
      "The name given to `outlast certificates revoke` belongs both to a user and to one of the plan's own certificates.",
    remedy: "Specify `person/NAME` for the user, or `site/NAME` for the site.",
  },
  UNKNOWN_HOLDER: {
    exitCodes: [2],
    meaning: "No certificate is known for the given name.",
    remedy:
      "Check the name with `outlast certificates list`, and check the directories given with `--certificates` and `--authority`.",
  },
  WITHDRAWN_LIST_DAMAGED: {
    exitCodes: [2],
    meaning:
      "The certificate revocation list (CRL) is truncated or malformed, or was not signed by this CA. Outlast stops, because ignoring it would admit revoked certificates.",
    remedy: "Copy an intact CRL from another site, or obtain it again from your CA.",
  },
} as const satisfies ErrorEntries;
