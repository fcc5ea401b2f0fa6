// One container of a DRVM in an OS process of its own, told by its parent what to be (libs/webassembly/bench/support/drvm.mjs).
// Messages: {id, method, params, body} → {id, result, error}; the spec comes first.
import { createTransport, MolContainer } from '../dist/main.js';
import { instrumentOnce } from './instrument-cache.mjs';

let diesAt = null;
process.once(
  'message',
  async ({
    spec,
    incarnation,
    dataFolder,
    identity,
    authority,
    lostAfterMs,
    slowLostAfterMs,
    scrubRestMs,
    diskUnitBytes,
  }) => {
    const { host, port } = spec.peers.find(({ index }) => index === spec.index);
    const container = new MolContainer({
      spec,
      incarnation,
      dataFolder,
      scrubRestMs,
      diskUnitBytes,
      transport: createTransport({
        drvmId: spec.drvmId,
        index: spec.index,
        incarnation,
        listen: { host, port },
        key: identity.key,
        certificate: identity.certificate,
        authority,
        lostAfterMs,
        slowLostAfterMs,
      }),
      instrument: instrumentOnce,
      emit: (event) => process.send({ event }),
      onHomeStep: (step) => {
        if (step === diesAt) process.kill(process.pid, 'SIGKILL');
      },
    });
    await container.start();
    process.on('message', async ({ id, method, params, body, dieAt }) => {
      if (dieAt !== undefined) {
        diesAt = dieAt;
        return;
      }
      const context = {
        method,
        body: body === undefined ? new Uint8Array(0) : Buffer.from(body, 'base64'),
        signal: new AbortController().signal,
        chunk: async (chunk, bytes) =>
          void process.send({ id, chunk, bytes: Buffer.from(bytes).toString('base64') }),
      };
      try {
        const answer = await container.call(method, params, context);
        if (answer?.body instanceof Uint8Array) {
          const bytes = Buffer.from(answer.body).toString('base64');
          process.send({ id, result: answer.result, bytes });
        } else process.send({ id, result: answer });
      } catch (error) {
        process.send({ id, error: { code: error.code ?? 'Internal', message: error.message } });
      }
    });
    process.send({ started: true });
  },
);
// The parent puts the cause into the errors of its calls, since a CI service may keep little of the output.
process.on('uncaughtExceptionMonitor', (error) => process.send({ failure: error.stack }));
process.on('disconnect', () => process.exit(0));
