// Follows the guides to Kubernetes and to cluster sets, each in the lab that its page starts. Only the lab's name is replaced.
import { test } from "node:test";
import { followPage } from "../page-session.ts";

const SKIPPED_SECTIONS = [
  "On your own clusters", // The alternative to the section "In a lab".
  "With Helm", // test/deploy/kubernetes/slow/helm.test.ts installs the chart.
];

for (const page of ["docs/how-to/kubernetes.md", "docs/how-to/cluster-set.md"])
  test(page, (t) => followPage(t, page, ({ heading }) => SKIPPED_SECTIONS.includes(heading)));
