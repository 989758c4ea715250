// Tells a plan that consists of a balancer alone from other plans, before either is validated. Pure.
import * as z from "zod";
import { readYaml } from "../../platform/yaml/read-yaml.ts";
import { findPlan } from "../find-plan.ts";

const absent = z.never().optional();
const withoutWorkload = z.object({
  spec: z.object({ balancer: z.object({}), workload: absent, strategy: absent }),
});

/** A plan that lacks only one of `workload` and `strategy` is an incomplete plan of the ordinary kind. */
export const isBalancerOnly = (text: string): boolean =>
  withoutWorkload.safeParse(readYaml(text, "", "a plan", z.unknown(), { find: findPlan }).raw).success;
