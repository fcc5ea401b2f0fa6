/** Reads the files of the Container Device Interface that GPU vendors' tools write. Their hooks are never run. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { type Device, GPU_MODEL_TRAIT, type Localizable, msg } from '@drvs/contracts';
import { CDI_PREFIX, type Gpu, type GpuFindings, listNames } from '@drvs/dvos/host';
import { parse } from 'yaml';
import { z } from 'zod';
import { modelOf } from './gpu-models.js';

/** A later folder overrides the devices of an earlier one. */
const DEFAULT_FOLDERS = ['/etc/cdi', '/var/run/cdi'];
const MAX_FILE_BYTES = 1_048_576;
const MAX_GPUS = 256;
const MAX_NOTES = 5;
const MAX_CAUSE_CHARACTERS = 300;
const NVIDIA_REMEDY =
  'Run `nvidia-smi -L` and `nvidia-ctk system create-device-nodes --control-devices --load-kernel-modules` as root';
const NVIDIA_HOOK = /^nvidia-(ctk|cdi-hook)$/;
/** The first three are carried out from their arguments. Programs work without the others. */
const KNOWN_HOOKS = [
  'create-symlinks',
  'update-ldcache',
  'enable-cuda-compat',
  'chmod',
  'update-application-profile',
  'disable-device-node-modification',
];
/** The pipes of NVIDIA's MPS daemon are left out. CUDA works without them. */
const MPS_FOLDER = /^\/tmp\/nvidia-mps(\/|$)/;
/** NVIDIA's nodes for displays and profilers. CUDA works without them. */
const OPTIONAL_NVIDIA_NODE = /^\/dev\/(nvidia-modeset$|nvidia-uvm-tools$|dri\/)/;
/** These exist only while their daemon runs. */
const DAEMON_SOCKET = /\/nvidia-(persistenced|fabricmanager)\/socket$/;
/** Those of a Tegra board, whose driver has no nvidia-uvm. */
const TEGRA_NODE = /^\/dev\/(nvgpu|nvhost|nvmap)/;
const PCI_VENDORS = { 'nvidia.com': '10de', 'amd.com': '1002', 'intel.com': '8086' };

const Text = z.string().regex(/^\P{Cc}+$/u, 'must be one line of text');
const Path = Text.refine((path) => resolve('/', path) === path, 'must be an absolute path without . or ..');
const InTask = Path.regex(
  /^\/(?!(home|proc|sys|tmp|dev|\.drvs|etc\/drvs)\/)[^/]+\/./,
  'tasks have that path for themselves',
);
const listOf = <T extends z.ZodType>(item: T) =>
  z
    .array(item)
    .nullish()
    .transform((items) => items ?? []);

const Edits = z.object({
  env: listOf(Text.regex(/^[^=]+=/, 'must be NAME=value')),
  deviceNodes: listOf(
    z.object({
      path: Path.regex(/^\/dev\/(?!(host|shm|pts)(\/|$))/, 'must be a device below /dev'),
      hostPath: Path.optional(),
    }),
  ),
  mounts: z.preprocess(
    (mounts) =>
      Array.isArray(mounts) ? mounts.filter((mount) => !MPS_FOLDER.test(mount?.containerPath)) : mounts,
    listOf(z.object({ hostPath: Path, containerPath: InTask })),
  ),
  hooks: listOf(z.object({ path: Text, args: listOf(Text) })),
});
type Edits = z.infer<typeof Edits>;

const Spec = z.object({
  kind: z.string().regex(/^[\w.-]{1,100}\/[\w.-]{1,63}$/, 'must be VENDOR/CLASS'),
  containerEdits: z.unknown().optional(),
  devices: z.array(z.object({ name: z.string().regex(/^[\w.:-]{1,100}$/), containerEdits: z.unknown() })),
});

class MissingNode extends Error {
  readonly isNvidias: boolean;

  constructor(hostPath: string) {
    super(`${hostPath} does not exist`);
    this.isNvidias = basename(hostPath).startsWith('nvidia');
  }
}

/** By path. The inventory is taken often, and YAML is slow to parse. */
const parsed = new Map<string, { text: string; value: unknown }>();

