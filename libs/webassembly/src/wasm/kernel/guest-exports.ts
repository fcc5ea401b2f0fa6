/** What an instrumented module exports, besides its globals. */
export type GuestExports = WebAssembly.Exports & {
  readonly memory: WebAssembly.Memory;
  readonly _start: () => void;
  readonly asyncify_start_unwind: (data: number) => void;
  readonly asyncify_stop_unwind: () => void;
  readonly asyncify_start_rewind: (data: number) => void;
  readonly asyncify_stop_rewind: () => void;
  readonly 'drvs.fuel': WebAssembly.Global;
  /** Of programs that handle signals. */
  readonly 'drvs.table'?: WebAssembly.Table;
};

/** The exports that each turn needs. */
export type Controls = ReturnType<typeof controlsOf>;

/** V8 keeps an instance's exports in a hash table; these are found by their places. */
export function controlsOf(guest: GuestExports) {
  const { _start, asyncify_start_unwind, asyncify_stop_unwind, asyncify_start_rewind, asyncify_stop_rewind } =
    guest;
  return {
    _start,
    asyncify_start_unwind,
    asyncify_stop_unwind,
    asyncify_start_rewind,
    asyncify_stop_rewind,
    'drvs.fuel': guest['drvs.fuel'],
    'drvs.table': guest['drvs.table'],
  };
}

/** Calls the program (`handler` 0), or the handler of a signal by its index in the program's table. */
export function enterGuest(
  guest: Pick<GuestExports, '_start' | 'drvs.table'>,
  handler: number,
  signal: number,
): void {
  if (handler === 0) guest._start();
  else (guest['drvs.table']!.get(handler) as (signal: number) => void)(signal);
}
