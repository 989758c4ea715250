// Prints a drill's progress to standard error, readable with or without a terminal.
import { printProgress } from "../../platform/runtime/print.ts";
import type { DrillProgress } from "../sites/contract.ts";
import { advanceStory, NO_STORY, type StoryTopic } from "./drill-story.ts";
import { progressLine } from "./progress-line.ts";
import { type DetailLine, verboseDetails } from "./verbose-output.ts";

export interface VerboseOption {
  /** Print every event of note and the clients' results each second, besides the few lines that explain the outage. */
  readonly verbose?: boolean | undefined;
}

function formatLine({ text, tone, sinceFaultMs, wall }: DetailLine): string {
  const timeOfDay = wall === undefined ? null : new Date(wall).toTimeString().slice(0, "00:00:00".length);
  return progressLine(sinceFaultMs ?? timeOfDay, text, tone);
}

/** Returns the printer for one drill: its stamps count from that drill's fault. */
export function liveOutput(
  { verbose = false }: VerboseOption = {},
  topics: readonly StoryTopic[] = ["routine", "outage", "notice"],
): (update: DrillProgress) => void {
  const detailsOf = verbose ? verboseDetails() : () => [];
  let story = NO_STORY;
  let lastLine = "";
  return (update) => {
    const step = advanceStory(story, update);
    story = step.story;
    const details = detailsOf(update);
    const storyLines = step.lines.filter(
      ({ topic, text }) =>
        (verbose || topics.includes(topic)) && !details.some((detail) => detail.text === text),
    );
    for (const line of [...details, ...storyLines].map(formatLine)) {
      if (line !== lastLine) printProgress(line);
      lastLine = line;
    }
  };
}
