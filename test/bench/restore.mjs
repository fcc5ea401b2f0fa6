// `drvs backup restore` of 50,000 small files, as a new DRVM and in place, against `restic restore` and a sync. A restore in
// place also verifies its backup, and first backs up the files that it replaces. Needs root.
import { join } from 'node:path';
import { requirePrograms } from './support/programs.mjs';
import { Report } from './support/report.mjs';
import { timeScript } from './support/shell.mjs';
import { startStack } from './support/stack.mjs';

const [FOLDERS, FILES] = [2_000, 50_000];
const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
/** Sizes are spread evenly up to 8 KiB. */
const FILL = `import os, random
for n in range(${FILES}):
    folder = f"data/{n % 40}/{n % ${FOLDERS}}"
    os.makedirs(folder, exist_ok=True)
    with open(f"{folder}/{n}", "wb") as file: file.write(os.urandom(random.randrange(8192)))`;

requirePrograms({ restic: 'restic' });
const report = new Report();
const stack = await startStack(1);
const seconds = async (script) => {
  await timeScript(stack, 'sync');
  return timeScript(stack, script);
};
const restic = 'RESTIC_PASSWORD=benchmark restic --no-cache --quiet --repo alone';
const dataOf = async (drvm) =>
  join(stack.folder, 'data/pool/drvms', (await stack.rest('GET', `/drvms/${drvm}`)).id, 'home/data');
try {
  await stack.rest('PUT', '/backups/repository', {
    location: join(stack.folder, 'ours'),
    password: 'benchmark',
  });
  await seconds(`drvs tenant create bench
    drvs drvm create lab --tenant bench --dvos linux --accounts shared --cpu 1 --memory 512Mi --disk 1Gi`);
  await stack.drvs('run', 'lab', 'python3', '-c', FILL);
  const data = await dataOf('lab');
  await seconds(`${restic} init`);
  const first = [await seconds('drvs backup create lab'), await seconds(`${restic} backup ${data}`)];
  const [{ id }] = await stack.json('backup', 'list');
  const [asNew, inPlace, peers] = [[], [], []];
  for (let round = 0; round < ROUNDS; round++) {
    asNew.push(await seconds(`drvs backup restore ${id} --as copy`));
    peers.push(await seconds(`${restic} restore latest --target restored${round}; sync -f restored${round}`));
    await seconds(`diff -r restored${round}/${data} ${await dataOf('copy')}; drvs drvm delete copy --yes`);
    inPlace.push(await seconds(`drvs backup restore ${id} --yes`));
  }
  const rates = (times) => times.map((time) => FILES / time);
  const row = { unit: 'files/s', peer: 'restic alone', peers: rates(peers) };
  report.add({
    ...row,
    name: 'a first backup of 50,000 files',
    ours: rates([first[0]]),
    peers: rates([first[1]]),
  });
  report.add({
    ...row,
    name: 'a restore of 50,000 files, as a new DRVM',
    ours: rates(asNew),
    wanted: { least: 0.7 },
  });
  report.add({
    ...row,
    name: 'a restore of 50,000 files, in place',
    ours: rates(inPlace),
    wanted: { least: 0.7 },
  });
} finally {
  await stack.stop();
}
report.end();
