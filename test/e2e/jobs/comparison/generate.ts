// A case is a function of the seed and its number: `submit.sh`, and the job scripts that it submits.
// Its result must not depend on the other jobs in the queue, so it leaves no choice of layout to the scheduler.
import { SeededRandom } from '../../../../libs/drvmm-core/src/simulation/seeded-random.js';

/** Where both systems have the folders of the cases. */
export const CASES_FOLDER = '/home/cases';
/** Nodes on one host cannot each have the same mock GPUs, so only node1 has any. */
export const CLUSTER = { nodes: 2, cpus: 8, memoryMiB: 1_608, gpus: 2 };

export interface Case {
  readonly number: number;
  readonly files: Readonly<Record<string, string>>;
  /** It waits for a time limit, or for Slurm to start a requeued job. */
  readonly isSlow: boolean;
  /** It has a pause whose length does not matter, and no GPU. */
  readonly canMove: boolean;
}

interface Allocation {
  readonly options: string[];
  readonly nodes: number;
  /** These three are per node. */
  readonly tasks: number;
  readonly cpus: number;
  readonly gpus: number;
  /** Zero unless the job has stated it for each node. */
  readonly memoryMiB: number;
  /** A step asks for one GPU in the job's own terms, as Slurm refuses most mixtures. */
  readonly oneGpu: string;
}

class CaseWriter {
  readonly files: Record<string, string> = { input: 'first\nsecond\n', 'old.out': 'old\n' };
  isSlow = false;
  hasGpus = false;
  #labels = 0;
  readonly #task: string;

  constructor(
    private readonly random: SeededRandom,
    private readonly folder: string,
  ) {
    this.#task = `${folder}/task`;
  }

  #one = (...choices: string[]): string => this.random.pick(choices);
  #maybe = (probability: number, ...choices: string[]): string[] =>
    this.random.isLucky(probability) ? [this.#one(...choices)] : [];
  #upTo = (most: number): number => 1 + this.random.below(most);

  #weighted<T>(choices: [weight: number, make: () => T][]): T {
    return this.random.pick(choices.flatMap(([weight, make]) => Array(weight).fill(make)))();
  }

