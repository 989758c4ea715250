// Loads what Outlast publishes about products: how each replicates (recipes/products/facts.yaml), its built-in recipes,
// and their recorded figures (recipes/products/measured.json).
import { join } from "node:path";
import { parse } from "yaml";
import * as z from "zod";
import { builtInRecipeNames, RECIPES_DIRECTORY } from "../../engines/recipe/load.ts";
import { readText } from "../../platform/runtime/files/files.ts";
import { measurementsSchema, type RecipeMeasurement } from "./measurement.ts";

const FACTS_FILE = join(RECIPES_DIRECTORY, "products", "facts.yaml");
export const MEASUREMENTS_FILE = join(RECIPES_DIRECTORY, "products", "measured.json");

const factsSchema = z
  .strictObject({
    name: z.string(),
    aliases: z.array(z.string()).default([]),
    title: z.string(),
    replicas: z.string(),
    shards: z.string(),
    replication: z.string(),
    transactions: z.string(),
    pacelc: z.enum(["PC/EC", "PC/EL", "PA/EC", "PA/EL"]),
    note: z.string(),
    url: z.string(),
    /** How Outlast reaches a product that has no recipe. */
    access: z.string().optional(),
    sources: z.array(z.string()).default([]),
    corrections: z
      .array(z.strictObject({ paper: z.string(), actual: z.string(), source: z.string() }))
      .default([]),
  })
  .refine(({ sources, corrections }) => sources.length + corrections.length > 0, "a product needs a source");
export type ProductFacts = z.infer<typeof factsSchema>;

export interface Product {
  readonly name: string;
  /** Null for a recipe that belongs to no described product. */
  readonly facts: ProductFacts | null;
  readonly recipes: readonly { readonly name: string; readonly measurement: RecipeMeasurement | null }[];
}

/** A recipe belongs to the product whose name it has or begins with, such as mongodb-sharded to mongodb. Pure. */
export function assembleProducts(
  facts: readonly ProductFacts[],
  recipes: readonly string[],
  measurements: readonly RecipeMeasurement[],
): Product[] {
  const ownerOf = (recipe: string): string =>
    facts.find(({ name }) => `${recipe}-`.startsWith(`${name}-`))?.name ?? recipe;
  return [...new Set([...facts.map(({ name }) => name), ...recipes.map(ownerOf)])].map((name) => ({
    name,
    facts: facts.find((each) => each.name === name) ?? null,
    recipes: recipes
      .filter((recipe) => ownerOf(recipe) === name)
      .map((recipe) => ({
        name: recipe,
        measurement: measurements.find((each) => each.recipe === recipe) ?? null,
      })),
  }));
}

/** The names by which `outlast explain` finds a product. */
export const productNames = ({ name, facts, recipes }: Product): string[] => [
  ...new Set([name, ...(facts?.aliases ?? []), ...recipes.map((recipe) => recipe.name)]),
];

async function readShipped(file: string): Promise<unknown> {
  const text = await readText(file);
  if (text === null) throw new Error(`${file} is missing from this installation`);
  return parse(text);
}

export const loadMeasurements = async (file: string = MEASUREMENTS_FILE): Promise<RecipeMeasurement[]> =>
  measurementsSchema.parse(await readShipped(file)).items;

export const loadProducts = async (): Promise<Product[]> =>
  assembleProducts(
    z.array(factsSchema).parse(await readShipped(FACTS_FILE)),
    await builtInRecipeNames(),
    await loadMeasurements(),
  );
