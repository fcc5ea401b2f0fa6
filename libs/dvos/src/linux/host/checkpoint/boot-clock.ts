/** When CRIU has read the task's clocks, by the wall clock. native/host/criu-boot-clock.c adds the time since to the boot clock. */
import { z } from 'zod';
import type { CheckpointImages } from './checkpoint-images.js';
import { bigIntegerIn, firstEntryOf, messagesIn } from './criu-tables.js';

const RECORD = 'clocks.json';
/** From CRIU's timens.proto. */
const FIELD = { bootClock: 2, seconds: 1, nanoseconds: 2 };
const Clocks = z.object({ savedNs: z.string() });

/** @param facts of the dump */
export function saveClocks(images: CheckpointImages, facts: Record<string, string>): void {
  const [bootedNs, table] = [facts['#booted'], images.readOfNamespace('timens')];
  if (bootedNs === undefined || table.length === 0) return;
  const [clock = []] = messagesIn(firstEntryOf(table), FIELD.bootClock);
  const uptimeNs =
    bigIntegerIn(clock, FIELD.seconds) * 1_000_000_000n + bigIntegerIn(clock, FIELD.nanoseconds);
  images.write(RECORD, JSON.stringify({ savedNs: String(BigInt(bootedNs) + uptimeNs) }));
}

/** For CRIU's preloaded library. */
export function clockVariables(images: CheckpointImages): Record<string, string> {
  const clocks = Clocks.optional().parse(images.readJson(RECORD));
  return clocks ? { DRVS_CLOCKS_SAVED_NS: clocks.savedNs } : {};
}
