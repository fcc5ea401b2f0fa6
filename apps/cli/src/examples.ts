import type { Argument, Command, Option } from 'commander';
import { leavesOf } from './command-tree.js';

const ID = '0199f3a2-7c41-7d2e-9b1a-5f0c2e8d4a11';

/** Commands whose use is not plain from their arguments. What is not here gets an example made of its arguments. */
const EXAMPLES: Readonly<Record<string, readonly string[]>> = {
  up: [
    'drvs up --nodes 6 --port 8080 --detach',
    'drvs up --data /srv/drvs --no-demo',
    'drvs up --listen 0.0.0.0',
  ],
  down: ['drvs down --purge --yes'],
  apply: ['drvs apply -f cluster.yaml --dry-run', 'drvs apply -f cluster.yaml --prune'],
  login: ['drvs login https://drvs.example.org', 'drvs login https://10.0.0.5:3000 --ca authority.crt'],
  upgrade: ['drvs upgrade', 'drvs upgrade --apply --run ./install-agent'],
  'node label': ['drvs node label node1 rack=a1 ssd=yes old-'],
  'node trait add': ['drvs node trait add node1 ssd rack=r1'],
  'node trait remove': ['drvs node trait remove node1 ssd'],
  'node taint': ['drvs node taint node1 use=teaching:NoSchedule', 'drvs node taint node1 use-'],
  'node power set': ['drvs node power set node1 --driver none'],
  'quarantine adopt': ['drvs quarantine adopt aula', 'drvs quarantine adopt --all'],
  'device enable': ['drvs device enable node1/block:scratch'],
  'device disable': ['drvs device disable node1/block:scratch'],
  'drvm attach': ['drvs drvm attach aula node1/block:scratch'],
  'drvm detach': ['drvs drvm detach aula node1/block:scratch'],
  'drvm candidates': ['drvs drvm candidates --tenant fisica --cpu 1 --memory 1Gi'],
  'drvm explain': ['drvs drvm explain --tenant fisica --cpu 1 --memory 1Gi'],
  'drvm import': ['drvs drvm import drvms.csv --template curso --dry-run'],
  'image show': ['drvs image show tools'],
  'image delete': ['drvs image delete tools'],
  'folder remove': ['drvs folder remove /opt/software --tenant fisica'],
  'job partition set': ['drvs job partition set lab short --nodes node1,node2 --max-time 2h'],
  'job partition remove': ['drvs job partition remove lab short'],
  'job qos set': ['drvs job qos set lab urgent --priority 10 --max-running 2'],
  'job qos remove': ['drvs job qos remove lab urgent'],
  'job gpu-type set': ['drvs job gpu-type set lab a100 --gpus node1'],
  'job gpu-type remove': ['drvs job gpu-type remove lab a100'],
  'schedule create': ['drvs schedule create nightly consolidate --cron @daily'],
  'alert create': ['drvs alert create busy --metric node.cpu --above 90 --for 15m'],
  'alert change': ['drvs alert change busy --severity info'],
  'alert delete': ['drvs alert delete busy'],
  'webhook redeliver': [`drvs webhook redeliver ${ID} all-dead`],
  'setting set': ['drvs setting set operations.atOnce 64'],
  'setting unset': ['drvs setting unset operations.atOnce'],
  'sim protocols': ['drvs sim protocols --nodes 5 --events 2000 --seed 1'],
  'tenant set': ['drvs tenant set fisica weight=2'],
  'tenant create': ['drvs tenant create fisica cpu=4 memory=8Gi disk=100Gi'],
  'tenant quota': ['drvs tenant quota fisica cpu=8 disk=none'],
  'quota request': ['drvs quota request cpu=2 memory=4Gi --reason thesis'],
  'quota approve': [`drvs quota approve ${ID}`, `drvs quota approve ${ID} cpu=1 --answer temporary`],
  'quota refuse': [`drvs quota refuse ${ID} --reason full`],
  'tenant allow': ['drvs tenant allow fisica linux'],
  'tenant network': ['drvs tenant network fisica --outbound 10.1.0.7/32 --proxy http://10.1.0.7:3128'],
  'folder add': [
    'drvs folder add /opt/software --tenant fisica',
    'drvs folder add /scratch/fisica --writable --tenant fisica',
  ],
  'tenant deny': ['drvs tenant deny fisica linux'],
  'tenant member add': ['drvs tenant member add fisica ana --role tenant-admin'],
  'user import': ['drvs user import participants.csv --tenant fisica --dry-run'],
  'user create': ['drvs user create ana --tenant fisica --role tenant-admin'],
  'user set': ['drvs user set ana --email ana@example.org --expires 180d'],
  'user restrict': ['drvs user restrict bruno carla', 'drvs user restrict --course-accounts --dry-run'],
  'user allow-link': ['drvs user allow-link bruno'],
  'user recover': ['drvs user recover admin'],
  'session list': ['drvs session list --user ana'],
  'session end': ['drvs session end --all --user ana'],
  'token create': [
    'drvs token create nightly --tenant fisica --role member --expires 30d',
    'drvs token create ci --drvm lab --access use',
  ],
  'drvm create': [
    'drvs drvm create aula --tenant fisica --cpu 2 --memory 1Gi --disk 8Gi --nodes 2',
    'drvs drvm create aula --tenant fisica --cpu 2 --memory 1Gi --nodes node1,node2 --dry-run',
    'drvs drvm create alumno --tenant fisica --cpu 0.5 --memory 1Gi --count 30',
    'drvs drvm create --tenant fisica --from course.json',
  ],
  'drvm owner': ['drvs drvm owner aula ana', 'drvs drvm owner aula --none'],
  'drvm share': [
    'drvs drvm share aula bruno --access use',
    'drvs drvm share aula group:tutors',
    'drvs drvm share hpc department:chemistry',
  ],
  'course create': [
    'drvs course create redes --template curso --roster participants.csv --dry-run',
    'drvs course create redes --template curso --roster participants.csv --teams --mail --language es',
  ],
  'course software': [
    'drvs course software redes pandas matplotlib R',
    'drvs course software redes --file environment.yml',
  ],
  'lti register': [
    'drvs lti register moodle --kind moodle --site https://campus.example.org --client-id Xq3v8L',
  ],
  'lti remove': ['drvs lti remove moodle'],
  'lti show': ['drvs lti show redes'],
  'lti sync': ['drvs lti sync redes'],
  'lti unlink': ['drvs lti unlink redes'],
  'course quota': ['drvs course quota bruno 60', 'drvs course quota bruno off'],
  'assignment return': ['drvs assignment return redes tp1 ana notes.pdf --comment Passed'],
  'environment build': [
    'drvs environment build statistics pandas matplotlib R',
    'drvs environment build statistics --file environment.yml',
  ],
  'environment assign': ['drvs environment assign aula statistics'],
  'course sync': ['drvs course sync redes --roster participants.csv'],
  'course invite': ['drvs course invite redes', 'drvs course invite redes ana --mail'],
  'course hand-out': ['drvs course hand-out redes tp1 --to /home'],
  'course collect': ['drvs course collect redes /home/tp1 --output work.zip'],
  'course extend': ['drvs course extend redes --by 14d'],
  'group create': ['drvs group create tutors ana bruno --tenant fisica'],
  'group show': ['drvs group show tutors'],
  'group add': ['drvs group add tutors carla'],
  'group remove': ['drvs group remove tutors carla'],
  'group delete': ['drvs group delete tutors'],
  'tenant self-service': [
    'drvs tenant self-service fisica drvms=2 memory=2Gi',
    'drvs tenant self-service fisica off',
  ],
  'drvm resize': [
    'drvs drvm resize aula cpu=4 memory=2Gi',
    'drvs drvm resize aula nodes=+node3,-node2 --dry-run',
  ],
  'guest set': ['drvs guest set web --shutdown-timeout 5m', 'drvs guest set web --disk-bus virtio'],
  'guest list': ['drvs guest list web'],
  'guest restart': ['drvs guest restart web'],
  'guest reset': ['drvs guest reset web'],
  'guest export': ['drvs guest export web --output web.qcow2'],
  'image capture': ['drvs image capture course web'],
  'drvm rules': ['drvs drvm rules aula', 'drvs drvm rules aula anti-affinity=banco require=ssd tolerate='],
  'drvm suspend': ['drvs drvm suspend aula'],
  'drvm resume': ['drvs drvm resume aula'],
  'drvm stop': ['drvs drvm stop aula', 'drvs drvm stop lab banco'],
  'drvm snapshot': ['drvs drvm snapshot aula --name monday'],
  'drvm delete-snapshot': ['drvs drvm delete-snapshot aula monday'],
  'image import': ['drvs image import tools tools.tar.gz --tenant fisica'],
  'image pull': ['drvs image pull base registry.example.org/library/debian:12'],
  'image build': ['drvs image build science --from base --run /opt/setup.sh --env LANG=C.UTF-8'],
  'backup create': ['drvs backup create aula', 'drvs backup create --all --verify'],
  'backup verify': ['drvs backup verify aula'],
  'backup restore': [
    'drvs backup restore aula',
    'drvs backup restore aula --as aula2',
    'drvs backup restore --lost',
  ],
  'backup repository set': ['drvs backup repository set /srv/backups/drvs'],
  'backup schedule': ['drvs backup schedule @daily --keep-daily 14', 'drvs backup schedule off'],
  'drvm snapshots': ['drvs drvm snapshots aula'],
  'drvm restore': ['drvs drvm restore aula monday'],
  'drvm move-device': ['drvs drvm move-device aula node1/block:scratch node3/block:spare'],
  'drvm network': [
    'drvs drvm network aula',
    'drvs drvm network aula --outbound internet --publish node1:8080:80',
    'drvs drvm network aula --no-outbound --unpublish node1:8080',
    'drvs drvm network lab --address auto --open 443 --open 5432@10.1.0.0/16',
  ],
  'drvm limits': [
    'drvs drvm limits aula',
    'drvs drvm limits aula --cpus 0-3 --disk-rate 50',
    'drvs drvm limits aula --disk-rate default',
  ],
  'drvm rotate-keys': ['drvs drvm rotate-keys aula'],
  'drvm mend': ['drvs drvm mend aula'],
  'node maintain': [
    'drvs node maintain --all --reboot --drain-within 8h --then end',
    'drvs node maintain node1 node2 node3 --rolling --run ./update.sh',
    'drvs node maintain node1 node2 --parallel 2 --power-cycle',
  ],
  'op continue': ['drvs op continue 0192f3a0-0000-7000-8000-000000000000 node1'],
  'mail test': ['drvs mail test ana@example.org'],
  'webhook create': ['drvs webhook create https://hooks.example.org/drvs --events drvm.*,node.down'],
  usage: ['drvs usage --by drvm --csv', 'drvs usage --from 2026-11-01 --to 2026-12-01'],
  'plan what-if': [
    'drvs plan what-if --without-nodes node3 --planner balance',
    'drvs plan what-if --load 150% --more-nodes 2 --like node1',
    'drvs plan what-if --more-drvms 30 --tenant fisica --cpu 0.5 --memory 256Mi',
  ],
  'node power': ['drvs node power node3 off'],
  'node inventory': [
    'drvs node inventory node1',
    'drvs node inventory node1 set cpu.reserved=500 cpu.ratio=1.5',
  ],
  'policy set': [
    'drvs policy set balance=automatic hotUtilisation=0.75',
    'drvs policy set power.nodesMin=2 hotUtilisation=',
  ],
  'drvm lease': [
    'drvs drvm lease aula --until 2030-12-20 --keep 14d',
    'drvs drvm lease aula --for 30d --idle stop:2h',
  ],
  'template change': ['drvs template change curso --memory 1Gi --unset require'],
  'template create': ['drvs template create curso --tenant fisica --cpu 0.5 --memory 1Gi'],
  'batch submit': [
    'drvs batch submit nightly render.wasm --frame 12',
    'drvs batch submit nightly --each --node node2 /render.wasm --frame',
  ],
  'batch get': ['drvs batch get nightly 12'],
  run: [
    'drvs run aula python3 fit.py one two',
    'drvs run aula --detach --node node2 --env MODE=fast ./simulate.sh',
  ],
  console: ['drvs console aula', 'drvs console aula --attach 1', 'drvs console aula top'],
  'job loans': ['drvs job loans lab'],
  'app list': ['drvs app list lab'],
  'app open': [
    'drvs app open lab jupyterlab',
    'drvs app open lab jupyterlab --cpu 4 --memory 16Gi --gpus 1 --time 4h',
    'drvs app open lab desktop',
    'drvs app open lab 8050',
  ],
  'app add': ['drvs app add tensorboard --title TensorBoard --port 6006 --command start-tensorboard.sh'],
  'app remove': ['drvs app remove tensorboard'],
  'app stop': ['drvs app stop lab jupyterlab'],
  'ssh-key add': ['drvs ssh-key add ~/.ssh/id_ed25519.pub'],
  'ssh-key remove': ['drvs ssh-key remove ana@laptop'],
  'assignment create': ['drvs assignment create redes tp1 tp1/. --due 2030-04-12T18:00'],
  'assignment show': ['drvs assignment show redes tp1'],
  'assignment extend': ['drvs assignment extend redes tp1 ana --due 2030-04-15T18:00'],
  'assignment collect': ['drvs assignment collect redes tp1'],
  'assignment delete': ['drvs assignment delete redes tp1'],
  'port-forward': ['drvs port-forward lab 8888', 'drvs port-forward lab 2222:22 0:8080 --pid 12'],
  ps: ['drvs ps aula'],
  kill: ['drvs kill aula 12 INT'],
  migrate: ['drvs migrate aula 12 --to node2'],
  logs: ['drvs logs aula 12 --follow'],
  'job import': [
    'drvs job import lab /etc/slurm/slurm.conf',
    'drvs job import lab slurm.conf gres.conf accounts.cfg qos.txt --yes',
  ],
  'job policy': [
    'drvs job policy lab --default-time 1h --max-time 3d --max-cpus 16 --licenses matlab:5',
    'drvs job policy lab --max-cpus none',
  ],
  'account limit': [
    'drvs account limit lab --disk 50Gi',
    'drvs account limit lab ana --disk 200Gi',
    'drvs account limit lab ana --disk none',
  ],
  'account retire': ['drvs account retire lab ana'],
  'account transfer': ['drvs account transfer lab ana'],
  'job submit': ['drvs job submit lab job.sh', 'drvs job submit lab job.sh --mem=2G --array=1-30 --wait'],
  'job again': ['drvs job again lab 12', 'drvs job again lab 12 --mem=200M'],
  'service add': [
    'drvs service add lab web --port 8000 -- python3 -m http.server 8000',
    'drvs service add lab db --share optics --memory 2Gi -- /usr/lib/postgresql/15/bin/postgres -D db -h 0.0.0.0 -k /tmp',
  ],
  'crontab set': ['drvs crontab set lab crontab.txt'],
  'project set': [
    'drvs project set lab optics --members ana,beto --cpu-hours 5000',
    'drvs project set lab optics --add carla',
    'drvs project set lab physics --shares 40 --max-cpus 512 --coordinators pia',
    'drvs project set lab optics --parent physics --groups optics-lab',
  ],
  'reservation set': [
    'drvs reservation set lab workshop --start 2027-03-02T14:00 --length 3h --node-count 2 --projects optics',
    'drvs reservation set lab redes --start 2027-03-02T14:00 --length 2h --weekly yes --course redes',
  ],
  runs: ['drvs runs aula --limit 5'],
  output: ['drvs output aula', 'drvs output aula 3'],
  cp: [
    'drvs cp results.csv notes.txt aula:',
    'drvs cp -r aula:data backup',
    'drvs cp --zip aula:/home/shared data.zip',
  ],
  edit: ['drvs edit aula:data/notes.txt'],
  'op list': ['drvs op list --drvm aula --state failed'],
  top: ['drvs top aula'],
  events: ['drvs events --follow', 'drvs events --since 120 --json'],
  audit: ['drvs audit --verify', 'drvs audit --archive 365d'],
  completion: ['drvs completion bash'],
  'sim day': ['drvs sim day --nodes 20 --hours 1 --json'],
};