export function findGpus(folders: readonly string[] = DEFAULT_FOLDERS): GpuFindings {
  const byKey = new Map<string, Gpu>();
  const notes = new Map<string, Localizable>();
  const note = (text: Localizable): void => void notes.set(String(text), text);
  let lacksNvidiaNodes: true | undefined;
  const paths = folders.flatMap((folder) =>
    listNames(folder)
      .filter((name) => /\.(json|yaml)$/.test(name))
      .map((name) => join(folder, name)),
  );
  for (const path of paths) {
    try {
      for (const gpu of gpusIn(path)) {
        if (!(gpu instanceof MissingNode)) {
          byKey.set(gpu.key, gpu);
          continue;
        }
        if (gpu.isNvidias) lacksNvidiaNodes = true;
        const remedy = gpu.isNvidias ? NVIDIA_REMEDY : 'Load its driver';
        note(
          msg`A GPU of the CDI file ${path} is not used: ${causeOf(gpu)}. ${remedy}. If the card is gone, generate the file again.`,
        );
      }
    } catch (error) {
      note(msg`The CDI file ${path} is not used: ${causeOf(error)}. Generate it again, or edit it.`);
    }
  }
  return {
    gpus: distinct([...byKey.values()]),
    notes: [...notes.values()].slice(0, MAX_NOTES),
    lacksNvidiaNodes,
  };
}

/** A vendor's cards are then listed as plain PCI devices, so that none is allocated under two names. */
export function withGpus(devices: readonly Device[], gpus: readonly Gpu[]): Device[] {
  const described = Object.entries(PCI_VENDORS).flatMap(([vendor, id]) =>
    gpus.some(({ key }) => key.startsWith(`${CDI_PREFIX}${vendor}/`)) ? `pci-id:${id}:` : [],
  );
  const isDescribed = ({ traits }: Device): boolean =>
    traits.some((trait) => described.some((prefix) => trait.startsWith(prefix)));
  return [
    ...devices.map((device): Device => (isDescribed(device) ? { ...device, kind: 'pci' } : device)),
    ...gpus.map(
      ({ key, nodes }): Device => ({
        id: key,
        kind: 'gpu',
        name: key.slice(CDI_PREFIX.length),
        path: null,
        sizeBytes: null,
        traits: ['cdi', ...[modelOf({ nodes }) ?? []].flat().map((model) => GPU_MODEL_TRAIT + model)],
      }),
    ),
  ];
}

function read(path: string): unknown {
  const status = statSync(path);
  if (!status.isFile() || status.size > MAX_FILE_BYTES) throw new Error('it is not a file of at most 1 MiB');
  const text = readFileSync(path, 'utf8');
  // Without numbers, as a device may be named 0.
  if (parsed.get(path)?.text !== text)
    parsed.set(path, {
      text,
      value: parse(text, { schema: 'failsafe', customTags: ['null'], logLevel: 'error' }),
    });
  return parsed.get(path)!.value;
}

function gpusIn(path: string): (Gpu | MissingNode)[] {
  const { kind, containerEdits, devices } = Spec.parse(read(path));
  if (!kind.endsWith('/gpu')) return [];
  const common = Edits.parse(containerEdits ?? {});
  return devices.map(({ name, containerEdits: own }) =>
    gpuOf(`${CDI_PREFIX}${kind}=${name}`, common, Edits.parse(own)),
  );
}

