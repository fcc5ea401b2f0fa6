// An owner's wait for 1 GiB that it has lent, from its submission to its job's start, against saving that job alone.
// The peer is the saving step of the borrower's suspension, while it has only that job. Needs root and Debian's python3.
import { Report } from './support/report.mjs';
import { startStack, timeUntil } from './support/stack.mjs';

const ROUNDS = 3;
const WAIT_MS = 600_000;
const HOLDER = `python3 -c 'import os, time
memory = os.urandom(1 << 20) * 1024
print("filled", flush=True)
time.sleep(9000)'`;

const report = new Report();
const stack = await startStack(1);
const drvs = (line) => stack.json(...line.split(' '));
const show = (drvm, id) => stack.rest('GET', `/drvms/${drvm}/jobs/${id}`);
const submit = async (drvm, options, commands) =>
  (
    await stack.rest('POST', `/drvms/${drvm}/jobs`, {
      script: `#!/bin/sh\n#SBATCH ${options}\n${commands}\n`,
    })
  ).number;
const untilRunning = (id) =>
  timeUntil('the job runs', WAIT_MS, async () => {
    const tasks = (await stack.rest('GET', '/drvms/busy/processes')).items;
    return tasks.some(
      ({ job, state, memoryBytes }) => job === id && state === 'running' && memoryBytes > 2 ** 30,
    );
  });

async function timeOfSuspension() {
  await drvs('drvm suspend busy');
  const [{ id }] = (await stack.rest('GET', '/operations?kind=drvm.suspend')).items;
  const { steps } = await stack.rest('GET', `/operations/${id}`);
  await drvs('drvm resume busy');
  const { startedAt, endedAt } = steps.find(({ name }) => name === 'save the programs');
  return Date.parse(endedAt) - Date.parse(startedAt);
}

async function timeOfRecall() {
  const id = await submit('idle', '--mem=1200', 'true');
  await timeUntil('the owner’s job ends', WAIT_MS, async () => (await show('idle', id)).endedAt);
  const { submittedAt, startedAt } = await show('idle', id);
  return Date.parse(startedAt) - Date.parse(submittedAt);
}

try {
  await drvs('node inventory node1 set cpu.ratio=12');
  for (const name of ['busy', 'idle']) {
    await drvs(`tenant create ${name}`);
    await drvs(`drvm create ${name} --tenant ${name} --dvos linux --accounts shared --cpu 2 --memory 1500Mi`);
  }
  await drvs('job policy idle --lend-idle 5m');
  const job = await submit('busy', '--qos=preemptible --mem=1100', HOLDER);
  await untilRunning(job);
  const peers = [];
  for (let round = 0; round < ROUNDS; round++) {
    peers.push(await timeOfSuspension());
    await untilRunning(job);
  }
  await drvs(`job cancel busy ${job}`);
  const filler = await submit('busy', '--mem=1200', 'sleep 9000');
  await timeUntil('the borrower is full', WAIT_MS, async () => (await show('busy', filler)).startedAt);
  const borrowing = await submit('busy', '--qos=preemptible --mem=1100', HOLDER);
  const ours = [];
  for (let round = 0; round < ROUNDS; round++) {
    await untilRunning(borrowing);
    ours.push(await timeOfRecall());
  }
  if ((await show('busy', borrowing)).restarts > 0) throw new Error('the preemptible job was requeued');
  report.add({
    name: 'an owner’s wait for 1 GiB of lent memory',
    unit: 'ms',
    ours,
    peer: 'saving that job alone',
    peers,
    wanted: { most: 1.5 },
  });
} finally {
  await stack.stop();
}
report.end();
