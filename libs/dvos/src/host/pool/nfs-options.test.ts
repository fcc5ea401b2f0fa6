import { expect, test } from '@jest/globals';
import { nfsProblem } from './nfs-options.js';

test.each([
  ['rw,vers=4.2,hard,sec=sys,local_lock=none', 'warning', 'lookupcache=all'],
  ['rw,vers=4.2,soft,sec=sys,lookupcache=pos', 'warning', 'soft'],
  ['rw,vers=3,soft,nolock,local_lock=all', 'failed', 'nolock'],
  ['rw,vers=3,hard,local_lock=flock', 'failed', 'local_lock=flock'],
  ['rw,vers=4.2,hard,nocto', 'failed', 'nocto'],
  ['rw,vers=4.2,hard,sec=sys,root_squash', 'failed', 'root_squash'],
  ['rw,vers=4.2,hard,sec=krb5p,root_squash', 'failed', 'sec=krb5p'],
])('%s is reported as %s for %s', (options, status, option) => {
  expect(nfsProblem('/pool', options.split(','))).toMatchObject({
    status,
    detail: expect.stringContaining(`option ${option}:`),
  });
});

test.each(['hard,lookupcache=pos,local_lock=none', 'hard,softreval,noac'])('%s has no problem', (options) => {
  expect(nfsProblem('/pool', options.split(','))).toBeUndefined();
});