function gpuOf(key: string, common: Edits, own: Edits): Gpu | MissingNode {
  const mounts = [...common.mounts, ...own.mounts].filter(
    ({ hostPath }) => !DAEMON_SOCKET.test(hostPath) || existsSync(hostPath),
  );
  for (const { hostPath } of mounts) if (!existsSync(hostPath)) throw new Error(`${hostPath} does not exist`);
  if (own.deviceNodes.length === 0) throw new Error(`${key} has no device node`);
  const words = [...common.hooks, ...own.hooks]
    .flatMap(argumentsOf)
    .flatMap((word) => (word.startsWith('--') ? word.split(/=(.*)/s, 2) : word));
  const valuesOf = (option: string): string[] => words.filter((_, at) => words[at - 1] === option);
  const allLinks = valuesOf('--link').map((pair) => pair.split('::'));
  const listed = [common, own].flatMap((edits) =>
    edits.deviceNodes.map(({ path, hostPath = path }) => ({ path, hostPath, isShared: edits === common })),
  );
  const nodes = key.startsWith(`${CDI_PREFIX}nvidia.com/`) ? presentNvidiaNodes(listed, allLinks) : listed;
  for (const { hostPath } of nodes) {
    if (!existsSync(hostPath)) return new MissingNode(hostPath);
    if (!statSync(hostPath).isCharacterDevice()) throw new Error(`${hostPath} is not a character device`);
  }
  const links = allLinks
    .filter(([, path]) => !path?.startsWith('/dev/'))
    .map(([target, path]) => ({ target: Text.parse(target), path: InTask.parse(path) }));
  const libraryFolders = valuesOf('--folder').map((folder) => Path.parse(folder));
  const [driverVersion] = valuesOf('--host-driver-version');
  return {
    key,
    nodes,
    mounts,
    links,
    libraryFolders,
    ...(driverVersion && { driverVersion }),
    environment: [...common.env, ...own.env],
  };
}

/**
 * NVIDIA's tool lists the nodes that exist when it runs, so a file may lack one that CUDA needs, or be older than the last boot.
 * @param links of the file's hooks, as target and path. Those in /dev/dri/by-path name the card by its PCI address.
 */
function presentNvidiaNodes(listed: Gpu['nodes'], links: readonly string[][]): Gpu['nodes'] {
  const nodes = listed.map((node) => {
    const [, link] =
      links.find(
        ([target, path]) => path?.startsWith('/dev/dri/by-path/') && target === `../${basename(node.path)}`,
      ) ?? [];
    const byAddress = join(dirname(node.hostPath), 'by-path');
    return link && existsSync(byAddress) ? { ...node, hostPath: join(byAddress, basename(link)) } : node;
  });
  const control = nodes.find(({ hostPath }) => basename(hostPath) === 'nvidiactl');
  if (control && !nodes.some(({ path }) => path === '/dev/nvidia-uvm' || TEGRA_NODE.test(path))) {
    for (const name of ['nvidia-uvm', 'nvidia-uvm-tools'])
      nodes.push({ path: `/dev/${name}`, hostPath: join(dirname(control.hostPath), name), isShared: true });
  }
  return nodes.filter(({ path, hostPath }) => !OPTIONAL_NVIDIA_NODE.test(path) || existsSync(hostPath));
}

function argumentsOf({ path, args }: Edits['hooks'][number]): string[] {
  const [action = '', ...rest] = args.slice(args[1] === 'hook' ? 2 : 1);
  if (NVIDIA_HOOK.test(basename(path)) && KNOWN_HOOKS.includes(action)) return rest;
  throw new Error(`it needs the hook \`${`${path} ${action}`.trim()}\`, and DRVS runs no hooks`);
}

/** Vendors list a card by its number, by its UUID and in `all`. The shortest name is kept. */
function distinct(gpus: readonly Gpu[]): Gpu[] {
  const kept: Gpu[] = [];
  const includes = (a: Gpu, b: Gpu): boolean =>
    b.nodes.every(({ hostPath }) => a.nodes.some((node) => node.hostPath === hostPath));
  for (const gpu of gpus.toSorted((a, b) => a.nodes.length - b.nodes.length || a.key.length - b.key.length))
    if (kept.length < MAX_GPUS && !kept.some((other) => includes(gpu, other))) kept.push(gpu);
  return kept;
}

function causeOf(error: unknown): string {
  const issue = error instanceof z.ZodError ? error.issues[0] : undefined;
  const text = issue ? `${issue.path.join('.') || 'a value'}: ${issue.message}` : (error as Error).message;
  return text
    .split('\n')[0]!
    .replace(/\p{Cc}/gu, '?')
    .slice(0, MAX_CAUSE_CHARACTERS)
    .toWellFormed();
}
