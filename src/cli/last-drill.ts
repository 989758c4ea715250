// The newest drill of this plan whose evidence is here, in one line: what was last shown to work.
import { resultWords } from "../evidence/headline.ts";
import { listEvidence } from "../evidence/load.ts";

/** null: there is none. */
export async function lastDrill(evidenceRoot: string, planName: string): Promise<string | null> {
  const found = (await listEvidence(evidenceRoot)).find(
    (one) => one.kind === "drill" && one.result.metadata.planName === planName,
  );
  if (found?.kind !== "drill") return null;
  const { metadata, spec } = found.result;
  const words = resultWords(found.result);
  const met = /^(met|missed)/.test(words) ? `objective ${words}` : words;
  const where = spec.site === null ? "" : ` of ${spec.site}`;
  return `drill ${spec.scenario}${where}, ${metadata.start}: ${met} (${metadata.id})`;
}
