// Software environments on two nodes, built by the real micromamba from a small channel. The cases run in this order.
import { exec, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { promisify } from 'node:util';
import { SUSPEND_REQUEST_FILE } from '@drvs/contracts';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { program } from '../../libs/dvos/src/host/programs.js';
import { startCondaChannel } from '../support/conda-channel.js';
import { operate, putFile, succeed } from '../support/drvm-files.js';
import { labTest, labTestWith } from '../support/lab.js';
import { startLinuxStack, startTask } from '../support/linux-stack.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually, type Stack, words } from '../support/stack.js';

jest.setTimeout(600_000);
let stack: Stack;
let channel: Awaited<ReturnType<typeof startCondaChannel>>;
let hashes: Record<'coursetools' | 'helper', string>;

const tool = (version) => ({
  name: 'tool',
  version,
  files: {
    'bin/tool': `#!/bin/sh\necho "tool ${version} $TOOL_MODE"\n`,
    'bin/jupyter-lab': '#!/bin/sh\nexec /usr/bin/python3 -m http.server -b 127.0.0.1 61888\n',
    'first/early': `#!/bin/sh\necho early ${version}\n`,
    'etc/conda/env_vars.d/tool.json': JSON.stringify({ WHOSE: "it's" }),
    'last/late': `#!/bin/sh\necho late ${version}\n`,
    'etc/conda/activate.d/tool.sh': `export TOOL_MODE=mode${version} ONLY_IN_${version}=yes
      export PATH=$CONDA_PREFIX/first:$PATH:$CONDA_PREFIX/last LINES_OF_TOOL="one\n$WHOSE ${version}" EMPTY=\n`,
    'etc/conda/activate.d/~last.sh': `export FORMER_FLAGS=$FLAGS CACHE=$HOME/cache
      export FLAGS="$FLAGS -$TOOL_MODE$SUFFIX" OMPI_MCA_mca_base_param_files=$OMPI_MCA_mca_base_param_files,tool${version}; greet() { echo hello ${version}; }\n`,
    'etc/conda/deactivate.d/tool.sh': `unset ONLY_IN_${version}; FLAGS=$FORMER_FLAGS
      PATH=$(echo "$PATH" | sed "s,$CONDA_PREFIX/first:,,; s,:$CONDA_PREFIX/last,,")\n`,
  },
});
const PACKAGES = [
  ...['python', 'ipykernel', 'pip'].map((name) => ({ name })),
  // Only the builds that need pip ask for this one, which takes seconds to install.
  {
    name: 'python',
    version: '0.3',
    files: { 'bin/.python-post-link.sh': '/usr/bin/python3 -m venv "$PREFIX"\n' },
  },
  ...['serial_0', 'mpi_openmpi_0'].map((build) => ({
    name: 'hdf',
    build,
    version: build === 'serial_0' ? '2' : '1',
  })),
  { name: 'future', depends: ['__glibc >=9'] },
  { name: 'aligner', channel: 'lab', files: { 'bin/aligner': '#!/bin/sh\necho aligned\n' } },
  tool('1'),
  tool('2'),
  { name: 'old-plugin', depends: ['tool <2'] },
  { name: 'large', files: { 'share/large': Buffer.alloc(3 * 2 ** 20, 1) } },
  {
    name: 'scripted',
    files: {
      'bin/.scripted-post-link.sh':
        '{ id -u; ls / | xargs; touch /etc/by-package 2>/dev/null || echo refused; } >"$PREFIX/seen"; chmod 4777 "$PREFIX/seen"\n',
    },
  },
];

const drvs = (line) => stack.json(...words(line));
const get = async (path, token?) => (await stack.rest('GET', path, undefined, token)).body;
const run = (script, drvm = 'lab') => stack.drvs('run', drvm, 'sh', '-c', script);
const printedBy = async (script, drvm?) => (await run(script, drvm)).stdout;
const build = (...packages) =>
  operate(stack, 'POST', 'environments', { name: 'stats', tenant: 'fisica', replace: true, packages });
const folder = () => `${stack.data}/pool/applications/environments`;
const soon = (what, condition) => eventually(what, condition, 120_000);

describeAsRoot('A software environment', () => {
  describeWith(
    'micromamba',
    'restic',
    'ssh',
    'python-venv',
  )('of a department', () => {
    beforeAll(async () => {
      // The agents would ask the small channel for these.
      await Promise.all([program('runc'), program('cc')]);
      channel = await startCondaChannel(PACKAGES);
      stack = await startLinuxStack(2, { ...channel.variables, DRVS_SSH_PORT: '0' });
      hashes = {
        coursetools: await channel.publish({ name: 'coursetools', version: '1.2', requires: ['helper'] }),
        helper: await channel.publish({ name: 'helper', version: '1' }),
      };
      await stack.rest('PUT', 'settings/environments.pipIndex', { value: channel.pipIndex });
      await drvs('environment build stats tool=1 scripted --tenant fisica');
      await drvs(
        'drvm create lab --tenant fisica --dvos linux --accounts shared --nodes 2 --cpu 0.8 --memory 768Mi --environment stats',
      );
    });
    afterAll(async () => {
      await stack?.stop();
      channel?.stop();
    });

    test("runs a package's scripts without privileges, and without the node's files", async () => {
      const [uid, root, write, mode] = (await printedBy('cd $CONDA_PREFIX; cat seen; stat -c %a seen')).split(
        '\n',
      );
      expect(Number(uid)).toBeGreaterThan(1_000);
      expect(root).not.toMatch(/\b(home|root|var|run|opt|sys)\b/);
      expect([write, mode]).toEqual(['refused', '755']);
    });

    test("lets a package's build code reach only the allowed sources", async () => {
      let requests = 0;
      await using other = createServer((_, response) => response.end(String(++requests))).listen(
        0,
        '127.0.0.1',
      );
      await once(other, 'listening');
      const host = `127.0.0.1:${other.address().port}`;
      const code = `import socket, urllib.request
assert socket.socket().connect_ex(('127.0.0.1', ${other.address().port})) != 0
urllib.request.urlopen('http://${host}/')`;
      await channel.publish({ name: 'curious', version: '1', code });
      const request = { name: 'curious', tenant: 'fisica', packages: ['python=0.3', 'pip::curious'] };
      const { error } = await operate(stack, 'POST', 'environments', request);
      expect(error.message).toContain(`not allowed to reach ${host}`);
      expect(error.hint).toContain('environments.sourceHosts');
      expect(requests).toBe(0);
    });

    test('is read-only, and hides the other environments', async () => {
      const { stdout, stderr } = await run('touch $CONDA_PREFIX/x; ls $CONDA_PREFIX/..');
      expect(stdout).toBe('');
      expect(stderr).toMatch(/Read-only file system\n.*Permission denied\n$/);
    });

    test('is in tasks on each node, in logins with their ~/.bashrc, and in jobs', async () => {
      await putFile(stack, 'lab', '/home/.bashrc', 'GREETING=hello\n');
      const script = `on node1 tool; on node2 tool; bash -lc 'echo $GREETING; tool'
        sbatch --wait -o job.out --wrap 'srun tool' >/dev/null; cat job.out`;
      expect(await printedBy(script)).toBe('tool 1 mode1\ntool 1 mode1\nhello\ntool 1 mode1\ntool 1 mode1\n');
    });

    test("has the task's home in the variables that its packages derive from HOME", async () => {
      const script = 'echo $CACHE; env -u DRVS_ENVIRONMENT HOME=/home/mine bash -lc "printenv CACHE"';
      expect(await printedBy(script)).toBe('/home/cache\n/home/mine/cache\n');
    });

    test("extends the task's variables in its packages' scripts, and keeps those that the person gives", async () => {
      const show = 'echo $TOOL_MODE $CACHE ${OMPI_MCA_mca_base_param_files#*/etc/openmpi/}';
      await putFile(stack, 'lab', '/home/show.sh', `#!/bin/sh\n${show}\n`);
      const script = `sh show.sh; on node2 sh show.sh; bash -l show.sh
        sbatch -QW -o d.out --export=HOME=/home/mine,TOOL_MODE=given show.sh; cat d.out
        srun -Q --export=NONE sh show.sh`;
      const extended = 'openmpi-mca-params.conf,tool1';
      const usual = `mode1 /home/cache ${extended}\n`;
      expect(await printedBy(script)).toBe(`${usual.repeat(3)}given /home/mine/cache ${extended}\n${usual}`);
      expect((await stack.drvs('run', 'lab', 'absent')).stderr).toContain('has no program absent');
    });

    test("and the department's others are chosen by conda and module, in jobs and logins", async () => {
      const packages = [channel.explicit('tool-2-0.tar.bz2')];
      const file = Buffer.from(['@EXPLICIT', ...packages].join('\n')).toString('base64');
      const planned = (await stack.rest('POST', 'environment-plans', { file })).body.packages;
      const request = {
        name: 'other',
        tenant: 'fisica',
        packages: [...planned, "variable::NOTE=it's $HOME", 'variable::SUFFIX=x'],
      };
      await succeed(stack, 'environments', request);
      const script = `#!/bin/bash
set -eu
source ~/.bashrc
module purge; module load anaconda3/2024; module load other; tool; module list; module avail; module unload other; tool
NOTE=mine; conda activate other; echo "$CONDA_DEFAULT_ENV $NOTE \${ONLY_IN_1-}"; srun tool; bash -lc tool
conda deactivate; echo "$CONDA_DEFAULT_ENV $NOTE $ONLY_IN_1"
(eval "$(conda shell.bash hook)"; conda activate other; tool)
(source "$(conda info --base)/etc/profile.d/conda.sh"; conda activate other; tool)
(source activate other; tool)
srun conda run -n other tool
conda activate stats; module purge; tool
module load gcc || conda activate typo
echo unreachable
`;
      await putFile(stack, 'lab', '/home/choose.sh', script);
      const output = await printedBy(`sbatch --wait -o a.out choose.sh >/dev/null; echo $?; cat a.out
        sbatch --wait --export=NONE -o b.out --wrap 'module load other; tool; conda activate base; tool' >/dev/null; cat b.out
        env -u BASH_ENV bash -lc 'conda activate other; tool'`);
      const [first, second] = ['tool 1 mode1', 'tool 2 mode2'];
      const unknown = (command, name) => [
        `${command}: this DRVM has no environment ${name}. It has: other stats `,
        expect.stringMatching(/^Choose/),
      ];
      expect(output.trimEnd().split('\n')).toEqual([
        ...['1', expect.stringContaining('anaconda3/2024 loads no packages')],
        ...[second, 'Currently Loaded Modules:', '  1) other', 'other', 'stats', first],
        ...["other it's $HOME ", second, second, 'stats mine yes'],
        ...[second, second, second, second, first],
        ...[...unknown('module', 'gcc'), ...unknown('conda', 'typo')],
        ...[second, first, second],
      ]);
    });

    test("has the PATH and the multi-line variables of its packages' scripts, until it is left", async () => {
      const show = 'echo $(early) $(late) "$LINES_OF_TOOL" ${EMPTY-unset}';
      const script = `${show}; bash -lc '${show}'; . /etc/drvs/conda/etc/profile.d/conda.sh
        entries() { echo "$PATH" | tr : '\\n' | sort; }; before=$(entries)
        conda activate other; ${show}; srun -Q sh -c '${show}'; conda deactivate; ${show}; [ "$(entries)" = "$before" ] || echo $PATH`;
      const of = (version: number): string => `early ${version} late ${version} one\nit's ${version}\n`;
      expect(await printedBy(script)).toBe(of(1) + of(1) + of(2) + of(2) + of(1));
    });

    async function expectScriptsToRun(shell: string) {
      const script = `#!/bin/${shell}
        set -eu; export HOME=/home/mine FLAGS=-g; show() { echo "$FLAGS $CACHE $(greet) \${SUFFIX-none}"; }
        conda activate stats; show; conda activate other; show; conda activate other; show; conda deactivate; show
        env conda run -n other printenv FLAGS; module purge; FLAGS=-O; module load other; echo $FLAGS`;
      await putFile(stack, 'lab', '/home/scripts.sh', script);
      const [own, other] = [
        '-g -mode1 /home/mine/cache hello 1 none',
        '-g -mode2x /home/mine/cache hello 2 x',
      ];
      expect(await printedBy('sbatch -QW -o c.out scripts.sh; cat c.out')).toBe(
        `${own}\n${other}\n${other}\n${own}\n-g -mode2x\n-O -mode2x\n`,
      );
    }

    test.each(['bash', 'sh'])(
      "runs its packages' scripts in the job's %s, as conda does",
      expectScriptsToRun,
    );
    labTestWith('zsh')("runs its packages' scripts in the job's zsh too", () => expectScriptsToRun('zsh'));

    test('is not deleted while a job has activated it, or has inherited it and waits', async () => {
      const refusal = async (): Promise<string> =>
        (await stack.drvs(...words('environment delete other --yes'))).stderr;
      const held = await printedBy("bash -c 'conda activate other; sbatch --parsable --hold --wrap tool'");
      expect(await refusal()).toContain('have activated the environment other in lab');
      await run(`scancel ${held.trim()}
        sbatch -J user --wrap 'module load other; touch loaded; sleep 3000'; until [ -e loaded ]; do sleep 0.2; done`);
      expect(await refusal()).toContain('have activated the environment other in lab');
      await run('scancel -n user; while squeue -h | grep -q .; do sleep 0.2; done');
      await drvs('environment delete other --yes');
    });

    labTest('is not deleted while a suspended task has activated it', async () => {
      await drvs('environment build spare tool=2 --tenant fisica');
      await drvs('drvm create idle --tenant fisica --accounts shared --cpu 0.2 --memory 256Mi --nodes 1');
      const { pid } = await startTask(stack, 'idle', [
        'bash',
        '-c',
        'conda activate spare; tool; sleep 3000',
      ]);
      await soon('it has begun', () => stack.printed('idle', pid));
      await drvs('drvm suspend idle');
      expect((await stack.drvs(...words('environment delete spare --yes'))).stderr).toContain(
        'is used by idle',
      );
      await drvs('drvm delete idle --yes');
      await drvs('environment delete spare --yes');
    });

    test('changes for new tasks, while a task keeps its version through a move and a suspension', async () => {
      const script =
        'tool; until [ -e go ]; do sleep 0.2; done; tool; bash -lc "tool; env | grep ^ONLY_IN_.="';
      const { pid } = await startTask(stack, 'lab', ['sh', '-c', script], { node: 'node1' });
      await soon('it has begun', () => stack.printed('lab', pid));
      const isOutdated = async () => (await get('drvms/lab/applications')).items[0].isOutdated;
      await drvs('app open lab jupyterlab');
      expect(await isOutdated()).toBe(false);
      const taken = await stack.drvs(...words('environment build stats tool=2 --tenant fisica'));
      expect(taken.stderr).toContain('there is an environment named stats');
      expect(await build('tool=2')).toMatchObject({ state: 'succeeded' });
      expect(await isOutdated()).toBe(true);
      await drvs('app stop lab jupyterlab');
      expect(await printedBy('tool')).toBe('tool 2 mode2\n');
      await drvs(`migrate lab ${pid} --to node2`);
      await drvs('drvm suspend lab');
      await drvs('drvm resume lab');
      await putFile(stack, 'lab', '/home/go', '');
      const { stdout } = await stack.drvs('logs', 'lab', String(pid), '--follow');
      expect(stdout).toBe('tool 1 mode1\ntool 1 mode1\ntool 2 mode2\nONLY_IN_2=yes\n');
    });

    describe('stays as it was after', () => {
      async function expectRefusal(packages, message) {
        const before = readdirSync(folder());
        const { state, error } = await build(...packages);
        expect({ state, ...error }).toMatchObject({
          state: 'failed',
          message: expect.stringMatching(message),
          hint: expect.any(String),
        });
        expect(readdirSync(folder())).toEqual(before);
        expect(await get('environments/stats')).toMatchObject({ version: 2, requested: ['tool=2'] });
      }

      test('an unknown package', () => expectRefusal(['tool', 'tol'], /conda-forge has no tol /));
      test('a package of a channel that is not allowed', async () => {
        const file = Buffer.from('channels: [conda-forge, lab]\ndependencies: [aligner]').toString('base64');
        const { error } = await operate(stack, 'POST', 'environments', {
          name: 'stats',
          tenant: 'fisica',
          replace: true,
          file,
        });
        expect(error.message).toMatch(/conda-forge has no aligner .*lines: 2/);
        expect(error.hint).toMatch(/left out: lab\..*environments\.channels/);
      });
      test('a file of conda with another hash', () =>
        expectRefusal([`tool=1=0 --hash=md5:${'0'.repeat(32)}`], /do not match their hashes: tool=1=0$/));
      test('a file of pip with another hash', () =>
        expectRefusal(
          ['python=0.3', `pip::helper==1 ${hashes.coursetools}`],
          /do not match their hashes: pip::helper==1$/,
        ));
      labTest('a dependency without a hash', () =>
        expectRefusal(
          ['python=0.3', `pip::coursetools==1.2 ${hashes.coursetools}`],
          /lack an exact version or a hash.*: helper$/,
        ),
      );
      test('a package that needs a newer glibc', () => expectRefusal(['future'], /future/));
      labTest('a release that the index of pip lacks', () =>
        expectRefusal(['python=0.3', 'pip::coursetools==9'], /index has no pip::coursetools==9 /),
      );
      test("a build script that reads the node's files", async () => {
        await channel.publish({ name: 'curious', version: '1', code: `open('${stack.data}/stack.json')` });
        await expectRefusal(['python=0.3', 'pip::curious'], /could not install curious: FileNotFoundError/);
      });
      labTest('a build script that never ends', async () => {
        await channel.publish({ name: 'endless', version: '1', code: 'import time; time.sleep(1e6)' });
        await stack.rest('PUT', 'settings/images.timeoutMinutes', { value: 1 });
        await expectRefusal(['python=0.3', 'pip::endless'], /within 1 min; pip was at endless/);
        await stack.rest('PUT', 'settings/images.timeoutMinutes', { value: 60 });
      });
      test('a conflict', () => expectRefusal(['tool=2', 'old-plugin'], /conflict: old-plugin, tool=2/));

      test('a build past the size limit', async () => {
        await stack.rest('PUT', 'settings/images.maxMiB', { value: 2 });
        await expectRefusal(['large'], /2 MiB/);
        await stack.rest('PUT', 'settings/images.maxMiB', { value: 100 });
      });

      afterEach(() => {
        channel.downloads = 'work';
      });

      test('a failed download', () => {
        channel.downloads = 'fail';
        return expectRefusal(['tool'], /could not get the packages/);
      });

      labTest('a build past the time limit', async () => {
        channel.downloads = 'hang';
        await stack.rest('PUT', 'settings/images.timeoutMinutes', { value: 1 });
        await expectRefusal(['tool'], /not ready within 1 min/);
        await stack.rest('PUT', 'settings/images.timeoutMinutes', { value: 60 });
      });

      async function startHangingBuild() {
        Object.assign(channel, { downloads: 'hang', hanging: 0 });
        const { body } = await stack.rest('POST', 'environments', {
          name: 'stats',
          tenant: 'fisica',
          replace: true,
          packages: ['tool'],
        });
        await soon('it downloads', async () => channel.hanging > 0);
        return body.id;
      }

      labTest('a build that is cancelled, during which a second one is refused', async () => {
        const before = readdirSync(folder());
        const id = await startHangingBuild();
        expect(
          (await stack.drvs(...words('environment build stats large --replace --tenant fisica'))).stderr,
        ).toContain('is being built');
        await stack.rest('POST', `operations/${id}/cancel`);
        await soon('it has ended', async () => (await get(`operations/${id}`)).state === 'cancelled');
        expect(readdirSync(folder())).toEqual(before);
        expect(await printedBy('tool')).toBe('tool 2 mode2\n');
      });

      labTest('a crash of the agents, after which the build goes on', async () => {
        const id = await startHangingBuild();
        for (const { name, pid } of await stack.parts())
          if (name.startsWith('node')) process.kill(pid, 'SIGKILL');
        channel.downloads = 'work';
        const { state, error } = await soon('it has ended', async () => {
          const operation = await get(`operations/${id}`);
          return operation.endedAt && operation;
        });
        expect({ state, error }).toEqual({ state: 'succeeded', error: null });
        expect(readdirSync(folder()).filter((name) => name.endsWith('.part'))).toEqual([]);
        await soon('tasks start', async () => (await printedBy('tool')) === 'tool 2 mode2\n');
      });
    });

    labTest('is built with the hashes and the options of its packages of pip', async () => {
      const candidate = await channel.publish({ name: 'candidate', version: '2rc1' });
      await channel.publish({ name: 'candidate', version: '1' });
      const built = async (...packages) => {
        const request = { name: 'checked', tenant: 'fisica', packages: ['python=0.3', ...packages] };
        await succeed(stack, 'environments', { ...request, replace: true });
        return (await get('environments/checked')).packages;
      };
      expect(await built(`pip::candidate==2rc1 ${candidate}`)).toContain('candidate=2rc1=pypi_0');
      expect(await built('pip::--pre', 'pip::candidate')).toContain('candidate=2rc1=pypi_0');
      await drvs('environment delete checked --yes');
    });

    labTest('serves a job and its steps through a drain of the primary', async () => {
      const script =
        '#!/bin/bash\n#SBATCH -o drained.out\ntool; until [ -e drained ]; do sleep 0.2; done; srun tool\n';
      const { body: job } = await stack.rest('POST', 'drvms/lab/jobs', { script });
      await soon('it runs', () => printedBy('cat drained.out'));
      const { node } = (await get('drvms/lab')).nodes.find(({ isHome }) => isHome);
      await drvs(`node drain ${node}`);
      await putFile(stack, 'lab', '/home/drained', '');
      await soon(
        'it has ended',
        async () => (await get(`drvms/lab/jobs/${job.number}`)).state === 'COMPLETED',
      );
      expect(await printedBy('cat drained.out; bash -lc tool')).toBe('tool 2 mode2\n'.repeat(3));
      await drvs(`node restore ${node}`);
    });

    labTest("is in a member's SSH commands and logins", async () => {
      const key = `${stack.data}/../ana.key`;
      execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
      const { password } = await drvs('user create ana --role member --tenant fisica');
      const login = stack.spawn(['login', stack.url, '--user', 'ana', '--password-stdin'], {
        DRVS_CONFIG: `${key}.json`,
      });
      login.stdin.end(password);
      await once(login, 'close');
      await once(stack.spawn(['ssh-key', 'add', `${key}.pub`], { DRVS_CONFIG: `${key}.json` }), 'close');
      const { port } = await get('ssh');
      const ssh = `ssh -F /dev/null -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -i ${key} -p ${port}`;
      const { stdout } = await promisify(exec)(
        `${ssh} lab@127.0.0.1 tool; echo 'echo $GREETING $(tool); exit' | ${ssh} -tt lab@127.0.0.1`,
      );
      expect(stdout).toMatch(/^tool 2 mode2\n.*hello tool 2 mode2/s);
      await build('tool=1');
      expect((await promisify(exec)(`${ssh} lab@127.0.0.1 env | grep ^ONLY_IN_.=`)).stdout).toBe(
        'ONLY_IN_1=yes\n',
      );
      await build('tool=2');
    });

    test('that the pool has lost stops new tasks, until it is repaired', async () => {
      const prefix = (await printedBy('echo $CONDA_PREFIX')).trim();
      rmSync(`${folder()}/${prefix.split('/').at(-1)}`, { recursive: true });
      expect((await run('true')).stderr).toContain('the environment stats is not installed');
      await drvs('environment repair stats');
      expect(await printedBy('echo $CONDA_PREFIX; tool')).toBe(`${prefix}\ntool 2 mode2\n`);
    });

    test('and the lists of jobs, grants and pools are hidden from another department', async () => {
      await stack.rest('POST', 'tenants', { name: 'quimica', allowedDvos: ['linux'] });
      const { token } = await drvs('token create other --role tenant-admin --tenant quimica');
      await stack.rest('POST', 'drvms/lab/jobs', { script: '#!/bin/sh\n#SBATCH -J fit\nsleep 600\n' });
      await stack.rest('PATCH', 'drvms/lab/network', { outbound: ['198.51.100.0/24'] });
      const [queue] = await soon('the job is listed', async () => {
        const queues = await stack.list('job-queues');
        return queues.length > 0 && queues;
      });
      expect(queue).toMatchObject({ drvm: 'lab', active: 1, jobs: [{ name: 'fit' }] });
      expect((await stack.drvs('grants')).stdout).toMatch(/^fisica .*^lab +198\.51\.100\.0\/24 +- +-$/ms);
      const [pool] = await stack.list('pools');
      expect(pool).toMatchObject({
        nodes: 2,
        tenants: [{ tenant: 'fisica', allocatedGiB: pool.allocatedGiB }],
      });
      expect(pool.largest.map(({ name }) => name).sort()).toEqual(['lab', 'stats']);

      for (const path of ['environments', 'job-queues', 'grants/drvms'])
        expect((await get(path, token)).items).toEqual([]);
      expect((await get('grants/tenants', token)).items).toMatchObject([{ tenant: 'quimica' }]);
      expect(await get('pools', token)).toMatchObject({ code: 'NotAllowed' });
      const foreign = { name: 'own', dvos: 'linux', cpu: 0.1, memoryMiB: 256, environment: 'stats' };
      expect((await stack.rest('POST', 'drvms', foreign, token)).status).toBe(404);
    });

    test('leaves no conda or module command in a DRVM without one', async () => {
      await drvs('drvm create bare --tenant quimica --accounts shared --cpu 0.2 --memory 256Mi --nodes 1');
      const { stdout } = await run(
        "bash -lc 'command -v conda || command -v module || echo neither'",
        'bare',
      );
      await drvs('drvm delete bare --yes');
      expect(stdout).toBe('neither\n');
    });

    test('that site accounts use is changed only by a supra-administrator', async () => {
      await drvs('tenant allow fisica linux');
      const { token } = await drvs('token create head --role tenant-admin --tenant fisica');
      await drvs(
        'drvm create hpc --tenant fisica --accounts site --environment stats --cpu 0.1 --memory 256Mi --nodes 1',
      );
      const { body } = await stack.rest(
        'POST',
        'environments',
        { name: 'stats', replace: true, packages: ['tool'] },
        token,
      );
      await drvs('drvm delete hpc --yes');
      expect(body.detail).toContain('only a supra-administrator');
    });

    test('is deleted only when nothing uses it, and is rebuilt exactly by a restore', async () => {
      await stack.rest('PUT', 'settings/environments.channels', { value: ['lab'] });
      const file = `${stack.data}/../environment.yml`;
      const { host, origin } = new URL(channel.pipIndex);
      await stack.rest('PUT', 'settings/environments.sourceHosts', { value: [host] });
      await channel.publish({ name: 'extra', version: '3' });
      const listed = `[tool=1, python=0.3, aligner, hdf=*=mpi_openmpi_*, {pip: [coursetools==1.2, ${origin}/extra-3.tar.gz]}]`;
      writeFileSync(file, `channels: [bioconda, lab]\ndependencies: ${listed}\nvariables:\n  SUFFIX: own\n`);
      const { packages } = await drvs(`environment build stats --replace --tenant fisica --file ${file}`);
      expect(packages).toEqual(
        expect.arrayContaining(['lab::aligner=1=0', 'hdf=1=mpi_openmpi_0', 'helper=1=pypi_0']),
      );
      await channel.publish({ name: 'helper', version: '2' });
      const { result } = await succeed(stack, 'backups', { drvm: 'lab' });
      expect((await stack.drvs(...words('environment delete stats --yes'))).stderr).toContain(
        'is used by lab',
      );
      await drvs('drvm delete lab --yes');
      await drvs('environment delete stats --yes');
      expect(readdirSync(folder())).toEqual([]);

      await drvs(`backup restore ${result.backup} --as again --tenant fisica`);
      await soon('it is rebuilt', async () => (await get('environments/stats')).version === 1);
      await stack.drvs(...words('drvm start again'));
      const script =
        'tool; echo $FLAGS; cat .bashrc; aligner; python -c "import coursetools, extra, helper; print(helper.version)"';
      expect(await printedBy(script, 'again')).toBe('tool 1 mode1\n-mode1own\nGREETING=hello\naligned\n1\n');
      expect((await get('environments/stats')).packages).toEqual(packages);
    });

    labTest("is not deleted while a task that its agent's shutdown has saved has activated it", async () => {
      await drvs('environment build spare tool=2 --tenant fisica');
      await drvs('drvm create idle --tenant fisica --accounts shared --cpu 0.2 --memory 256Mi --nodes node2');
      const script = 'conda activate spare; tool; until [ -e go ]; do sleep 0.2; done; tool';
      const { pid } = await startTask(stack, 'idle', ['bash', '-c', script]);
      await soon('it has begun', () => stack.printed('idle', pid));
      const agent = (await stack.parts()).find(({ name }) => name === 'node2').pid;
      // The stack's supervisor would start the agent again.
      const supervisor = Number(execFileSync('ps', ['-o', 'ppid=', '-p', String(agent)]));
      process.kill(supervisor, 'SIGSTOP');
      try {
        const request = JSON.stringify({ unsaved: 'end', saved: [] });
        writeFileSync(`${stack.data}/nodes/node2/${SUSPEND_REQUEST_FILE}`, request);
        process.kill(agent, 'SIGUSR2');
        await soon('it has failed', async () => (await get('drvms/idle')).state === 'failed');
        expect((await stack.rest('DELETE', 'environments/spare')).body.detail).toMatch(
          /do not respond.*idle/,
        );
      } finally {
        process.kill(supervisor, 'SIGCONT');
      }
      await soon('it runs', async () => (await get('drvms/idle')).state === 'running');
      await putFile(stack, 'idle', '/home/go', '');
      expect((await stack.drvs('logs', 'idle', String(pid), '--follow')).stdout).toBe(
        'tool 2 mode2\n'.repeat(2),
      );
    });
  });
});
