// A file server in memory behind `node:fs/promises`, and a search over every order in which it can serve its clients' calls.
// As with NFS, a client remembers a missing name until it opens the folder, and keeps written bytes until it syncs or closes.
import { promises } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename, dirname } from 'node:path';

const MOUNT = /^\/simulated-pool\/(\d)(.*)$/;
const CALLS = ['open', 'readFile', 'writeFile', 'rename', 'rm', 'mkdir', 'readdir', 'readlink', 'symlink'];
/** The call fails without an effect, or its response is lost. */
const FAULTS = ['refused', 'unanswered'];

export const mountOf = (client: number) => `/simulated-pool/${client}`;
const withoutIds = (text) => text.replace(/[0-9a-f-]{36}/g, 'draft');
const fail = (code) => {
  throw Object.assign(new Error(code), { code, syscall: 'simulated' });
};

class Client {
  /** The calls and their results, which determine the state of its program. */
  history = '';
  /** The call that waits for the server. */
  next;
  onIdle = () => {};
  #calls = 0;
  #missing = new Set<string>();

  constructor(
    readonly name,
    readonly files: Map<string, { id?: string; data?: string }>,
  ) {}

  async #call(label, effect) {
    const fault = await new Promise((serve) => {
      this.next = { label, serve };
      this.onIdle();
    });
    this.#calls++;
    try {
      const result = fault === 'refused' ? undefined : effect();
      if (fault) fail('EIO');
      this.history += `${result?.id ?? result ?? ''};`;
      return result;
    } catch (error) {
      this.history += `${error.code};`;
      throw error;
    }
  }

  #find(path) {
    if (!this.files.has(path)) this.#missing.add(path);
    return this.#missing.has(path) ? fail('ENOENT') : this.files.get(path);
  }

  #put(path, inode) {
    if (!this.files.has(dirname(path))) fail('ENOENT');
    this.#missing.delete(path);
    this.files.set(path, inode);
    return inode;
  }

  #revalidate(folder) {
    for (const path of this.#missing) if (dirname(path) === folder) this.#missing.delete(path);
  }

  #children(folder) {
    return [...this.files.keys()].filter((path) => path !== folder && dirname(path) === folder).sort();
  }

  async open(path, flags = 'r') {
    if (flags === 'r') this.#revalidate(path);
    const create = () => this.#put(path, { id: `${this.name}.${this.#calls}`, data: '' });
    const inode =
      flags !== 'r' && (await this.#call(`open ${path}`, flags === 'wx' ? create : () => this.#find(path)));
    let cached = '';
    const sync = async () => {
      const text = cached;
      cached = '';
      // Nobody else reads a draft. An append arrives in two parts, so it can be torn.
      if (flags === 'wx') inode.data += text;
      else if (text)
        for (const part of [text.slice(0, 3), text.slice(3)])
          await this.#call(`write ${path}`, () => {
            inode.data += part;
          });
    };
    const writeFile = async (contents) => {
      cached += Buffer.from(contents).toString('latin1');
    };
    return { writeFile, sync, datasync: sync, chmod: async () => {}, [Symbol.asyncDispose]: sync };
  }

  async writeFile(path, contents) {
    const file = await this.open(path, 'wx');
    await file.writeFile(contents);
    await file.sync();
  }

  async readFile(path, encoding?) {
    const data = await this.#call(`read ${path}`, () => this.#find(path).data);
    return encoding ? data : Buffer.from(data, 'latin1');
  }

  readlink(path) {
    return this.readFile(path, 'utf8');
  }

  symlink(data, path) {
    return this.#call(`symlink ${path}`, () =>
      this.files.has(path) ? fail('EEXIST') : void this.#put(path, { data }),
    );
  }

  rename(from, to) {
    return this.#call(`rename ${from} ${to}`, () => {
      this.#put(to, this.#find(from));
      this.files.delete(from);
    });
  }

  mkdir(path) {
    return this.#call(`mkdir ${path}`, () => {
      for (const each of [dirname(path), path]) this.#put(each, {});
    });
  }

  readdir(path) {
    this.#revalidate(path);
    return this.#call(`list ${path}`, () => this.#children(path).map((each) => basename(each)));
  }

  async rm(path, { recursive = false, maxRetries = 0 } = {}) {
    for (let attempt = 0; attempt <= maxRetries; attempt++) {
      if (recursive) for (const name of await this.readdir(path)) await this.rm(`${path}/${name}`);
      const remove = () => this.#children(path).length === 0 && (this.files.delete(path) || true);
      if (await this.#call(`remove ${path}`, remove)) return;
    }
    fail('ENOTEMPTY');
  }
}

function mount(clientOf) {
  const originals = Object.fromEntries(CALLS.map((name) => [name, promises[name]]));
  for (const name of CALLS)
    promises[name] = (...args) => {
      const paths = args.map((each) => typeof each === 'string' && MOUNT.exec(each));
      const mounted = paths.find(Boolean);
      if (!mounted) return originals[name](...args);
      return clientOf(mounted[1])[name](...args.map((each, at) => (paths[at] ? paths[at][2] || '/' : each)));
    };
  syncBuiltinESMExports();
  return () => {
    Object.assign(promises, originals);
    syncBuiltinESMExports();
  };
}

const untilIdle = (client, proceed) =>
  new Promise((resolve) => {
    Object.assign(client, { next: undefined, onIdle: resolve });
    proceed();
  });

/**
 * Visits every state that the programs can reach with up to `maxFaults` failed calls. Every state is checked, which covers
 * a crash or an endless stall of any program at any call.
 * @param create given the server's files, returns `programs` (one per client), `mayRun(client)` and `violation()`
 * @returns the number of states, and the first violation with the calls that led to it
 */
export async function explore(create, maxFaults: number) {
  let clients: Client[] = [];
  const unmount = mount((index) => clients[index]);
  const seen = new Set<string>();
  const schedules = [[]];
  try {
    while (schedules.length > 0) {
      const schedule = schedules.pop();
      const files = new Map([['/', {}]]);
      const { programs, mayRun, violation } = create(files);
      clients = programs.map((_, index) => new Client(index, files));
      for (const [index, client] of clients.entries())
        await untilIdle(client, () => programs[index]().then(() => client.onIdle()));
      const trace = [];
      for (let step = 0; ; step++) {
        if (step === schedule.length) {
          const faults = schedule.filter(({ fault }) => fault).length;
          const stored = [...files].map(([path, { id, data }]) => `${path} ${id} ${data}`).sort();
          const state = withoutIds([faults, ...stored, ...clients.map(({ history }) => history)].join('|'));
          if (seen.has(state)) break;
          seen.add(state);
          if (violation()) return { states: seen.size, violation: violation(), trace: trace.map(withoutIds) };
          const outcomes = faults < maxFaults ? ['', ...FAULTS] : [''];
          const [first, ...others] = clients.flatMap(({ next }, index) =>
            next && mayRun(index) ? outcomes.map((fault) => ({ index, fault })) : [],
          );
          if (!first) break;
          schedules.push(...others.map((choice) => [...schedule, choice]));
          schedule.push(first);
        }
        const { index, fault } = schedule[step];
        const { label, serve } = clients[index].next;
        trace.push(`${index}: ${label} ${fault}`);
        await untilIdle(clients[index], () => serve(fault));
      }
    }
    return { states: seen.size };
  } finally {
    unmount();
  }
}
