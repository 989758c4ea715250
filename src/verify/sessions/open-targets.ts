// Opens a measurement's targets by URL, importing each driver on demand.
import type { HttpApplication } from "../../core/plan/application.ts";
import { definiteError } from "../../core/outcome.ts";
import type { MeasurementTarget } from "../../engines/contracts/engine.ts";
import { openTargetFor, SITE_TARGETS, TARGET_SCHEMES } from "../../engines/table.ts";
import { redactedUrl } from "../../engines/connection-string/target-url.ts";
import { driverEnvironment } from "../../platform/runtime/directories.ts";
import type { NamedTarget } from "../load/read-back/target.ts";
import type { Site } from "../sites/external/active-active/site.ts";
import { parseApplication } from "../../plan/application/parse.ts";
import { readConnectionString } from "../../engines/shared/read-connection-string.ts";

export async function openTarget(
  text: string,
  run: string,
  application: HttpApplication | null,
  /** Names the URL of a replica in errors. */
  replica?: string,
): Promise<MeasurementTarget> {
  const url = readConnectionString(text, replica);
  const open = await openTargetFor(url.scheme);
  if (open !== null) {
    const applicationOption = application === null ? {} : { application };
    const { env, home } = driverEnvironment();
    return await open({ url, run, env, home, isReplica: replica !== undefined, ...applicationOption });
  }
  throw definiteError(
    "TARGET_UNKNOWN",
    2,
    `unsupported URL scheme ${url.scheme}://`,
    redactedUrl(url),
    `use one of: ${TARGET_SCHEMES.map((scheme) => `${scheme}://`).join(", ")}`,
  );
}

export interface MeasurementTargets {
  readonly target: MeasurementTarget;
  readonly replicas: readonly NamedTarget[];
}

/** Makes no connection yet. Throws the drivers' errors, or TARGET_UNKNOWN (exit 2). */
export async function openTargets(
  request: {
    readonly target: string;
    readonly replicas: readonly { readonly name: string; readonly target: string }[];
    readonly run: string;
    readonly application: string | null;
  },
  stack: AsyncDisposableStack,
): Promise<MeasurementTargets> {
  const application =
    request.application === null ? null : parseApplication(request.application, "--application");
  const target = stack.use(await openTarget(request.target, request.run, application));
  const replicas: NamedTarget[] = [];
  for (const [index, { name, target: replicaUrl }] of request.replicas.entries())
    replicas.push({
      name,
      target: stack.use(
        await openTarget(replicaUrl, request.run, application, `--replica number ${index + 1}`),
      ),
    });
  return { target, replicas };
}

/** Makes no connection yet. Throws the drivers' errors, or SITES_UNSUPPORTED (exit 2). */
export async function openSites(
  requested: readonly { readonly name: string; readonly target: string }[],
  run: string,
  stack: AsyncDisposableStack,
): Promise<readonly Site[]> {
  const sites: Site[] = [];
  for (const [index, { name, target }] of requested.entries()) {
    const url = readConnectionString(target, `--site number ${index + 1}`);
    const open = await SITE_TARGETS.find(({ schemes }) => schemes.includes(url.scheme))?.load();
    if (open === undefined)
      throw definiteError(
        "SITES_UNSUPPORTED",
        2,
        `the divergence of ${url.scheme}:// sites cannot be measured`,
        redactedUrl(url),
        `use one of: ${SITE_TARGETS.flatMap(({ schemes }) => schemes.map((scheme) => `${scheme}://`)).join(", ")}`,
      );
    const { env, home } = driverEnvironment();
    sites.push({ name, target: stack.use(await open({ url, run, env, home })) });
  }
  return sites;
}
