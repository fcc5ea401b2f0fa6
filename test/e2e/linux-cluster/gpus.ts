import { readFileSync, writeFileSync } from 'node:fs';
import { expect } from '@jest/globals';
import { operate, succeed } from '../../support/drvm-files.js';
import { symlink, tarOf } from '../../support/image-archives.js';
import { labTestWith } from '../../support/lab.js';
import { testWith } from '../../support/requirements.js';
import { words } from '../../support/stack.js';
import { exitOf, prints, SLOW_MS, sh, stack, start, succeeded } from './lab.js';

const GPU = 'node1/cdi:nvidia.com/gpu=0';
const LOOK =
  'echo /dev/nvidia* $NVIDIA_VISIBLE_DEVICES $LD_LIBRARY_PATH; true <>/dev/nvidia0; read -r text </opt/lib/libcuda.so; echo $text';
const create = (more) =>
  succeed(stack, 'drvms', {
    name: 'lab',
    tenant: 'fisica',
    dvos: 'linux',
    accounts: 'shared',
    cpu: 0.4,
    memoryMiB: 512,
    ...more,
  });

/** They need nodes without a DRVM, and leave them so. */
export function gpuTests() {
  labTestWith('cc')(
    'an attached GPU is at its usual paths and pins new tasks, a policy keeps it for jobs, and a detach closes it',
    async () => {
      await create({ nodes: ['node1', 'node2'] });
      await stack.json('drvm', 'attach', 'lab', GPU);
      expect(await sh(LOOK)).toEqual(succeeded('/dev/nvidia0 /dev/nvidiactl void\ndriver\n'));
      const user = await start('exec 3</dev/nvidia0; echo ready; sleep 3000', { node: 'node1' });
      const idle = await start('until [ -e go ]; do sleep 0.1; done; head -c 1 /dev/nvidia0 2>&1', {
        node: 'node1',
      });
      await prints(user.pid, 'ready');
      const { error } = await operate(stack, 'POST', `drvms/lab/processes/${user.pid}/migrate`, {
        to: 'node2',
      });
      expect(error.message).toContain('has the device /dev/nvidia');
      await stack.json(...words('job policy lab --gpus-only-in-jobs yes'));
      const ask = "srun --gpus=1 --mem=50 sh -c 'echo /dev/nvidia*'";
      const outside = await start(`echo /dev/nvidia*; ${ask}`, { node: 'node1' });
      await exitOf(outside.pid);
      expect(await stack.printed('lab', outside.pid)).toMatch(
        /^\/dev\/nvidia\*\n(.*\n)*\/dev\/nvidia0 \/dev\/nvidiactl\n$/,
      );
      await stack.json(...words('job policy lab --gpus-only-in-jobs no'));
      await stack.json('drvm', 'detach', 'lab', GPU);
      expect(await exitOf(user.pid)).toMatchObject({ exitCode: 137 });
      expect(await sh('touch go; echo /dev/nvidia* /opt/*')).toEqual(succeeded('/dev/nvidia* /opt/*\n'));
      await exitOf(idle.pid);
      expect(await stack.printed('lab', idle.pid)).toContain('Permission denied');
      await operate(stack, 'DELETE', 'drvms/lab');
    },
    SLOW_MS,
  );

  testWith('cc')(
    'with personal accounts, only a job that asks for a GPU sees one, and others are told how to ask',
    async () => {
      await create({
        nodes: ['node1'],
        accounts: 'personal',
        devices: [{ type: 'gpu', count: 2, traits: ['cdi'] }],
      });
      const look = "sh -c 'echo /dev/nvidia*'";
      const { stdout } = await sh(
        `${look}; srun -Q --mem=50 ${look}; srun -Q --gpus=1 --mem=50 ${look}; nvidia-smi 2>&1 || true`,
      );
      expect(stdout).toMatch(
        /^\/dev\/nvidia\*\n\/dev\/nvidia\*\n\/dev\/nvidia\d \/dev\/nvidiactl\n.*has no GPU.*srun --gpus/,
      );
      await operate(stack, 'DELETE', 'drvms/lab');
    },
    SLOW_MS,
  );

  labTestWith('busybox')(
    'an image gets the driver’s files, also below one of its links',
    async () => {
      const archive = `${stack.data}/cuda.tar`;
      const shell = { content: readFileSync('/bin/busybox'), mode: 0o755 };
      writeFileSync(
        archive,
        await tarOf([
          ['bin/sh', shell],
          ['srv/own', { content: '' }],
          ['usr/local/cuda/compat/libcuda.so.570.2', { content: '' }],
          ['opt', symlink('/srv')],
        ]),
      );
      await stack.json(...words(`image import cuda ${archive} --tenant fisica`));
      await create({
        nodes: ['node1'],
        image: 'cuda',
        devices: [{ type: 'gpu', count: 2, traits: ['cdi'] }],
      });
      const libraries = 'cd /.drvs/gpu; echo *; test -s libcuda.so.1';
      expect(await sh(`${LOOK}; test -e /opt/own -a -s /usr/bin/true; ${libraries}`)).toEqual(
        succeeded(
          '/dev/nvidia0 /dev/nvidia1 /dev/nvidiactl void /usr/local/cuda/compat:/.drvs/gpu\ndriver\nlibcuda.so libcuda.so.1 libcuda.so.550.1\n',
        ),
      );
      expect(
        await sh("apptainer exec --env LD_LIBRARY_PATH=/own drvs://cuda sh -c 'echo $LD_LIBRARY_PATH'"),
      ).toEqual(succeeded('/own:/usr/local/cuda/compat:/.drvs/gpu\n'));
      await operate(stack, 'DELETE', 'drvms/lab');
    },
    SLOW_MS,
  );
}
