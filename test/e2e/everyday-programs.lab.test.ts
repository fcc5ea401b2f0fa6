// Programs that people leave open in tmux. Two people have them all open through a drain of each node and a suspension.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from '@jest/globals';
import { succeed } from '../support/drvm-files.js';
import { describeAsRoot, describeWith } from '../support/requirements.js';
import { eventually } from '../support/stack.js';
import { folder, run, SLOW_MS, setUpSite, stack } from './interactive/site.js';

const GATE = 'until [ -e ../go ]; do sleep 1; done';
const PYTHON = '/usr/bin/python3 -q';

/** Each step types a line, or a key in angle brackets, and may wait for a text. The moves fall between `before` and `after`. */
const CASES = {
  'vim keeps unsaved text': {
    before: [
      ['vim notes', '"notes"'],
      ['ifirst', 'INSERT'],
    ],
    after: [['second'], ['<Escape>'], [':wq'], ['paste -s -d+ notes', 'first +second']],
  },
  'git finishes a commit whose message is being edited': {
    before: [
      ['git init -q; git config user.name a; git config user.email a@example.org; touch f; git add f'],
      ['GIT_EDITOR=vim git commit -a', 'COMMIT_EDITMSG'],
    ],
    after: [
      ['isubject'],
      ['<Escape>'],
      [':wq', '1 file changed'],
      ['git log --format=%s-%an | cat', 'subject-a'],
    ],
  },
  'a parallel make finishes': {
    before: [
      [
        `printf 'all: a b c\\na b c:\\n\\t@echo began-$@; ${GATE}; touch $@\\n' >Makefile; make -j2`,
        'began-b',
      ],
    ],
    after: [['ls ? | paste -s -d+', 'a+b+c']],
  },
  'R keeps its variables and temporary files': {
    before: [
      ['R -q --no-save', '>'],
      ['x <- 41; f <- tempfile(); saveRDS(x, f); cat(x * 2)', '82'],
    ],
    after: [['cat(x * readRDS(f))', '1681']],
  },
  'ssh-agent keeps a key': {
    before: [
      ["eval $(ssh-agent); ssh-keygen -q -t ed25519 -N '' -f key; ssh-add key; rm key", 'Identity added'],
    ],
    after: [['ssh-add -l', '(ED25519)']],
  },
  'a coprocess responds': {
    before: [['coproc { while read n; do echo $((n * 3)); done; }', '[1]']],
    after: [[`echo 111 >&\${COPROC[1]}; read -u \${COPROC[0]} n; echo $n`, '333']],
  },
  'sort merges its temporary files': {
    before: [
      [
        `{ seq 200000; echo half-$((1 + 1)) >&2; ${GATE}; seq 200001 300000; } | sort -rn -S 1M | tac | cmp - <(seq 300000); echo code-$?`,
        'half-2',
      ],
    ],
    after: [['', 'code-0']],
  },
  'a web server on localhost responds': {
    before: [
      ['echo page-$((6 * 7)) >page; /usr/bin/python3 -um http.server -b 127.0.0.1 8123 &', 'Serving HTTP'],
    ],
    after: [['curl -s --noproxy "*" 127.0.0.1:8123/page', 'page-42']],
  },
  'a stopped job continues': {
    before: [
      [PYTHON, '>>>'],
      ['x = 12; x * 7', '84'],
      ['<C-z>', 'Stopped'],
    ],
    after: [['fg'], ['x * x', '144']],
  },
  'script records on': {
    before: [['script -q log'], ['echo one-$((1))', 'one-1']],
    after: [
      ['echo two-$((2))', 'two-2'],
      ['exit', 'exit'],
      ["echo lines-$(grep -ac -e '[o]ne-1' -e '[t]wo-2' log)", 'lines-2'],
    ],
  },
  'tail follows a rotated log': {
    before: [['echo old-$((1)) >log; tail -F log &', 'old-1']],
    after: [['mv log log.1; echo new-$((2)) >log', 'new-2']],
  },
  'a pool of processes keeps its shared memory': {
    before: [
      [PYTHON, '>>>'],
      [
        'import multiprocessing as m; v = m.Value("i", 20); q = m.Manager().Queue(); q.put(3); p = m.Pool(2); p.apply(pow, (9, 3))',
        '729',
      ],
    ],
    after: [['p.apply(pow, (v.value, q.get()))', '8000']],
  },
  'a transaction of sqlite3 commits': {
    before: [
      ['sqlite3 db', 'sqlite>'],
      ['create table t(n); begin; insert into t values (500); select n + 1 from t;', '501'],
    ],
    after: [['insert into t values (55); commit;'], ['.quit'], ["sqlite3 db 'select sum(n) from t'", '555']],
  },
  'wait gets the exit code of a child under timeout': {
    before: [[`timeout 1h sh -c '${GATE}; exit 7' &`, '[1]']],
    after: [['wait $!; echo code-$?', 'code-7']],
  },
  'top and less respond to keys': {
    before: [['top -d 5; seq 500 | less', 'PID']],
    after: [
      ['<q>', ':'],
      ['<G>', '500'],
    ],
  },
  'an archive that is being compressed is whole': {
    before: [
      [
        `{ seq 90000; echo half-$((1 + 1)) >&2; ${GATE}; seq 90001 99999; } | xz -0 -T2 >a.xz; xzcat a.xz | cmp - <(seq 99999); echo code-$?`,
        'half-2',
      ],
    ],
    after: [['', 'code-0']],
  },
  'a lock passes to the second person, who waits for it': {
    user: 'beto',
    before: [['(echo waits-$((1)); flock ../shared.lock cat ../order)', 'waits-1']],
    after: [['', 'holder-1']],
  },
};
const names = Object.keys(CASES);

