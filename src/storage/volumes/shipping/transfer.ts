// Pipes a snapshot stream to its receiver, for as long as the transfer makes progress.
import { OutlastError } from "../../../core/outcome.ts";
import type { Clock } from "../../../platform/runtime/clock.ts";
import { copyPath } from "../../../platform/runtime/pipeline/data-paths.ts";
import { type PipelineCommand, runPipeline } from "../../../platform/runtime/pipeline/pipeline.ts";

/** A sender can be silent for minutes while it compares large snapshots, and a receiver while it deletes files. */
const IDLE_MAX_MINUTES = 30;

/** Returns the size of the stream. */
export async function transferSnapshot(
  sender: PipelineCommand,
  receiver: PipelineCommand,
  clock: Clock,
  signal: AbortSignal,
): Promise<number> {
  const [ended, stalled] = [new AbortController(), new AbortController()];
  let idleMinutes = 0;
  const progress = () => {
    idleMinutes = 0;
  };
  const watch = async () => {
    for (; idleMinutes <= IDLE_MAX_MINUTES && !ended.signal.aborted; idleMinutes += 1)
      await clock.sleep(60_000, ended.signal);
    stalled.abort();
  };
  const watching = watch();
  try {
    const options = { signal: AbortSignal.any([signal, stalled.signal]), progress };
    return (await runPipeline(sender, receiver, copyPath(), options)).bytes;
  } catch (cause) {
    if (!stalled.signal.aborted) throw cause;
    throw new OutlastError({
      code: "PROGRAM_FAILED",
      definite: false,
      what: `the transfer of the snapshot made no progress for ${IDLE_MAX_MINUTES} minutes`,
      where: receiver.argv.join(" "),
      next: "check the disks and the kernel logs at both sites",
      cause,
    });
  } finally {
    ended.abort();
    await watching;
  }
}
