// Keeps what a restart must not forget about the client ports: who was admitted, and who is blocked
// (docs/reference/formats.md).
import { join } from "node:path";
import * as z from "zod";
import { clientServiceSchema, probeReportSchema } from "../../core/api/client-path.ts";
import { parseJsonOrNull } from "../../core/text/parse-json.ts";
import { orDiskFailure } from "../../platform/runtime/files/disk-failure.ts";
import type { Log } from "../../platform/runtime/log.ts";
import { serialQueue } from "../../platform/runtime/serial-queue.ts";
import { currentHost } from "../host.ts";

const historySchema = z.object({
  version: z.literal(1),
  observations: z.array(
    z.object({
      observer: probeReportSchema.shape.observer,
      service: clientServiceSchema,
      port: z.int(),
      isExpected: z.boolean(),
      blocked: z.object({ epoch: z.int(), because: z.string() }).nullable(),
    }),
  ),
  /** The other sites' ports that this site's probes have reached. */
  reached: z.array(z.object({ site: z.string(), service: clientServiceSchema })),
});
export type ProbeHistory = Omit<z.infer<typeof historySchema>, "version">;

export interface ProbeHistoryFile {
  readonly initial: ProbeHistory;
  /** Writes only a change. A failed write is logged once, and repeated by the next call. */
  save(history: ProbeHistory): Promise<void>;
}

const EMPTY: ProbeHistory = { observations: [], reached: [] };
const format = ({ observations, reached }: ProbeHistory): string =>
  `${JSON.stringify({ version: 1, observations, reached })}\n`;

export async function openProbeHistory(
  dataDirectory: string,
  log: Pick<Log, "warning">,
): Promise<ProbeHistoryFile> {
  const file = join(dataDirectory, "client-path.json");
  let lastWritten = (await currentHost().readText(file)) ?? format(EMPTY);
  const stored = parseJsonOrNull(lastWritten);
  if (z.object({ version: z.int().gt(1) }).safeParse(stored).success) {
    log.warning(`${file} is from a later release, and is neither read nor changed`);
    return { initial: EMPTY, save: async () => undefined };
  }
  const parsed = historySchema.safeParse(stored);
  if (!parsed.success)
    log.warning(
      `${file} is not valid, and is replaced: a client port that is closed now is taken as never opened`,
    );
  const enqueue = serialQueue();
  let hasFailed = false;
  return {
    initial: parsed.data ?? EMPTY,
    save: (history) =>
      enqueue(async () => {
        const text = format(history);
        if (text === lastWritten) return;
        const outcome = await orDiskFailure(currentHost().writeFileAtomic(file, text));
        if (outcome.kind === "done") lastWritten = text;
        else if (!hasFailed) log.warning(`cannot write ${file}: ${outcome.failure.what}`);
        hasFailed = outcome.kind !== "done";
      }),
  };
}
