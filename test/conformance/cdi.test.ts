import { mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, expect, test } from '@jest/globals';
import { findGpus, withGpus } from '../../apps/node-agent/src/inventory/cdi.js';
import { NvidiaNodes } from '../../apps/node-agent/src/inventory/nvidia-nodes.js';
import { gpuFiles, gpuNodes, revokeGpus } from '../../libs/dvos/src/linux/host/slice-gpus.js';
import { writeMockGpus } from '../support/mock-gpu.js';
import { describeAsRoot } from '../support/requirements.js';

const folder = mkdtempSync(`${tmpdir()}/drvs-cdi-`);
const text = writeMockGpus(folder);
afterAll(() => rmSync(folder, { recursive: true }));

function read(contents) {
  writeFileSync(`${folder}/nvidia.yaml`, contents);
  const found = findGpus([folder]);
  return { ...found, notes: found.notes.map(String) };
}

test('each card is a GPU under one name', () => {
  const cards = ['10de', '1002'].map((vendor) => ({
    id: vendor,
    kind: 'gpu',
    traits: [`pci-id:${vendor}:1`],
  }));
  const gpus = withGpus(cards, read(text).gpus).filter(({ kind }) => kind === 'gpu');
  expect(gpus.map(({ id }) => id)).toEqual(['1002', 'cdi:nvidia.com/gpu=0', 'cdi:nvidia.com/gpu=1']);
});

test.each([
  ['/usr/bin/nvidia-ctk', '/opt/setup', 'needs the hook `/opt/setup'],
  ['update-ldcache', 'flash', 'needs the hook'],
  ['lib/libcuda.so.550.1,', 'lib/absent,', 'lib/absent does not exist'],
  ['/dev/full', '/usr/bin/true', 'not a character device'],
  ['containerPath: /opt', 'containerPath: /home', 'tasks have that path'],
  ['::/opt', '::/opt/../..', 'without . or ..'],
  ['/dev/nvidiactl', '/etc/passwd', 'below /dev'],
  ['devices:', 'devices: [', 'line'],
  ['kind:', `#${'x'.repeat(2 ** 20)}\nkind:`, '1 MiB'],
])('a file with a wrong %s is named, and gives no GPU', (right, wrong, cause) => {
  expect(read(text.replace(right, wrong))).toEqual({ gpus: [], notes: [expect.stringContaining(cause)] });
});

const newFolder = () => mkdtempSync(`${folder}/case-`);
const withCommonNodes = (nodes: string) =>
  text.replace('{ path: /dev/nvidiactl, hostPath: /dev/null }', nodes);
const pathsOf = ({ nodes }) => nodes.map(({ path }) => path);

test('a card whose device node is missing is named, and the other stays', () => {
  const { gpus, notes } = read(text.replaceAll('/dev/full', '/dev/absent'));
  expect(gpus.map(({ key }) => key)).toEqual(['cdi:nvidia.com/gpu=0']);
  expect(notes).toEqual([expect.stringContaining('/dev/absent does not exist')]);
});

test('the socket of a daemon that does not run is left out', () => {
  const socket = `{ hostPath: ${folder}/nvidia-persistenced/socket, containerPath: /run/nvidia-persistenced/socket }`;
  expect(read(text.replace('mounts:', `mounts:\n    - ${socket}`))).toEqual(read(text));
});

