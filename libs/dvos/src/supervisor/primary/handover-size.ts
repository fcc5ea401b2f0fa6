import { DrvsError, MAX_FRAME_BYTES, MAX_HEADER_BYTES, msg } from '@drvs/contracts';

/** A larger message would close the link to the next primary, and cut off its tasks. @throws DrvsError */
export function requireSendable(handover: Uint8Array): void {
  if (handover.length <= MAX_FRAME_BYTES - MAX_HEADER_BYTES) return;
  throw new DrvsError(
    'OperationUnderWay',
    msg`the primary cannot move while it holds ${Math.ceil(handover.length / 1_048_576)} MiB of data in transit`,
    { hint: 'Try again when fewer transfers are running.' },
  );
}
