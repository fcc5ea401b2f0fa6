// A session is a function of the seed and its number. programs/sessions/steps.py defines the steps.
import { SeededRandom } from '../../../libs/drvmm-core/src/simulation/seeded-random.js';

export const FORMS = ['task', 'job', 'ssh -T', 'ssh -tt'] as const;
export const PAUSES = 2;
const PLACES = ['home', 'home', 'tmp', 'tmp', 'shm'];
const MAX_ACTORS = 5;
const PROGRAM = '/usr/bin/python3 -S ../session.py';
const FOREGROUND = ['%', '%', '% | cat', 'flock guard %', 'timeout --foreground 1h %'];
const BACKGROUND = [
  'nohup % &',
  'nohup flock guard % &',
  '(% &);',
  'setsid -f %;',
  'set -m; true | nohup % & disown;',
];
/** bindfs cannot serve an open file that has lost its name, and takes two hard links for two files. */
const UNFIT_FOR_VIEWS = /^\d+ (remove|replace|rename|link|temporary|remake) /;

export interface Session {
  readonly number: number;
  readonly form: (typeof FORMS)[number];
  /** The shell line that starts the steps. */
  readonly line: string;
  /** The SSH client leaves before the first step. */
  readonly logsOut: boolean;
  /** The SSH client types half a line before each pause, and the rest after it. */
  readonly types: boolean;
  readonly steps: readonly string[];
}

function generateSteps(random: SeededRandom, isOnViews: boolean): string[] {
  const one = (choices: string) => random.pick(choices.split(' '));
  // Most steps of a session meet at one file, one folder and one database.
  const [usualPlace, journal] = [isOnViews ? 'home' : random.pick(PLACES), one('wal wal delete')];
  const place = () => (random.isLucky(0.85) ? usualPlace : random.pick(PLACES));
  const file = () => `${place()}/${one('d/a d/a d/a d/a d/b c')}`;
  const weighted: [number, () => string][] = [
    [
      6,
      () =>
        `lock ${file()} ${one('posix posix flock ofd')} ${one('write write write read read free')} ${one('0 1 2')}`,
    ],
    [3, () => `map_file ${file()} ${one('shared shared private')}`],
    [3, () => `${one('dup write close')} ${file()}`],
    [1, () => `reopen ${file()} ${one('write append')}`],
    [2, () => `${one('remove replace')} ${file()}`],
    [2, () => `${one('rename rename link')} ${usualPlace}/d/a ${usualPlace}/${one('d/b c')}`],
    [1, () => `temporary ${file()} ${one('tmpfile tmpfile memfd')}`],
    [2, () => `${one('chdir chdir chdir hold_folder')} ${place()}/d`],
    [2, () => `remake ${place()}/d ${one('remove remove rename')}`],
    [3, () => `sqlite ${place()} ${journal} ${one('insert write write read commit')}`],
    [3, () => `send ${one('pipe fifo pair unix tcp')} ${place()}`],
    [1, () => `type_keys ${one('half half line')}`],
    [1, () => `pid_files ${place()}`],
    [1, () => `zombie ${one('exited killed')}`],
    [1, () => `timer ${one('interval timerfd')}`],
    [1, () => `time_out ${one('poll sleep select')}`],
    [1, () => one('under_timeout pending_signal')],
  ];
  const verbs = weighted.flatMap(([weight, verb]) => Array(weight).fill(verb));
  let actors = 1;
  const step = () =>
    actors < MAX_ACTORS && random.isLucky(0.16)
      ? `${random.below(actors)} start ${actors++} ${one('child child orphan setsid daemon group leaderless')}`
      : `${random.below(actors)} ${random.pick(verbs)()}`;
  const some = (min: number, max: number) => Array.from({ length: min + random.below(max - min + 1) }, step);
  const stages = [
    [4, 10],
    [2, 5],
  ].map(([min, max]) => ({ steps: some(min, max), actors }));
  const last = some(1, 3);
  // Before each pause, one actor remembers a file, and one a child or its CPU time.
  const remembering = () => [
    random.pick([`open_again ${file()}`, `sqlite ${place()} ${journal} connect_again`]),
    one('signal_child signal_zombies cpu_clocks'),
  ];
  return stages
    .flatMap((stage) => [
      ...stage.steps,
      ...remembering().map((verb) => `${random.below(stage.actors)} ${verb}`),
      'pause',
    ])
    .concat(last)
    .map((line) => (isOnViews && UNFIT_FOR_VIEWS.test(line) ? line.replaceAll('home/', 'tmp/') : line));
}

/** @param isOnViews whether it runs on the nodes of pool-views.ts */
export function generateSession(seed: number, number: number, isOnViews = false): Session {
  const random = new SeededRandom(seed, number);
  const form = FORMS[number % FORMS.length];
  const isLogin = form.startsWith('ssh');
  const isBackground = random.isLucky(0.5);
  const logsOut = isLogin && isBackground && random.isLucky(0.7);
  const types = isLogin && !isBackground && random.isLucky(0.6);
  // With job control, each `sleep` would become the terminal's foreground group, which the session observes.
  const wait = `set +m; until [ -e ${logsOut ? 'paused-0' : 'done'} ]; do sleep 0.2; done`;
  const line = isBackground
    ? `${random.pick(BACKGROUND).replace('%', `${PROGRAM} >output 2>&1`)} ${wait}`
    : random.pick(FOREGROUND).replace('%', types ? `${PROGRAM} --typed` : PROGRAM);
  return { number, form, line, logsOut, types, steps: generateSteps(random, isOnViews) };
}
