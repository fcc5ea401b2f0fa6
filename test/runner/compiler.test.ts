import { expect, test } from '@jest/globals';

test('a block that fails, and whose disposal fails too, reports both errors', async () => {
  const [inBlock, inDisposal] = [new Error('block'), new Error('disposal')];
  const failTwice = async () => {
    await using _resource = { [Symbol.asyncDispose]: () => Promise.reject(inDisposal) };
    throw inBlock;
  };
  await expect(failTwice()).rejects.toMatchObject({ error: inDisposal, suppressed: inBlock });
});
