/** Images of the `linux` DVOS: their limits, and what the API asks of an agent. */
import { z } from 'zod';
import { DiskFacts } from './guest-hardware.js';
import { ImageDigest } from './linux.js';

/** Files, folders and links of one image, over all its layers. */
export const MAX_IMAGE_FILES = 500_000;

/** What a conversion found out about an image, and what its stored archive says of itself. */
export const ImageFacts = z.object({
  digest: ImageDigest,
  sizeBytes: z.number().min(0),
  files: z.int().min(0),
  /** As OCI names it: `amd64`, `arm64`. */
  architecture: z.string(),
  /** `NAME=value`. */
  environment: z.array(z.string()),
  /** Of a disk image, unless 0.3.0 imported it. */
  disk: DiskFacts.optional(),
});
export type ImageFacts = z.infer<typeof ImageFacts>;

export const ImageSource = z.discriminatedUnion('kind', [
  /** What `image.upload` has received under the image's id. */
  z.object({ kind: z.literal('import'), fileName: z.string().optional() }),
  z.object({
    kind: z.literal('pull'),
    /** `host[:port]/path`. */
    repository: z.string(),
    /** `:tag` or `@digest`. */
    version: z.string(),
    isPlainHttp: z.boolean(),
  }),
  z.object({
    kind: z.literal('build'),
    base: ImageDigest,
    commands: z.array(z.string()),
    environment: z.array(z.string()),
    outbound: z.array(z.string()),
    cpuMilli: z.int().min(1),
    memoryMiB: z.int().min(1),
  }),
]);
export type ImageSource = z.infer<typeof ImageSource>;

const id = z.uuid();
const Done = z.object({});

/** API to agent. An image's bytes are in the pool under its id, and are shared with other images of the same digest. */
export const ImageMethods = {
  /** Writes the body into the upload, on this node's own disk. */
  'image.upload': {
    tags: ['bulk', 'routine'],
    params: z.object({ id, offset: z.int().min(0) }),
    result: Done,
  },
  /** Stores an image in the pool. Chunks `{ line, lineText }` are its log. */
  'image.create': {
    params: z.object({
      id,
      source: ImageSource,
      maxBytes: z.number().min(0),
      timeoutMs: z.int().min(1),
    }),
    result: ImageFacts,
  },
  /** Removes the image from this node's pool, and its upload. `heirs` are the other images of its digest, which keep the bytes. */
  'image.delete': { params: z.object({ id, heirs: z.array(id).optional() }), result: Done },
  /** Which of these the pool lacks. With `verify`, each is read, and a damaged one counts as missing. */
  'image.check': {
    params: z.object({ digests: z.array(ImageDigest), verify: z.boolean().default(false) }),
    result: z.object({ missing: z.array(ImageDigest) }),
  },
  /** The bodies of its chunks are the stored archive. It fails at the end if that is damaged. */
  'image.read': {
    tags: ['bulk', 'routine'],
    params: z.object({ digest: ImageDigest }),
    result: Done,
  },
  /** Stores an upload that `image.read` gave, if it has this digest, as the image `id`. */
  'image.restore': { params: z.object({ upload: id, id, digest: ImageDigest }), result: Done },
} as const;

/** The image of a `vm` DRVM is a disk, and so has no files of its own. */
export const isDiskImage = ({ files }: Pick<ImageFacts, 'files'>): boolean => files === 0;