test('the nodes that CUDA needs are created once, and given even if the file omits them', async () => {
  const [dev, tools, path] = [newFolder(), newFolder(), process.env.PATH];
  const file = withCommonNodes(
    `{ path: /dev/nvidiactl, hostPath: ${dev}/nvidiactl }, { path: /dev/nvidia-modeset, hostPath: ${dev}/nvidia-modeset }`,
  );
  const scripts = {
    'nvidia-smi': `ln -s /dev/null ${dev}/nvidiactl`,
    'nvidia-ctk': `[ "$*" = 'system create-device-nodes --control-devices' ] && ln -s /dev/null ${dev}/nvidia-uvm`,
  };
  for (const [name, script] of Object.entries(scripts))
    writeFileSync(`${tools}/${name}`, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const failures = [];
  const nodes = new NvidiaNodes([folder], (error) => failures.push(error));
  expect(read(file).gpus).toEqual([]);
  process.env.PATH = `${tools}:${path}`;
  try {
    await nodes.createMissing();
    expect(pathsOf(read(file).gpus[0])).toEqual(['/dev/nvidiactl', '/dev/nvidia0', '/dev/nvidia-uvm']);
    rmSync(`${dev}/nvidia-uvm`);
    await nodes.createMissing();
  } finally {
    process.env.PATH = path;
  }
  expect(failures).toEqual([]);
  expect(read(file)).toMatchObject({
    gpus: [],
    notes: [expect.stringMatching(/nvidia-uvm does not exist.*create-device-nodes/)],
  });
});

test('a card keeps its own node in /dev/dri when a boot renumbers them', () => {
  const dri = newFolder();
  mkdirSync(`${dri}/by-path`);
  symlinkSync('/dev/urandom', `${dri}/card1`);
  symlinkSync('/dev/random', `${dri}/card2`);
  symlinkSync('../card2', `${dri}/by-path/pci-0000:3b:00.0-card`);
  const file = withCommonNodes(`{ path: /dev/dri/card1, hostPath: ${dri}/card1 }`).replace(
    '--link,',
    '--link, "../card1::/dev/dri/by-path/pci-0000:3b:00.0-card", --link,',
  );
  expect(statSync(read(file).gpus[0].nodes[0].hostPath).rdev).toBe(statSync('/dev/random').rdev);
});

test('the host image gets a setting where the host has it, but refuses to lack a library', () => {
  const filesWith = (containerPath: string) => {
    const mount = `mounts:\n    - { hostPath: /etc/passwd, containerPath: ${containerPath} }`;
    const { gpus } = read(text.replace('mounts:', mount));
    return gpuFiles(newFolder(), gpus, { root: newFolder(), image: null });
  };
  expect(
    filesWith('/usr/share/X11/xorg.conf.d/absent.conf').binds.map(({ destination }) => destination),
  ).toEqual(['/etc/passwd', '/opt/lib/libcuda.so.550.1']);
  expect(() => filesWith('/usr/lib/libabsent.so')).toThrow('the host image has no /usr/lib/libabsent.so');
});

test.each([
  ['570.2', [535, 550, 570], true],
  ['570.2', [535, 570], false],
  ['550.10', [550], true],
  ['550.1', [550], false],
  ['570.2', undefined, true],
  ['550.10', undefined, false],
])(
  'on driver 550.1, compatibility libraries %s for the branches %j are used: %s',
  (version, driver, isUsed) => {
    const image = newFolder();
    const note = driver
      ? `NVIDIA Corporation\0\0${JSON.stringify({ format: 1, driver, device: [550] })}\0`
      : '';
    mkdirSync(`${image}/usr/local/cuda/compat`, { recursive: true });
    writeFileSync(`${image}/usr/local/cuda/compat/libcuda.so.${version}`, `\x7fELF${note}`);
    const { environment } = gpuFiles(newFolder(), read(text).gpus, { root: newFolder(), image });
    expect(environment).toContain(`LD_LIBRARY_PATH=${isUsed ? '/usr/local/cuda/compat:' : ''}/.drvs/gpu`);
  },
);

describeAsRoot('MIG instances', () => {
  test('keep their card’s node until the last of them is detached', async () => {
    const instances = ['full', 'random'].map(
      (name, nth) => `  - { name: "0:${nth}", containerEdits: { deviceNodes: [
      { path: /dev/nvidia0, hostPath: /dev/zero }, { path: /dev/nvidia-caps/nvidia-cap${nth}, hostPath: /dev/${name} }] } }`,
    );
    const { gpus } = read(text.replace(/(?<=devices:\n)( {2}- .*\n)+/, `${instances.join('\n')}\n`));
    const nodes = newFolder();
    const [, card] = await gpuNodes(nodes, [gpus[0]], 1234);
    await gpuNodes(nodes, gpus, 1234);
    function closedWhenKeeping(kept) {
      const closed = [];
      revokeGpus(nodes, { definition: { deviceKeys: kept.map(({ key }) => key) } }, (paths) =>
        closed.push(...paths),
      );
      return closed.sort();
    }
    expect(closedWhenKeeping([gpus[0]])).toEqual(['/dev/nvidia-caps/nvidia-cap1']);
    expect(statSync(card.source).uid).toBe(1234);
    expect(closedWhenKeeping([])).toEqual(['/dev/nvidia-caps/nvidia-cap0', '/dev/nvidia0', '/dev/nvidiactl']);
  });
});
