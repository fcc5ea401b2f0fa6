/** The types of a DRVM's GPUs. That of a GPU whose model is unknown, and which the policy does not name, is empty. */
import type { LinuxSpec } from '@drvs/contracts';

type Linux = Pick<LinuxSpec, 'nodes' | 'queue'> | undefined;

/** By the key of the device, as the API has detected them. */
export const detectedGpusOf = (linux: Linux, node: string): Record<string, string> =>
  linux?.nodes?.find(({ name }) => name === node)?.gpuTypes ?? {};

/** The policy's entry for one GPU comes before that for its node. */
export function gpuTypeOf(linux: Linux, node: string, key: string): string {
  const named = (word: string): string | undefined =>
    linux?.queue?.gpuTypes?.find(({ gpus }) => gpus.includes(word))?.name;
  return named(`${node}/${key.split('=').at(-1)}`) ?? named(node) ?? detectedGpusOf(linux, node)[key] ?? '';
}

/** Undefined without GPUs. */
export function countGpuTypes(
  linux: Linux,
  node: string,
  keys: readonly string[],
): Record<string, number> | undefined {
  if (keys.length === 0) return undefined;
  const byType = Map.groupBy(keys, (key) => gpuTypeOf(linux, node, key));
  return Object.fromEntries(byType.entries().map(([type, same]) => [type, same.length]));
}

/** `gpu:a100:2,gpu:1` */
export const formatGpus = (counts: Readonly<Record<string, number>> = {}): string =>
  Object.entries(counts)
    .map(([type, count]) => `gpu:${type && `${type}:`}${count}`)
    .join(',');
