import { EACCES, EAGAIN, EBUSY, EINVAL, EIO, ENODEV, ENOSPC, ENXIO, EPERM } from '@drvs/drvmm-core';

const STATUSES: Readonly<Record<string, number>> = {
  EACCES,
  EAGAIN,
  // Opened for reading alone.
  EBADF: EPERM,
  EBUSY,
  EINVAL,
  ENODEV,
  // Its file is gone, and so is the device.
  ENOENT: ENODEV,
  ENOSPC,
  ENXIO,
  EPERM,
};

/** The status that programs get for a failure of the host. */
export const statusOf = ({ code = '' }: NodeJS.ErrnoException): number => STATUSES[code] ?? EIO;
