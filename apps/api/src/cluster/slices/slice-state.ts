import { NODE_DOWN_AFTER_MS } from '@drvs/contracts';

const LIVE_STATES: ReadonlySet<string> = new Set(['starting', 'running', 'degraded']);

/** The state that is shown for a slice. The last report of a silent node does not prove that its container still runs. */
export function sliceStateOf(
  { containerState }: { containerState: string },
  { lastSeenAt }: { lastSeenAt?: Date | null },
): string {
  const isSilent = lastSeenAt && Date.now() - lastSeenAt.getTime() > NODE_DOWN_AFTER_MS;
  return isSilent && LIVE_STATES.has(containerState) ? 'down' : containerState;
}
