// Prints a drill's progress to standard error, readable with or without a terminal.
import { printProgress } from "../../platform/runtime/print.ts";
import type { DrillProgress } from "../sites/contract.ts";
import { advanceStory, NO_STORY, type StoryLine, type StoryTopic } from "./drill-story.ts";
import { progressLine } from "./progress-line.ts";
import { verboseOutput } from "./verbose-output.ts";

export interface VerboseOption {
  /** Print every event of note and the clients' results each second, instead of the few lines that explain the outage. */
  readonly verbose?: boolean | undefined;
}

function formatStoryLine({ text, tone, sinceFaultMs, wall }: StoryLine): string {
  const timeOfDay = wall === undefined ? null : new Date(wall).toTimeString().slice(0, "00:00:00".length);
  return progressLine(sinceFaultMs ?? timeOfDay, text, tone);
}

/** Returns the printer for one drill: its stamps count from that drill's fault. */
export function liveOutput(
  { verbose = false }: VerboseOption = {},
  topics: readonly StoryTopic[] = ["routine", "outage", "notice"],
): (update: DrillProgress) => void {
  if (verbose) return verboseOutput();
  let story = NO_STORY;
  return (update) => {
    const step = advanceStory(story, update);
    story = step.story;
    for (const line of step.lines) if (topics.includes(line.topic)) printProgress(formatStoryLine(line));
  };
}
