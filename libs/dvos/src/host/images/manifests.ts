/** The JSON documents of the OCI image specification, as far as they are read. Docker's have the same fields. */
import { DrvsError, ImageDigest, msg } from '@drvs/contracts';
import { z } from 'zod';

export const MAX_DOCUMENT_BYTES = 4 * 2 ** 20;
export const MAX_LAYERS = 256;

const OCI_ARCHITECTURES: Partial<Record<string, string>> = { x64: 'amd64', ppc64: 'ppc64le' };
export const ARCHITECTURE = OCI_ARCHITECTURES[process.arch] ?? process.arch;

export const Descriptor = z.object({
  digest: ImageDigest,
  size: z.number().min(0),
  urls: z.array(z.string()).nullish(),
  platform: z.object({ os: z.string(), architecture: z.string() }).optional(),
});
export type Descriptor = z.infer<typeof Descriptor>;

const Index = z.object({ manifests: z.array(Descriptor).optional() });
export const Manifest = z.object({ config: Descriptor, layers: z.array(Descriptor).max(MAX_LAYERS) });
export type Manifest = z.infer<typeof Manifest>;

const MAX_INDEX_DEPTH = 4;

export function parseDocument<T>(schema: z.ZodType<T>, text: string, name: string): T {
  try {
    return schema.parse(JSON.parse(text));
  } catch (error) {
    const issue = error instanceof z.ZodError ? error.issues[0] : undefined;
    const reason = issue ? `${issue.path.join('.')}: ${issue.message}` : msg`it is not JSON`;
    throw new DrvsError('InvalidInput', msg`the image's ${name} is invalid (${reason})`, {
      hint: 'Save the image again, in the OCI or Docker format.',
    });
  }
}

export const otherPlatform = (found: string): DrvsError =>
  new DrvsError(
    'InvalidInput',
    msg`the image is for ${found.slice(0, 200)}, but the node is linux/${ARCHITECTURE}`,
    {
      hint: msg`Use an image for linux/${ARCHITECTURE}.`,
    },
  );

export const notOneImage = (count: number): DrvsError =>
  new DrvsError('InvalidInput', msg`the archive holds ${count} images`, {
    hint: 'Save exactly one image in it.',
  });

/** Follows indexes from the document `text` to the manifest for this node. */
export async function resolveManifest(
  text: string,
  read: (descriptor: Descriptor) => Promise<string> | string,
  depth = 0,
): Promise<Manifest> {
  const { manifests } = parseDocument(Index, text, 'index');
  if (manifests === undefined || depth === MAX_INDEX_DEPTH) return parseDocument(Manifest, text, 'manifest');
  const platformOf = ({ platform }: Descriptor) => platform && `${platform.os}/${platform.architecture}`;
  const fitting = manifests.filter((one) => [undefined, `linux/${ARCHITECTURE}`].includes(platformOf(one)));
  if (fitting.length === 0 && manifests.length > 0) throw otherPlatform(manifests.map(platformOf).join(', '));
  // One image may have several tags. Of the variants for one platform, the first is taken.
  const count = new Set(fitting.map(({ digest }) => digest)).size;
  if (count === 0 || (count > 1 && fitting.some(({ platform }) => platform === undefined)))
    throw notOneImage(count);
  return resolveManifest(await read(fitting[0]!), read, depth + 1);
}
