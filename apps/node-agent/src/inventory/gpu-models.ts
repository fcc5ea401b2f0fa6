import { basename, join } from 'node:path';
import { type Gpu, listNames, readText } from '@drvs/dvos/host';

const NVIDIA_CARDS = '/proc/driver/nvidia/gpus';

/** The model of an NVIDIA card, which a CDI file does not give. It is undefined for other vendors, and for a MIG instance. */
export function modelOf({ nodes }: Pick<Gpu, 'nodes'>, folder = NVIDIA_CARDS): string | undefined {
  const own = nodes.flatMap(({ hostPath, isShared }) => (isShared ? [] : basename(hostPath)));
  if (own.some((name) => name.startsWith('nvidia-cap'))) return undefined;
  const card = listNames(folder)
    .map((address) => readText(join(folder, address, 'information')) ?? '')
    .find((text) => own.includes(`nvidia${/^Device Minor:\s*(\d+)/m.exec(text)?.[1]}`));
  const model = /^Model:[ \t]*(.+)/m.exec(card ?? '')?.[1]?.trim();
  return model === 'Unknown' ? undefined : model;
}
