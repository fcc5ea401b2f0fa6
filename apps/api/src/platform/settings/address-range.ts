import { ipv4ToNumber, isSameNetwork } from '@drvs/contracts';
import { z } from 'zod';

const MAX_ADDRESSES = 65_536;

/** The addresses of the campus network that DRVS may give to DRVMs. */
export const AddressRange = z
  .strictObject({
    first: z.ipv4(),
    last: z.ipv4(),
    /** Of the segment, which all nodes of such DRVMs are on. */
    prefixLength: z.int().min(8).max(30),
    router: z.ipv4(),
  })
  .superRefine(({ first, last, prefixLength, router }, context) => {
    const [from, to, size] = [ipv4ToNumber(first), ipv4ToNumber(last), 2 ** (32 - prefixLength)];
    if (![last, router].every((address) => isSameNetwork(address, first, prefixLength)))
      context.addIssue('first, last and router must be in one network');
    else if (to < from || to - from >= MAX_ADDRESSES)
      context.addIssue('the range must have 1 to 65536 addresses');
    else if (
      from % size === 0 ||
      to % size === size - 1 ||
      (from <= ipv4ToNumber(router) && ipv4ToNumber(router) <= to)
    )
      context.addIssue('the range must not include the router, or the first or last address of the network');
    else if (isSameNetwork(first, '198.18.0.0', Math.min(15, prefixLength)))
      context.addIssue('198.18.0.0/15 is the private network of DRVMs');
  });
export type AddressRange = z.infer<typeof AddressRange>;
