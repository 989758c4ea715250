// Records the TLS stage that an agent or a balancer has reached, so that a restart never takes it back.
import { join } from "node:path";
import { TLS_STAGES, type TlsStage } from "../../core/api/tls-stage.ts";
import { makeDirectory, readText, writeFileAtomic } from "../runtime/files/files.ts";

const stageFile = (directory: string): string => join(directory, "tls-stage");

/** Returns null if there is no record. A damaged record permits no clear text. */
export async function readRecordedStage(directory: string): Promise<TlsStage | null> {
  const text = await readText(stageFile(directory));
  return text === null ? null : (TLS_STAGES.find((stage) => stage === text.trim()) ?? "require");
}

export async function recordStage(directory: string, stage: TlsStage): Promise<void> {
  if (stage === "clear" || stage === (await readRecordedStage(directory))) return;
  await makeDirectory(directory);
  await writeFileAtomic(stageFile(directory), `${stage}\n`);
}
