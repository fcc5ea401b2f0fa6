// A vm DRVM against bare QEMU with the same image, accelerator and CPU model. Needs root and QEMU.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { Report } from './support/report.mjs';
import { source } from './support/source.mjs';

const { eventually, words } = await source('test/support/stack.ts');
const { startLinuxStack, supervisorPidOf } = await source('test/support/linux-stack.ts');
const { program } = await source('libs/dvos/src/host/programs.ts');
const { listeningPaths } = await source('libs/dvos/src/host/network/unix-sockets.ts');
const { Qmp } = await source('libs/dvos/src/vm/qemu/qmp.ts');
const { GuestAgent } = await source('libs/dvos/src/vm/agent/guest-agent.ts');
const { GuestFiles } = await source('libs/dvos/src/vm/agent/guest-files.ts');

const ROUNDS = process.argv.includes('--quick') ? 1 : 3;
const MOVES_PER_ROUND = 7;
const report = new Report();
const stack = await startLinuxStack(2);
const drvs = (line) => stack.json(...words(line));
const ram = mkdtempSync('/dev/shm/drvs-bench-');
const disk = join(stack.data, '../bare.qcow2');
const children = new Set();
let [id, count] = ['', 0];

const timed = (setUp, work) =>
  `perl -e 'sub now { open my $f, "/proc/uptime"; <$f> + 0 } ${setUp}; $t = now; ${work}; print now() - $t'`;
const fill = (name, mib) => `vec($${name}, ${mib} << 18, 32) = 0; ${pass(name, mib)}`;
const pass = (name, mib) => `vec($${name}, $_ << 10, 32) += $_ for 1 .. ${mib} << 8`;

async function create(options) {
  if (id) await drvs('drvm delete lab --yes');
  ({ id } = await drvs(`drvm create lab --tenant fisica --dvos vm ${options}`));
  const create = words(`create -q -f qcow2 -F qcow2 -b ${stack.data}/pool/drvms/${id}/image ${disk}`);
  execFileSync(await program('qemu-img'), create);
}

async function bare(more = '') {
  const folder = `${stack.data}/pool/drvms/${id}`;
  const [{ model, instance }] = JSON.parse(readFileSync(`${folder}/state/guests.json`, 'utf8')).guests;
  const socket = join(ram, String(count++));
  const options = `-nodefaults -display none -serial null -accel ${instance.accelerator} -cpu ${model.cpu} -m ${instance.memoryMiB}
    -drive id=a,if=none,cache=none,file=${disk} -device virtio-blk,drive=a
    -blockdev vvfat,node-name=b,read-only=on,dir=${folder}/work/seed1 -device virtio-blk,drive=b -device virtio-rng
    -chardev socket,id=agent,path=${socket}.agent,server=on,wait=off -device virtio-serial -device virtserialport,chardev=agent
    -qmp unix:${socket},server=on,wait=off ${more}`;
  const child = spawn('qemu-system-x86_64', options.trim().split(/\s+/), { stdio: 'inherit' });
  children.add(child);
  await eventually('QEMU listens', () => listeningPaths(child.pid).includes(socket));
  const agent = new GuestAgent('bare', { up() {}, down() {}, link() {} });
  agent.attach(connect(`${socket}.agent`).on('error', () => {}));
  const run = async (script) => {
    await agent.runScript(`rm -f /run/out; (${script} >/run/part; mv /run/part /run/out) &`);
    return Number(
      await eventually(
        'it ends',
        () =>
          agent
            .runScript('until [ -e /run/out ]; do sleep 1; done')
            .then(() => new GuestFiles(agent).read('/run/out', 0, 99)),
        600_000,
      ),
    );
  };
  return { agent, run, qmp: new Qmp(connect(socket)), stop: () => child.kill() && once(child, 'exit') };
}

async function booted(more) {
  const guest = await bare(more);
  await eventually('it boots', () => guest.agent.isUp, 300_000);
  await guest.agent.runScript('sync');
  return guest;
}

const peakMiBOn = (node) =>
  /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${supervisorPidOf(stack, node, id)}/status`, 'utf8'))[1] / 1_024;

/** With `peakAfter`, it also reports the larger peak of the two supervisors after each round. */
async function compare({ peakAfter, ...row }, own, other, rounds = ROUNDS) {
  const [ours, peers, peaks] = [[], [], []];
  for (let round = 0; round < rounds; round++) {
    ours.push(await own(round));
    if (peakAfter) peaks.push(Math.max(peakMiBOn('node1'), peakMiBOn('node2')));
    peers.push(await other());
  }
  report.add({ unit: 's', peer: 'bare QEMU', ...row, ours, peers });
  if (peakAfter)
    report.add({
      name: `a supervisor's peak memory after ${peakAfter}`,
      unit: 'MiB',
      ours: peaks,
      wanted: { most: 120 },
    });
  return { ours, peers };
}

