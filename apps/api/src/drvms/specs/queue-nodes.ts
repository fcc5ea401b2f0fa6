/** Describes nodes to a job queue: their features, their CPU group and the types of their GPUs. */
import { CDI_PREFIX, GPU_MODEL_TRAIT, type QueueNode } from '@drvs/contracts';
import { featuresOf } from '@drvs/policy';
import { CPU_GROUP_TRAIT, cordonOf, traitsOf } from '../../cluster/nodes/node-rules.js';
import type { Node, ProvidedDevice } from '../../gen/client.js';

export const WITH_FEATURES = { name: true, traits: true, foundTraits: true } as const;

/** The word of a model's name that has a digit: `a100` for "NVIDIA A100-SXM4-40GB". It is empty if the model is unknown. */
function gpuTypeOf({ traits }: Pick<ProvidedDevice, 'traits'>): string {
  const model =
    traits.find((trait) => trait.startsWith(GPU_MODEL_TRAIT))?.slice(GPU_MODEL_TRAIT.length) ?? '';
  const words: string[] = model.toLowerCase().match(/[a-z0-9]+/g) ?? [];
  const at = words.findIndex((word) => /\d/.test(word));
  if (at < 0) return words.join('_');
  // A bare number would be read as a count, so "RTX 3090" is `rtx3090`.
  return /[a-z]/.test(words[at]!) ? words[at]! : `${words[at - 1] ?? 'gpu'}${words[at]}`;
}

/** @param devices those of the node that the DRVM has, or will get back */
export function queueNodeOf(
  node: Pick<Node, keyof typeof WITH_FEATURES> & Partial<Pick<Node, 'wantedState' | 'cordon'>>,
  devices: readonly Pick<ProvidedDevice, 'key' | 'traits'>[] = [],
): QueueNode {
  const gpus = devices.filter(({ key }) => key.startsWith(CDI_PREFIX));
  const cpuGroup = node.foundTraits.find((trait) => trait.startsWith(CPU_GROUP_TRAIT));
  const cordon = cordonOf({ wantedState: 'active', cordon: null, ...node });
  return {
    name: node.name,
    features: featuresOf(traitsOf(node)),
    ...(cpuGroup && { cpuGroup }),
    ...(cordon && {
      cordon: { reason: cordon.reason, by: cordon.by.replace(/^\w+\//, ''), at: Date.parse(cordon.at) },
    }),
    ...(gpus.length > 0 && { gpuTypes: Object.fromEntries(gpus.map((gpu) => [gpu.key, gpuTypeOf(gpu)])) }),
  };
}
