// A plan whose workload is a recipe (docs/how-to/recipes.md). The product manages its own failover and its clients find
// it by themselves, so the plan has no strategy and no balancer, and runs only in a lab.
import type { Plan, SiteLayout } from "./plan.ts";
import type { Recipe, RecipePreset, RecipeSettings } from "./recipe.ts";

export interface RecipePlan extends SiteLayout, Pick<Plan, "objectives" | "proof"> {
  /** The plan as it is written. */
  readonly text: string;
  readonly recipe: Recipe;
  readonly recipeText: string;
  /** The text of the recipe's application file, or null if its clients need none. */
  readonly applicationText: string | null;
  readonly preset: RecipePreset;
  /** The value of every setting of the recipe. */
  readonly settings: RecipeSettings;
  /** How long a drill waits for the product to recover by itself before it heals the fault. */
  readonly failoverTimeoutMs: number;
}

export const isRecipePlan = (plan: Plan | RecipePlan): plan is RecipePlan => "recipe" in plan;