/** The examples of `drvs --help`. */
export const FIRST_STEPS = [
  'drvs login https://drvs.example.org',
  'drvs home',
  'drvs app open lab jupyterlab',
  'drvs job submit lab job.sh',
];

/** What an argument or option of this name is given in an example. */
const VALUES: Readonly<Record<string, string>> = {
  drvm: 'aula',
  node: 'node1',
  nodes: 'node1',
  department: 'fisica',
  user: 'ana',
  pid: '12',
  job: '12',
  project: 'optics',
  reservation: 'workshop',
  service: 'web',
  guest: 'guest1',
  id: ID,
  to: 'node2',
  from: 'node1',
  url: 'https://drvs.example.org',
  amounts: 'cpu=2 memory=1Gi',
  quota: 'cpu=4',
  labels: 'rack=a1',
  role: 'member',
  cpu: '2',
  memory: '1Gi',
  disk: '8Gi',
  file: 'drvs.csv',
  duration: '1h',
  expires: '1h',
  seconds: '60',
};

/** What `<name>` names, by the group of its command. */
const NAMES: Readonly<Record<string, string>> = {
  drvm: 'aula',
  node: 'node1',
  tenant: 'fisica',
  user: 'ana',
  token: 'nightly',
  template: 'curso',
  environment: 'statistics',
  course: 'redes',
  schedule: 'nightly',
  webhook: 'pager',
};

