// Files share a process, so that they share the modules that it has loaded. But each API or DRVM that a file starts
// leaves objects on the heap, and after some dozens, garbage collection takes ten times as long as a test.
const MAX_BATCH_SECONDS = 90;
const MAX_BATCH_FILES = 20;

/** @type {<T>(files: T[], secondsOf: (file: T) => number) => T[][]} in the order of `files` */
export function batchesOf(files, secondsOf) {
  const batches = [];
  let seconds = Number.POSITIVE_INFINITY;
  for (const file of files) {
    seconds += secondsOf(file);
    if (seconds <= MAX_BATCH_SECONDS && batches.at(-1).length < MAX_BATCH_FILES) batches.at(-1).push(file);
    else {
      batches.push([file]);
      seconds = secondsOf(file);
    }
  }
  return batches;
}