async function perform(name: string, phase: 'before' | 'after') {
  const { user = 'ana' } = CASES[name];
  const session = `case${names.indexOf(name)}`;
  const remote = (script: string) => {
    writeFileSync(join(folder, 'script'), script);
    return run('ssh lab@drvs bash <script', user);
  };
  if (phase === 'before') await remote(`mkdir ${session}; tmux new -d -s ${session} -x 200 -c ~/${session}`);
  for (const [line, text] of CASES[name][phase]) {
    const key = /^<(.+)>$/.exec(line)?.[1];
    const send = `tmux send-keys -t ${session}:`;
    await remote(
      key ? `${send} ${key}; sleep 1` : `${send} -l -- "$(cat <<'END'\n${line} \nEND\n)"; ${send} Enter`,
    );
    if (text === undefined) continue;
    await eventually(`${name}: ${text}`, async () => {
      expect(await remote(`tmux capture-pane -p -t ${session}:`)).toContain(text);
      return true;
    });
  }
}

describeAsRoot('Everyday programs in tmux', () => {
  describeWith(
    'ssh',
    'sqlite3',
    'vim',
    'r',
    'curl',
    'ps',
    'compressors',
    'debian-sources',
  )('after two drains and a suspension', () => {
    let isDisturbed = false;
    setUpSite();
    beforeAll(async () => {
      await stack.json('drvm', 'share', 'lab', 'beto', '--access', 'use');
      const holder = 'until [ -e go ]; do sleep 1; done; echo holder-1 >order';
      await run(`ssh lab@drvs 'nohup flock shared.lock sh -c "touch held; ${holder}" >/dev/null 2>&1 &'
          ssh lab@drvs 'until [ -e held ]; do sleep 0.1; done'`);
      for (const name of names) await perform(name, 'before');
      for (const _ of ['first', 'second']) {
        const [{ node }] = await stack.list('drvms/lab/processes');
        await stack.json('node', 'drain', node);
        expect(await stack.list('drvms/lab/processes')).not.toContainEqual(expect.objectContaining({ node }));
        await stack.json('node', 'restore', node, '--mode', 'stay');
      }
      await succeed(stack, 'drvms/lab/suspend');
      await run('ssh lab@drvs touch go');
      isDisturbed = true;
    }, SLOW_MS);

    test.each(names)('%s', (name) => {
      expect(isDisturbed).toBe(true);
      return perform(name, 'after');
    });
  });
});
