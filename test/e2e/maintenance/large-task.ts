import { expect, test } from '@jest/globals';
import { background, inLab, json, machines, outcomeOf, sh, until } from './site.js';

/** Every MiB differs, in two processes. */
const PROGRAM = `import hashlib, os, time
is_child = os.fork() == 0
block, size = os.urandom(1 << 20), 80 if is_child else 1000
memory = bytearray(block) * size
for at in range(size): memory[at << 20:(at << 20) + 8] = at.to_bytes(8, "big")
before = hashlib.sha1(memory).digest()
print("ready", flush=True)
while not os.path.exists("check"): time.sleep(0.1)
print(hashlib.sha1(memory).digest() == before, flush=True)
is_child or os.wait()`;

export function largeTaskTests() {
  test('stays when its target fails, and then moves whole while its source holds only a window of it', async () => {
    const { id } = await json('drvm show lab');
    const pid = Number(await sh(`drvs run --detach --node node1 lab /usr/bin/python3 -c '${PROGRAM}'`));
    await until('it has its memory', async () => (await sh(`drvs logs lab ${pid}`)) === 'ready\nready\n');
    const staged = (node) => `du -sm /dev/shm/drvs-${node}-*${id} 2>/dev/null | cut -f1`;

    await background('broken', `drvs migrate lab ${pid} --to node2`);
    await sh(
      `until grep -qs '[1-9]' /dev/shm/drvs-node1-*${id}/*/images/sent; do sleep 0.01; done; ssh node2 pkill -KILL -f '[c]ontainer.js'`,
    );
    expect(await outcomeOf('broken')).toMatchObject({
      code: 1,
      output: expect.stringContaining('keeps running on node1'),
    });
    await until('node2 is back', () => inLab('true', 'node2').then(() => true));

    await background('move', `drvs migrate lab ${pid} --to node2`);
    const { stdout: samples } = await machines.run(
      `set +e; until test -e move.code; do ${staged('node1')}; sleep 0.2; done`,
    );
    expect(await outcomeOf('move')).toMatchObject({ code: 0 });
    const peakMiB = Math.max(...samples.trim().split('\n').map(Number));
    expect(peakMiB).toBeGreaterThan(8);
    expect(peakMiB).toBeLessThan(100);
    await inLab('touch check');
    expect(await sh(`drvs logs --follow lab ${pid}`)).toBe('ready\nready\nTrue\nTrue\n');
  });
}
