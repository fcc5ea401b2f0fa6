/** Consoles as users see them. A console keeps running when nobody is attached. */
import {
  type ConsoleRow,
  DrvsError,
  type ExitStatus,
  msg,
  type OpenConsole,
  type RpcContext,
} from '@drvs/contracts';
import type { Changes } from '../driver/changes.js';
import type { OptionalMethods, Params, Reply } from '../driver/methods.js';
import type { Screen } from './screen.js';

const CHUNK_BYTES = 32 * 1024;
/** For this long after its opening, a console that has ended can still be attached to: a short command ends before that. */
const LINGER_MS = 30_000;

/** One console, as its kind runs it. */
export interface Console {
  readonly number: number;
  /** By the wall clock. */
  readonly openedAt: number;
  readonly screen: Screen;
  /** Notified when it has shown more, or has ended. */
  readonly changes: Changes;
  hasEnded(): boolean;
  exit(): ExitStatus | null;
  /** Null while it has no process. */
  describe(): { pid: number; command: string; rows: number; columns: number; startedAt: number } | null;
  /** @returns how many bytes were taken */
  input(bytes: Uint8Array): number;
  resize(rows: number, columns: number): void;
  /** Has a program that fills the screen paint it again. */
  repaint(): void;
  /** A viewer has advanced or left. */
  onViewerMoved?(): void;
  /** What has been read from the screen is sent when this resolves. */
  beforeShowing?(): Promise<void>;
  /** Ends its programs. */
  hangUp(): void;
  /** It is no longer among `all`. */
  forget(): void;
}

export interface ConsoleProvider {
  readonly maxConsoles: number;
  /** Refuses a console beyond its person's share. @param open the numbers in use. @throws DrvsError */
  requireShare?(request: OpenConsole, open: ReadonlySet<number>): void;
  /** The first viewer gets all that is kept, and not only the last screen. */
  readonly replaysToFirstViewer: boolean;
  /** Aborted when this container stops being the primary. */
  readonly closed: AbortSignal;
  /** Including those that have ended and are not forgotten. */
  all(): Console[];
  /** @param restart whether its program starts again when its node is lost */
  start(request: OpenConsole, number: number, restart: boolean): Promise<Console>;
}

export class ConsoleManager {
  readonly methods: OptionalMethods['consoles'] = {
    'console.open': (params) => this.#open(params),
    'console.list': () => this.#listed().flatMap((each) => rowOf(each) ?? []),
    'console.attach': (params, context) => this.#attach(params, context),
    'console.input': ({ console }, { body }) => ({ taken: this.#find(console).input(body) }),
    'console.resize': ({ console, rows, columns }) => {
      this.#find(console).resize(rows, columns);
      return {};
    },
    'console.close': ({ console }) => {
      const found = this.#find(console);
      found.hangUp();
      found.forget();
      return {};
    },
  };

  constructor(private readonly provider: ConsoleProvider) {}

  async #open(request: OpenConsole): Promise<ConsoleRow> {
    // A shell that is fed a script must not run the rest of it without the state that its beginning made.
    const restart = request.command.length === 0 && request.echo;
    const opened = await this.provider.start(request, this.#freeNumber(request), restart);
    const row = rowOf(opened);
    if (row === null) throw new DrvsError('NotFound', msg`console ${opened.number} has ended`);
    return row;
  }

  /** Shows the console until it ends. What a viewer is too slow for is lost to it. */
  async #attach(
    { console: number, offset, rows, columns }: Params<'console.attach'>,
    context: RpcContext,
  ): Promise<Reply<'console.attach'>> {
    const { closed, replaysToFirstViewer } = this.provider;
    const shown = this.#find(number);
    const { screen, changes } = shown;
    const isRepainted = offset === null && (screen.isSeen || !replaysToFirstViewer);
    const viewer = {
      next: offset ?? (isRepainted ? screen.lastScreen(rows ?? shown.describe()?.rows ?? 0) : 0),
    };
    screen.isSeen = true;
    screen.viewers.add(viewer);
    try {
      if (rows !== undefined && columns !== undefined) shown.resize(rows, columns);
      if (isRepainted) shown.repaint();
      for (let lost = 0; ;) {
        for (const signal of [context.signal, closed]) signal.throwIfAborted();
        const { offset: at, bytes } = screen.read(viewer.next, CHUNK_BYTES);
        lost += Math.max(0, at - viewer.next);
        viewer.next = at + bytes.length;
        shown.onViewerMoved?.();
        await shown.beforeShowing?.();
        await context.chunk({ offset: at }, bytes);
        await changes.until(() => viewer.next < screen.end || shown.hasEnded(), context.signal, closed);
        if (viewer.next >= screen.end) return { lost, exit: shown.exit() };
      }
    } finally {
      screen.viewers.delete(viewer);
      if (!closed.aborted) shown.onViewerMoved?.();
    }
  }

  #all(): Console[] {
    return this.provider.all().filter((each) => {
      const isExpired = each.hasEnded() && Date.now() - each.openedAt > LINGER_MS;
      if (isExpired) each.forget();
      return !isExpired;
    });
  }

  /** Without those that have ended and were seen. Their numbers are free again. */
  #listed(): Console[] {
    return this.#all()
      .filter((each) => !each.hasEnded() || !each.screen.isSeen)
      .sort((a, b) => a.number - b.number);
  }

  #freeNumber(request: OpenConsole): number {
    const { maxConsoles } = this.provider;
    const taken = new Set(this.#listed().map(({ number }) => number));
    let number = 1;
    while (taken.has(number)) number++;
    if (number > maxConsoles) {
      throw new DrvsError('InsufficientResources', msg`the DRVM has ${maxConsoles} consoles open`, {
        hint: 'Attach to one of them, or stop its program: `drvs console DRVM --list` shows them.',
      });
    }
    this.provider.requireShare?.(request, taken);
    for (const each of this.#all()) if (each.number === number) each.forget();
    return number;
  }

  #find(console: number): Console {
    const found = this.#all().find(({ number }) => number === console);
    if (found !== undefined) return found;
    throw new DrvsError('NotFound', msg`there is no console ${console}`, {
      hint: 'It has ended. `drvs console DRVM --list` shows those that are open.',
    });
  }
}

function rowOf(console: Console): ConsoleRow | null {
  const described = console.describe();
  if (described === null) return null;
  const startedAt = new Date(described.startedAt).toISOString();
  return { console: console.number, ...described, viewers: console.screen.viewers.size, startedAt };
}
