// The pages of the manual that are generated from the code, by path.
import { commandsReference } from "./commands.ts";
import { errorsReference } from "./errors.ts";
import { kubernetesReference } from "./kubernetes.ts";
import { kubernetesPrivilegesReference } from "./kubernetes-privileges.ts";
import { metricsReference } from "./metrics.ts";
import { planReference } from "./plan.ts";
import { recipesReference } from "./recipes.ts";
import { productsReference } from "./products.ts";
import { rulesReference } from "./rules.ts";
import { targetsReference } from "./targets.ts";

const marked = (page: string): string =>
  `${page.replace("\n", "\n\n<!-- Generated from the code by `npm run docs`. Do not edit. -->\n").trimEnd()}\n`;

export const referencePages = async (): Promise<Readonly<Record<string, string>>> => ({
  "docs/reference/commands.md": marked(await commandsReference()),
  "docs/reference/errors.md": marked(errorsReference()),
  "docs/reference/kubernetes.md": marked(kubernetesReference()),
  "docs/reference/kubernetes-privileges.md": marked(kubernetesPrivilegesReference()),
  "docs/reference/metrics.md": marked(metricsReference()),
  "docs/reference/plan.md": marked(planReference()),
  "docs/reference/recipes.md": marked(await recipesReference()),
  "docs/reference/products.md": marked(await productsReference()),
  "docs/reference/rules.md": marked(rulesReference()),
  "docs/reference/targets.md": marked(targetsReference()),
});
