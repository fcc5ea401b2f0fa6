import { expect, test } from '@jest/globals';
import { pbsOptions } from './pbs.js';

test.each([
  ['-N fit -j oe -V', { 'job-name': 'fit' }, []],
  ['-l walltime=90,mem=4gb', { time: '0:90', mem: '4gb' }, []],
  ['-l nodes=2:ppn=8', { nodes: '2', 'ntasks-per-node': '8' }, []],
  ['-l select=2:ncpus=8:mpiprocs=4', { nodes: '2', 'ntasks-per-node': '4', 'cpus-per-task': '2' }, []],
  ['-W depend=afterok:7 -m ae', { dependency: 'afterok:7', 'mail-type': 'FAIL,END' }, []],
  ['-S /bin/sh -l place=scatter', {}, ['-S /bin/sh', '-l place=scatter']],
])('#PBS %s', (line, options, ignored) => {
  const found = [];
  expect(Object.fromEntries(pbsOptions(line.split(' '), found))).toEqual(options);
  expect(found).toEqual(ignored);
});
