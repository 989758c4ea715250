// Tells a plan that names a recipe from other plans, before either is validated. Pure.
import * as z from "zod";
import { findPlan } from "../find-plan.ts";
import { readYaml } from "../../platform/yaml/read-yaml.ts";

const namingRecipe = z.object({ spec: z.object({ workload: z.object({ engine: z.literal("recipe") }) }) });

export const namesRecipe = (text: string): boolean =>
  text.includes("recipe") &&
  namingRecipe.safeParse(readYaml(text, "", "a plan", z.unknown(), { find: findPlan }).raw).success;