async function compareProgram(row, script, more) {
  const guest = await booted(more);
  await compare(
    row,
    async () => Number((await stack.drvs('run', 'lab', 'sh', '-c', script)).stdout),
    () => guest.run(script),
  );
  await guest.stop();
}

async function seconds(work) {
  const begun = performance.now();
  await work();
  return (performance.now() - begun) / 1_000;
}

async function comparePauses(sliceMiB, movesPerRound = 1) {
  // A lender gets a tenth, so each slice has at least one CPU.
  await drvs(`drvm resize lab nodes=+node2 cpu=10 memory=${2 * sliceMiB}Mi`);
  const [{ localMemoryMiB }] = await drvs('guest list lab');
  const script = `yes 12345678 | head -c ${localMemoryMiB >> 2}M >/dev/shm/used; true`;
  let guest = await booted();
  await Promise.all([guest.run(script), stack.drvs('run', 'lab', 'sh', '-c', script)]);
  const { ours, peers } = await compare(
    {
      name: `pause of a guest of ${localMemoryMiB} MiB`,
      unit: 'ms',
      wanted: { most: 1.5 },
      peakAfter: `moves of ${localMemoryMiB} MiB`,
    },
    async (round) => (await drvs(`migrate lab 1 --to node${2 - (round % 2)}`)).pauseMs,
    async () => {
      const [{ qmp, stop }, uri] = [guest, `unix:${ram}/state${count}`];
      guest = await bare('-incoming defer');
      for (const each of [qmp, guest.qmp])
        await each.call('migrate-set-capabilities', {
          capabilities: [{ capability: 'return-path', state: true }],
        });
      await guest.qmp.call('migrate-incoming', { uri });
      await qmp.call('migrate-set-parameters', { 'downtime-limit': 100, 'max-bandwidth': 2 ** 40 });
      await qmp.call('migrate', { uri });
      return eventually('it moves', async () => (await qmp.call('query-migrate')).downtime).finally(stop);
    },
    ROUNDS * movesPerRound,
  );
  const longest = (pauses) =>
    Array.from({ length: ROUNDS }, (_, nth) =>
      Math.max(...pauses.slice(nth * movesPerRound, (nth + 1) * movesPerRound)),
    );
  if (movesPerRound > 1)
    report.add({
      name: `longest of ${movesPerRound} pauses`,
      unit: 'ms',
      ours: longest(ours),
      peer: 'bare QEMU',
      peers: longest(peers),
      wanted: { most: 2 },
    });
  await guest.stop();
}

async function compareAll() {
  await compareProgram(
    { name: 'a CPU-bound program in a guest', wanted: { most: 1.05 } },
    timed('', '$x += $_ % 7 for 1 .. 5e6'),
  );
  await compare(
    { name: 'a guest’s boot to its first command', wanted: { most: 1.2 } },
    () =>
      drvs('drvm stop lab').then(() =>
        seconds(() => drvs('drvm start lab').then(() => stack.drvs(...words('run lab true')))),
      ),
    () => seconds(async () => (await booted()).stop()),
  );
  await comparePauses(512, MOVES_PER_ROUND);
  await create('--cpu 1 --memory 2444Mi --nodes node1');
  await comparePauses(2444);

  await create('--cpu 2 --memory 1024Mi --nodes node1,node2');
  const hot = timed(
    `${fill('cold', 160)}; ${fill('hot', 80)}; ${pass('hot', 80)}`,
    `for $n (1 .. 40) { ${pass('hot', 80)} }`,
  );
  await compareProgram(
    { name: '80 MiB in use beside 160 MiB of cold memory', peer: 'all local', wanted: { most: 1.15 } },
    hot,
    '-m 1024',
  );
  execFileSync(await program('qemu-img'), words(`create -q ${ram}/swap 318M`));
  await compareProgram(
    { name: 'a scan of 240 MiB', peer: "swap in the host's RAM", wanted: { most: 1.5 }, peakAfter: 'paging' },
    timed(fill('all', 240), pass('all', 240)),
    `-drive id=c,if=none,format=raw,file=${ram}/swap -device virtio-blk,drive=c,serial=drvs-memory-0`,
  );
}

try {
  for (const node of [1, 2]) await drvs(`node inventory node${node} set cpu.ratio=12`);
  await create('--cpu 1 --memory 512Mi --nodes node1');
  if (process.argv.includes('--pauses-only')) await comparePauses(512, MOVES_PER_ROUND);
  else await compareAll();
} finally {
  for (const child of children) child.kill();
  rmSync(ram, { recursive: true });
  await stack.stop();
}
report.end();
