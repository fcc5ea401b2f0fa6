import { HOST_IMAGE } from '@drvs/contracts';
import { z } from 'zod';
import { Name } from '../identity/tenants/tenants.service.js';
import { PageQuery } from '../platform/http/paging.js';
import { isId } from '../platform/http/reference.js';

const tenant = z.string().max(100).optional().describe("By name or id; without it the actor's own");
const Text = z.string().regex(/^[^\0]*$/, 'text may not contain a null character');

export const ImageQuery = PageQuery.extend({ tenant });
export type ImageQuery = z.infer<typeof ImageQuery>;

export const NewImage = z.strictObject({
  name: Name.refine((name) => name !== HOST_IMAGE, `${HOST_IMAGE} is the name of the built-in image`).refine(
    (name) => !isId(name),
    'a name may not have the form of an id',
  ),
  tenant,
});
export type NewImage = z.infer<typeof NewImage>;

export const ImportImage = NewImage.extend({
  fileName: z
    .string()
    .max(1_000)
    .optional()
    .describe('Only its name tells a -flat.vmdk of ESXi from a raw disk'),
});
export type ImportImage = z.infer<typeof ImportImage>;

export const PullImage = NewImage.extend({
  reference: z.string().max(500).describe('HOST[:PORT]/PATH, and :TAG or @DIGEST'),
}).meta({ example: { name: 'base', reference: 'registry.example.org/library/debian:12' } });
export type PullImage = z.infer<typeof PullImage>;

export const BuildImage = NewImage.extend({
  from: z.string().max(100).describe('An image of the same tenant'),
  commands: z.array(Text.min(1).max(16_384)).max(100).describe('Each is run by /bin/sh -c, as root'),
  environment: z
    .array(Text.max(4_096).regex(/^[A-Za-z_]\w*=/, 'expected NAME=value'))
    .max(100)
    .optional()
    .describe("NAME=value, added to the base's"),
  networkOf: z
    .string()
    .max(200)
    .optional()
    .describe('A DRVM of the same tenant, whose outbound grant applies'),
}).meta({ example: { name: 'science', from: 'base', commands: ['pip install numpy'], networkOf: 'lab' } });
export type BuildImage = z.infer<typeof BuildImage>;

export const CaptureImage = NewImage.omit({ tenant: true })
  .extend({
    from: z.string().max(200).describe("A vm DRVM; the image belongs to the DRVM's tenant"),
    guest: z
      .string()
      .regex(/^guest\d{1,2}$/)
      .optional()
      .describe('By default guest1'),
    asIs: z
      .boolean()
      .optional()
      .describe('Accept a guest without an agent, whose copies keep its host keys and machine id'),
    withHomes: z
      .boolean()
      .optional()
      .describe('Keep the files of /home, /root and /tmp, which everybody who uses the image can then read'),
  })
  .meta({ example: { name: 'course', from: 'lab' } });
export type CaptureImage = z.infer<typeof CaptureImage>;
