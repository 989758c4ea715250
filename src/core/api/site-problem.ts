// Converts problems to and from the form in which agents report them, and `outlast status` lists them for each site.
import * as z from "zod";
import type { ErrorCode } from "../errors/catalogue.ts";
import { failing, type Problem, unverified, warning } from "../problem.ts";

export const siteProblemSchema = z.object({
  code: z.string() as unknown as z.ZodType<ErrorCode>, // later releases may add codes
  severity: z.enum(["blocking", "warning"]),
  cause: z.string(),
  remedy: z.string(),
  /** Set on a warning if a check could not run. */
  unverified: z.literal(true).optional(),
  /** The site and component that this site cannot reach. */
  peer: z.object({ site: z.string(), part: z.enum(["store", "engine"]) }).optional(),
});
export type SiteProblemJson = z.infer<typeof siteProblemSchema>;

export const siteProblemJson = ({ code, severity, what, next, peer }: Problem): SiteProblemJson => ({
  code,
  severity: severity === undefined ? "blocking" : "warning",
  cause: what,
  remedy: next,
  ...(severity === "unknown" ? { unverified: true } : {}),
  ...(peer === undefined ? {} : { peer }),
});

export function problemFromSiteJson(json: SiteProblemJson): Problem {
  const { code, severity, cause, remedy, peer } = json;
  const build = severity === "blocking" ? failing : json.unverified === true ? unverified : warning;
  return { ...build(code, cause, remedy), ...(peer === undefined ? {} : { peer }) };
}
