// Defines and validates `spec.balancer.health.commit`. No message quotes a URL, because a mistaken one may hold a password.
import * as z from "zod";
import { OutlastError } from "../../core/outcome.ts";
import { type CommitCheck, dataSites, type RoutingPlan } from "../../core/plan/plan.ts";
import { type RuleViolation, ruleError } from "../../core/plan/violation.ts";
import {
  isSecretOption,
  isSettingsOption,
  settingsContainSecret,
} from "../../engines/connection-string/dialect.ts";
import { dialectOf } from "../../engines/connection-string/dialects.ts";
import { parseTargetUrl, type TargetUrl } from "../../engines/connection-string/target-url.ts";
import { COMMIT_CHECK_SCHEMES, commitCheckFor } from "../../engines/table.ts";
import { isLoopbackAddress } from "../../platform/protocols/ip-address.ts";

const URLS = ["spec", "balancer", "health", "commit", "urls"];
const EXAMPLE = "postgres://health@192.0.2.20/shop";
const PASSWORD_FILE = 'expected the absolute path of a file, such as "/etc/outlast/health.password"';

export const commitCheckSchema = z.strictObject(
  {
    urls: z.record(z.string(), z.string({ error: `expected a URL such as "${EXAMPLE}"` }), {
      error: `expected a map of sites to database URLs, such as { paris: "${EXAMPLE}" }`,
    }),
    passwordFile: z.string({ error: PASSWORD_FILE }).regex(/^\/./, { error: PASSWORD_FILE }).optional(),
    singlePrimary: z.boolean({ error: "expected true or false" }).optional(),
  },
  {
    error: ({ code }) => (code === "invalid_type" ? "expected a map with urls and passwordFile" : undefined),
  },
);

export const toCommitCheck = ({
  urls,
  passwordFile,
  singlePrimary,
}: z.output<typeof commitCheckSchema>): CommitCheck => ({
  urls,
  passwordFile: passwordFile ?? null,
  ...(singlePrimary !== undefined && { singlePrimary }),
});

export function commitCheckRules(plan: RoutingPlan): RuleViolation[] {
  const { commitCheck } = plan.balancer;
  if (commitCheck === undefined) return [];
  const sites = dataSites(plan).map(({ name }) => name);
  const missing = sites.filter((site) => !Object.hasOwn(commitCheck.urls, site));
  const isOnOneMachine = plan.sites.every(({ address }) => address === null || isLoopbackAddress(address));
  return [
    ...(missing.length === 0
      ? []
      : [
          ruleError(
            URLS,
            `every site that serves clients needs its database's URL: add ${missing.join(", ")}`,
          ),
        ]),
    ...Object.entries(commitCheck.urls).flatMap(([site, text]) => {
      const problem = sites.includes(site)
        ? (urlTextProblem(text, commitCheck.passwordFile !== null, isOnOneMachine) ??
          sharedUrlProblem(commitCheck, site))
        : `${site} is not a site that serves clients: use one of ${sites.join(", ")}`;
      return problem === null ? [] : [ruleError([...URLS, site], problem)];
    }),
  ];
}

function sharedUrlProblem({ urls }: CommitCheck, site: string): string | null {
  const owner = Object.keys(urls).find((other) => urls[other] === urls[site]);
  return owner === site
    ? null
    : `${owner} has the same URL, so the check could not tell which site has lost its quorum: use the address of each site's own instance`;
}

function urlTextProblem(text: string, hasPasswordFile: boolean, isOnOneMachine: boolean): string | null {
  let url: TargetUrl;
  try {
    url = parseTargetUrl(text);
  } catch (cause) {
    if (cause instanceof OutlastError) return `${cause.failure.what}: ${cause.failure.next}`;
    throw cause;
  }
  const product = commitCheckFor(url.scheme);
  if (product === undefined)
    return `the commit check does not support this kind of URL: use one of ${COMMIT_CHECK_SCHEMES.map((scheme) => `${scheme}://`).join(", ")}, with the address of the site's own instance`;
  return (
    secretProblem(url, hasPasswordFile) ??
    hostProblem(url, isOnOneMachine) ??
    product.urlProblem?.(url) ??
    null
  );
}

function secretProblem(
  { scheme, user, password, options }: TargetUrl,
  hasPasswordFile: boolean,
): string | null {
  const hasSecretOption = [...options].some(
    ([name, value]) => isSecretOption(name) || (isSettingsOption(name) && settingsContainSecret(value)),
  );
  if (password !== null || hasSecretOption)
    return "a plan must not contain a secret: remove it from the URL, and put the password in passwordFile";
  return user !== null && !hasPasswordFile && dialectOf(scheme)?.loneUserIsSecret === true
    ? "the URL names a user, so the check needs passwordFile"
    : null;
}

/** With these options, a client connects to something other than the URL's host. */
const HOST_OPTIONS = ["host", "hostaddr", "service", "socket", "loadBalanced"];

function hostProblem({ hosts, options }: TargetUrl, isOnOneMachine: boolean): string | null {
  const [first, second] = hosts;
  const option = HOST_OPTIONS.find((name) => options.has(name));
  if (first === undefined || first.host === "" || second !== undefined || option !== undefined)
    return `the URL must name exactly one host${option === undefined ? "" : `, without the option ${option}`}: a client that moves to another site's instance would hide a partition`;
  const { host } = first;
  const isLocal = host.startsWith("/") || host.toLowerCase() === "localhost" || isLoopbackAddress(host);
  return isLocal && !isOnOneMachine
    ? "every DNS server checks every site's database, so the URL needs an address that the other sites can reach"
    : null;
}