  submission(): string[] {
    return this.#weighted([
      [12, () => this.#plainJob()],
      [3, () => this.#array()],
      [3, () => this.#dependencies()],
      [2, () => this.#interactive()],
    ]);
  }

  #allocation(): Allocation {
    const nodes = this.random.isLucky(0.3) ? 2 : 1;
    const tasks = this.random.pick([1, 1, 2, 2, 3]);
    const perNode = `--nodes=${nodes} --ntasks-per-node=${tasks}`;
    const shapes = [perNode, `${perNode} -n ${nodes * tasks}`];
    if (nodes === 1 || tasks === 1) shapes.push(`-N ${nodes} -n ${nodes * tasks}`);
    if (tasks === 1) shapes.push(`-N ${nodes}`, ...(nodes === 1 ? ['', '--ntasks=1'] : []));
    const options = [this.#one(...shapes)];
    const gpus = nodes === 1 && this.random.isLucky(0.35) ? this.#upTo(CLUSTER.gpus) : 0;
    const forms = ['--gres=gpu:', '--gres=gpu:', '--gpus-per-node=', '--gpus='];
    if (gpus === tasks && /-n /.test(options[0])) forms.push('--gpus-per-task=', '--gpus-per-task=');
    const form = gpus > 0 ? this.#one(...forms) : forms[0];
    if (gpus > 0) options.push(form + (form === '--gpus-per-task=' ? 1 : gpus));
    let cpus = tasks;
    if (this.random.isLucky(0.4)) {
      cpus = tasks * this.#upTo(2);
      options.push(`-c ${cpus / tasks}`);
    } else if (gpus >= tasks && this.random.isLucky(0.3)) {
      cpus = gpus * 2;
      options.push('--cpus-per-gpu=2');
    }
    if (cpus === 1 && gpus === 0 && options.length === 1) options.push(...this.#maybe(0.1, '--mincpus=2'));
    if (options.includes('--mincpus=2')) cpus = 2;
    const isExclusive = nodes === 1 && this.random.isLucky(0.05);
    if (isExclusive) options.push('--exclusive -w node1');
    const memory = ['--mem=200', '--mem=300M', '--mem-per-cpu=60', ...(gpus ? ['--mem-per-gpu=150'] : [])];
    options.push(...this.#maybe(isExclusive ? 1 : 0.7, ...memory));
    const memoryMiB = Number(/--mem=(\d+)/.exec(options.join())?.[1] ?? 0);
    this.hasGpus ||= gpus > 0 || isExclusive;
    return {
      options,
      nodes,
      tasks,
      cpus: isExclusive ? CLUSTER.cpus : cpus,
      gpus,
      memoryMiB,
      oneGpu: `${form}1`,
    };
  }

  #jobOptions(isArray = false): string[] {
    const own = isArray ? this.#one('j%A_%a', 'j%A-%3a', 'r%j') : this.#one('j%j', '%x', '%%-%t-%n', 'j%A');
    return [
      ...this.#maybe(0.3, '-J name', '--job-name="two words"'),
      ...this.#maybe(0.5, `-o ${own}.out`, `--output=sub/${own}.out`, ...(isArray ? [] : ['-o old.out'])),
      ...this.#maybe(0.2, `-e ${own}.err`, '--error=/dev/null'),
      ...this.#maybe(0.15, '--open-mode=append', '--open-mode=truncate'),
      ...this.#maybe(0.1, '-i input'),
      ...this.#maybe(0.1, '-D sub', `--chdir=${this.folder}/sub`),
      ...this.#maybe(0.15, '--export=ALL,EXTRA=1', '--export=GIVEN,EXTRA=1', '--export=NONE', '--export=ALL'),
      ...this.#maybe(0.2, '-t 30', '--time=1-2', '-t 40:30', '--time=2:00:00'),
    ];
  }

  /** @returns the command that submits the script. Each option is a directive, or on the command line. */
  #sbatch(name: string, options: string[], lines: string[]): string {
    const { directives = [], typed = [] } = Object.groupBy(options.filter(Boolean), (option) =>
      option !== '-Q' && this.random.isLucky(0.7) ? 'directives' : 'typed',
    );
    this.files[`${name}.sh`] = [
      '#!/bin/bash',
      ...directives.map((option) => `#SBATCH ${option}`),
      `. ${this.#task} script ''`,
      // Slurm 22.05 alone does not pass -c on to steps, and its manual gives this remedy.
      '[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK',
      ...lines,
      '',
    ].join('\n');
    return ['sbatch', ...typed, `${name}.sh`].join(' ');
  }

  #plainJob(): string[] {
    const allocation = this.#allocation();
    const options = [...allocation.options, ...this.#jobOptions()];
    const actions = Array.from({ length: this.#upTo(3) }, () => this.#action(allocation));
    actions.splice(this.random.below(actions.length + 1), 0, ['pause']);
    const ending = this.#weighted([
      [36, () => this.#ending()],
      [1, () => this.#timeLimit(options)],
      [1, () => this.#requeue(options)],
    ]);
    const lines = ['echo "arguments $# $*"; echo error >&2; cat', ...actions.flat(), ...ending];
    const wait = this.isSlow ? [] : this.#maybe(0.1, '--wait');
    const variable = this.#maybe(
      0.1,
      'SBATCH_JOB_NAME=variable',
      'SBATCH_TIMELIMIT=45',
      'SBATCH_OUTPUT=variable.out',
      'umask 027;',
    );
    const command = this.#sbatch('job', ['-Q', ...options, ...wait], lines);
    return [[...variable, command, ...this.#maybe(0.2, 'a', '-n "b c"')].join(' '), 'echo "sbatch $?"'];
  }

  #action(allocation: Allocation): string[] {
    return this.#weighted([
      [12, () => this.#step(allocation)],
      [3, () => this.#concurrentSteps(allocation)],
      [3, () => this.#signal(allocation)],
      [1, () => [`srun ${this.#one('missing', './missing', `${this.folder}/input`)}; echo "missing $?"`]],
      [1, () => [`export EXTRA=exported; cd ${this.folder}/sub`]],
    ]);
  }

  /** Some ask for more than the job has. */
  #stepSize({ nodes, tasks, cpus, gpus, oneGpu }: Allocation): string[] {
    const shapes =
      nodes === 1
        ? [
            '',
            '',
            '-n 1',
            `-n ${this.#upTo(cpus + 1)}`,
            `--ntasks-per-node=${tasks}`,
            '-N 1 -n 1',
            `-O -n ${cpus + 1}`,
          ]
        : [
            '',
            '',
            '-N 1 -n 1',
            '-n 1',
            '-n 2',
            '-n 3',
            '-n 2 --ntasks-per-node=1',
            '-N 1 -n 1 -r 1',
            '-m cyclic',
            `-N 1 -n ${tasks}`,
            `-N 1 -n 1 -${this.#one('w', 'x')} $(scontrol show hostnames | ${this.#one('head', 'tail')} -n 1)`,
          ];
    const shape = this.#one(...shapes);
    const options = [
      ...this.#maybe(0.25, '-c 1', '-c 1', '-c 2'),
      ...this.#maybe(0.3, '--exact', '--exact', '--exclusive', '--overlap'),
      ...this.#maybe(
        0.2,
        '--mem=50',
        '--mem-per-cpu=20',
        '--mem=0',
        nodes === 1 ? '--mem=1000' : '--mem=100',
      ),
      ...this.#maybe(gpus ? 0.5 : 0.02, oneGpu, oneGpu, oneGpu.startsWith('--gres') ? '--gres=none' : oneGpu),
    ];
    // Slurm 22.05 does not overcommit the CPUs of an exact step.
    return [shape, ...options.filter((option) => !shape.startsWith('-O') || !/^--ex/.test(option))];
  }

  #stepOptions(label: string): string[] {
    return [
      ...this.#maybe(0.3, '-l'),
      ...this.#maybe(
        0.2,
        `-o ${label}.out`,
        `-o ${label}-%t.out`,
        `-o ${label}-%s-%2t-%n.out`,
        `-o j%J.step`,
      ),
      ...this.#maybe(0.1, `-e ${label}.err`, `-e ${label}-%t.err`),
      ...this.#maybe(0.1, '-J named'),
      ...this.#maybe(0.1, '--export=ALL,EXTRA=step', '--export=GIVEN', '--export=NONE'),
      ...this.#maybe(0.05, `-D ${this.folder}/sub`),
      ...this.#maybe(0.05, '-u', '-E', '-t 10'),
    ];
  }

  /** @returns the options of `srun` that it needs, and what each task does */
  #work(label: string): [options: string, commands: string] {
    const print = 'echo out $rank; echo err $rank >&2';
    return this.#weighted<[string, string]>([
      [5, () => ['', print]],
      [2, () => ['', `pause; ${print}`]],
      [2, () => ['', `${print}; exit $((${this.#one('3', 'rank', 'rank + 1', '2 * (rank == 0)')}))`]],
      [
        1,
        () => [
          '',
          `[ $rank != 0 ] || kill -${this.#one('TERM', 'KILL', 'USR1')} $$; exit ${this.#one('0', '1')}`,
        ],
      ],
      [
        2,
        () => [
          this.#one(
            `<${this.folder}/input`,
            '-i none',
            `-i ${this.folder}/input`,
            `-i 0 <${this.folder}/input`,
          ),
          'cat',
        ],
      ],
      [
        1,
        () => [
          '-K',
          `pause; [ $rank = 0 ] || linger ${label}.$rank; await $(seq -f .${label}.%g 1 $((SLURM_STEP_NUM_TASKS - 1))); exit 4`,
        ],
      ],
    ]);
  }

  #srun(size: string[]): string[] {
    const label = `step${this.#labels++}`;
    const [needed, commands] = this.#work(label);
    const options = [...size, ...this.#stepOptions(label), needed].filter(Boolean);
    const variable = this.#maybe(0.08, 'SLURM_LABELIO=1', 'SLURM_EXACT=1', 'SLURM_EXPORT_ENV=GIVEN');
    return [
      [...variable, 'srun', ...options, this.#task, label, `'${commands}'`].join(' '),
      `echo "${label} $?"`,
    ];
  }

  #step(allocation: Allocation): string[] {
    return this.#srun(this.#stepSize(allocation));
  }

  /** Two steps that fit the job together wait for each other. Two that do not must take turns. */
  #concurrentSteps({ nodes, cpus, gpus, memoryMiB, oneGpu }: Allocation): string[] {
    const label = `pair${this.#labels++}`;
    const takesGpu = gpus > 0;
    const overlaps = !takesGpu && this.random.isLucky(0.25);
    const takesMemory = !overlaps && memoryMiB > 0 && this.random.isLucky(0.4);
    const fits = overlaps || nodes > 1 || (cpus > 1 && gpus !== 1 && !takesMemory);
    const options = `-N 1 -n 1 -c 1 --mem=${takesMemory ? memoryMiB - 20 : 20} ${takesGpu ? oneGpu : '--gres=none'} ${overlaps ? '--overlap' : this.#one('--exact', '--exclusive')}`;
    // The first has begun before the second is started, which fixes their numbers.
    const first = fits ? `await .${label}b` : `sleep 1; mark .${label}end`;
    const second = fits ? `mark .${label}b` : `[ -e $here/.${label}end ] || echo too early`;
    return [
      `srun ${options} ${this.#task} ${label}a 'mark .${label}a; pause; ${first}' &`,
      `await .${label}a`,
      `srun ${options} ${this.#task} ${label}b '${second}'; echo "${label}b $?"`,
      `wait $!; echo "${label}a $?"`,
    ];
  }

  /** Those that get the signal leave a file. */
  #signal({ nodes }: Allocation): string[] {
    const label = `signal${this.#labels++}`;
    const signal = this.#one('USR1', 'USR2');
    const ranks = [...Array(nodes).keys()];
    const ofRanks = (name: string) => ranks.map((rank) => `${name}.${rank}`).join(' ');
    const [send, awaited] = this.random.pick([
      [`scancel -s ${signal} $SLURM_JOB_ID`, ofRanks(label)],
      [`scancel -s ${signal} $SLURM_JOB_ID.$step`, ofRanks(label)],
      [`scancel -b -s ${signal} $SLURM_JOB_ID`, `${label}.script`],
      [`(trap '' ${signal}; scancel -f -s ${signal} $SLURM_JOB_ID)`, `${label}.script ${ofRanks(label)}`],
      [`kill -${signal} $!`, ofRanks(label)],
      ['kill -TERM $!; wait $!', ''],
      ['scancel $SLURM_JOB_ID.$step; wait $!', ''],
      ['scancel -s TERM $SLURM_JOB_ID; wait $!', ''],
    ]);
    const commands = `trap "mark ${label}.$rank" ${signal}; echo $SLURM_STEP_ID >$here/.${label}.$rank; until [ -e $here/.${label}.end ]; do sleep 0.1; done 2>/dev/null`;
    return [
      `trap 'mark ${label}.script' ${signal}`,
      `srun -N ${nodes} -n ${nodes} --ntasks-per-node=1 ${this.#task} ${label} '${commands}' &`,
      `await ${ofRanks(`.${label}`)}; pause; sleep 0.3; step=$(cat $here/.${label}.0)`,
      send,
      ...(awaited ? [`await ${awaited}; sleep 0.5 2>/dev/null; mark .${label}.end; wait $!`] : []),
      `echo "${label} $?"`,
    ];
  }

  #ending(): string[] {
    const cancel = 'scancel $SLURM_JOB_ID & while :; do sleep 0.1; done 2>/dev/null';
    return this.#weighted([
      [8, () => []],
      [3, () => [`exit ${this.#one('1', '2', '137', '255')}`]],
      [1, () => [`kill -${this.#one('TERM', 'KILL', 'ALRM')} $$`]],
      [1, () => ['set -e', 'srun sh -c "exit 9"', 'echo unreachable']],
      [1, () => [cancel]],
      [1, () => [`trap 'mark terminated; exit ${this.#one('0', '5')}' TERM`, cancel]],
      [1, () => [`srun -N 1 -n 1 ${this.#task} left 'linger left' &`, 'await .left']],
    ]);
  }

  #timeLimit(options: string[]): string[] {
    this.isSlow = true;
    options.push(...this.#maybe(0.7, '--signal=B:USR1@30', '--signal=USR1@30'));
    return [
      'scontrol update JobId=$SLURM_JOB_ID TimeLimit=1',
      `trap 'mark warned.script' USR1`,
      `srun -N 1 -n 1 ${this.#task} last 'trap "mark warned.step" USR1; sleep 600 & until wait; do :; done' &`,
      'until wait; do :; done; sleep 600',
    ];
  }

  #requeue(options: string[]): string[] {
    this.isSlow = true;
    options.push('--requeue');
    return [
      `echo "run \${SLURM_RESTART_COUNT:-0}"`,
      // The second run must not find the marks of the first.
      '[ -n "$SLURM_RESTART_COUNT" ] || { rm -f $here/{.pair,.step,.signal,signal}*; scontrol requeue $SLURM_JOB_ID; exec sleep 600; }',
    ];
  }

  #arrayOption(): string {
    return `--array=${this.#one('0-2', '1-3', '1,3', '1-5:2', '2', '1-2,7', '3,1')}${this.#one('', '', '%1', '%2')}`;
  }

  #array(): string[] {
    const own = `\${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID`;
    const lines = [
      'pause; echo "element $SLURM_ARRAY_TASK_ID"',
      ...this.#maybe(0.3, `srun -o j%A_%a-%s.step ${this.#task} step 'echo $SLURM_ARRAY_TASK_ID'`),
      ...this.#maybe(
        0.5,
        'exit $((SLURM_ARRAY_TASK_ID % 3))',
        `[ $SLURM_ARRAY_TASK_ID != 1 ] || { scancel ${own}; exec sleep 600; }`,
      ),
    ];
    const options = [this.#arrayOption(), ...this.#jobOptions(true), ...this.#maybe(0.3, '-c 2', '--mem=50')];
    if (this.random.isLucky(0.75))
      return [this.#sbatch('job', ['-Q', ...options, ...this.#maybe(0.3, '-W')], lines), 'echo "sbatch $?"'];
    return [
      `id=$(${this.#sbatch('job', ['--parsable', '--hold', ...options], lines)})`,
      `scancel \${id}_${this.#one('1', '3')} 2>/dev/null`,
      'scontrol release $id 2>/dev/null',
    ];
  }

  /** The later job depends on earlier ones, which may still be held at its submission. */
  #dependencies(): string[] {
    const earlier = ['a', 'b'].slice(0, this.#upTo(2));
    const isCorresponding = this.random.isLucky(0.2);
    const isHeld = this.random.isLucky(0.6);
    const submissions = earlier.map((name) => {
      const isArray = isCorresponding || this.random.isLucky(0.2);
      const options = [
        '--parsable',
        isHeld ? '-H' : '',
        isArray ? '-a 1-2' : '',
        `-J ${name}-${this.folder.split('/').at(-1)}`,
      ];
      const ending = isArray ? this.#maybe(0.5, 'exit $((SLURM_ARRAY_TASK_ID - 1))') : this.#ending();
      const lines = [
        'pause',
        `mark ${name}$SLURM_ARRAY_TASK_ID.ran`,
        ...ending.filter((line) => !/left/.test(line)),
      ];
      return `${name}=$(${this.#sbatch(name, options, lines)})`;
    });
    const kind = () =>
      isCorresponding ? 'aftercorr' : this.#one('afterok', 'afterok', 'afternotok', 'afterany', 'after');
    const [dependency, ...more] = this.#weighted([
      [3, () => [`${kind()}:${earlier.map((name) => `$${name}`).join(':')}`]],
      [3, () => [earlier.map((name) => `${kind()}:$${name}`).join(this.#one(',', '?'))]],
      [1, () => ['singleton', `-J a-${this.folder.split('/').at(-1)}`]],
    ]);
    // Only then is it certain which jobs have run before.
    const isLast = !/\?|after:|aftercorr|singleton/.test(dependency);
    const options = [
      '-Q',
      ...more,
      isCorresponding ? '-a 1-2' : '',
      ...this.#maybe(0.4, '--kill-on-invalid-dep=yes'),
    ];
    const command = this.#sbatch('later', options, [isLast ? 'echo *.ran' : 'echo ran']);
    const release = (name: string) =>
      `${this.random.isLucky(0.15) ? 'scancel' : 'scontrol release'} $${name}`;
    return [
      ...submissions,
      command.replace('sbatch', () => `sbatch -d "${dependency}"`),
      'echo "sbatch $?"',
      ...(isHeld ? earlier.map(release) : []),
    ];
  }

  #interactive(): string[] {
    const allocation = this.#allocation();
    if (this.random.isLucky(0.5)) return this.#srun(allocation.options);
    this.files['session.sh'] = [
      `. ${this.#task} script ''`,
      '[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK',
      ...this.#step(allocation),
      'pause',
      ...this.#maybe(0.3, 'exit 3'),
      '',
    ].join('\n');
    return [`salloc ${allocation.options.join(' ')} bash session.sh`, 'echo "salloc $?"'];
  }
}

export function generateCase(seed: number, number: number): Case {
  const writer = new CaseWriter(new SeededRandom(seed, number), `${CASES_FOLDER}/${number}`);
  const submission = `${writer.submission().join('\n')}\n`;
  const { files, isSlow, hasGpus } = writer;
  return {
    number,
    files: { ...files, 'submit.sh': submission },
    isSlow,
    canMove: !hasGpus && !isSlow && Object.values(files).concat(submission).join().includes('pause'),
  };
}