/** One line or more that a user may type; every one is parsed by the tests. */
export function examplesOf(path: string, command: Command): readonly string[] {
  return EXAMPLES[path] ?? [made(path, command)];
}

/** Without the example that is made by filling in the usage line. */
export const writtenExamplesOf = (path: string): readonly string[] => EXAMPLES[path] ?? [];

/** Appends the examples to the help of every command. */
export function addExamples(program: Command): void {
  for (const { path, command } of leavesOf(program)) {
    command.addHelpText('after', () => {
      const lines = examplesOf(path, command).map((line) => `  ${line}`);
      return `\n${lines.length === 1 ? 'Example' : 'Examples'}:\n${lines.join('\n')}`;
    });
  }
}

function made(path: string, command: Command): string {
  const group = path.split(' ')[0] ?? '';
  const words = command.registeredArguments
    .filter(({ required }) => required)
    .map((argument) => argumentValue(argument, group));
  const options = command.options
    .filter(({ mandatory, defaultValue }) => mandatory && defaultValue === undefined)
    .map((option) => `${option.long} ${optionValue(option, group)}`);
  return ['drvs', path, ...words, ...options].join(' ');
}

function argumentValue(argument: Argument, group: string): string {
  const name = argument.name();
  const known = VALUES[name] ?? NAMES[name === 'name' ? group : name];
  // An argument that names its choices: <on|off>.
  return argument.argChoices?.[0] ?? known ?? name.split('|')[0] ?? name;
}

function optionValue(option: Option, group: string): string {
  const name = option.attributeName();
  const placeholder = /<([\w-]+)>/.exec(option.flags)?.[1] ?? name;
  return option.argChoices?.[0] ?? VALUES[name] ?? VALUES[placeholder] ?? NAMES[group] ?? placeholder;
}
