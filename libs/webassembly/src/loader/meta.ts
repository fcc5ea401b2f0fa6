import { DrvsError, msg } from '@drvs/contracts';
import type { CompileCost } from './compile-cost.js';
import type { ImportKind, ImportModule, ValueType } from './imports.js';
import { Section, sectionsOf } from './sections.js';

/**
 * Names the transformation that the loader makes: part of every cache key, and checked when an image is restored,
 * because an unwound stack fits only the module whose code wrote it. Raise it with each change of the code,
 * and with it `SAME_PROCESS_FORMAT_SINCE` in libs/contracts: a rolling upgrade cannot move processes across it.
 */
export const LOADER_VERSION = 'drvs-loader-8';

/** The custom section of an instrumented module that holds its `ModuleMeta` as JSON. */
export const META_SECTION = 'drvs.meta';

/** What the kernel must know of an instrumented module to make, freeze, move and restore its processes. */
export interface ModuleMeta {
  loaderVersion: string;
  memory: { initialPages: number /** 64 KiB each; null: no maximum declared */; maximumPages: number | null };
  /** What the engine needs for each process besides that memory: tables, globals and the like. */
  instanceBytes: number;
  /** Every mutable global, in index order; `drvs.fuel` is not among them. */
  globals: { export: string; type: ValueType }[];
  /** Containers of 0.5.0 read it. Programs that change a table are refused, so no table is part of an image. */
  tables: [];
  /** The program may drop data that it has not in memory from the first; when that is not said, it may. */
  hasPassiveData?: boolean;
  /** Of programs that handle signals: the export of the global that is their C stack's pointer, if they have one. */
  stackPointer?: string;
  imports: { module: ImportModule; name: string; kind: ImportKind }[];
  /** Bytes that a slot of `drvs.stack_memory` should have, its 8-byte header included. */
  stackBytes: number;
  cost: CompileCost;
  /** Only in the compressed form (compression.ts). */
  compressed?: { dataBytes: number; moduleBytes: number };
}

/** Bytes of the asyncify header at the start of a stack slot: i32 position, i32 end (Binaryen `Asyncify.cpp`). */
export const STACK_HEADER_BYTES = 8;

/**
 * Reads the `drvs.meta` section of an instrumented module. Scans section headers only, compiles nothing.
 * @throws DrvsError NotWebAssembly, or UnsupportedModule when the loader (or another version of it) did not make it.
 */
export function readMeta(module: Uint8Array): ModuleMeta {
  const text = findMetaSection(module);
  if (text === undefined)
    throw new DrvsError(
      'UnsupportedModule',
      'The module has not been instrumented: it has no drvs.meta section',
      {
        hint: 'Pass the program through the loader first.',
      },
    );
  const meta = JSON.parse(text) as ModuleMeta;
  if (meta.loaderVersion !== LOADER_VERSION)
    throw new DrvsError(
      'UnsupportedModule',
      msg`The module was instrumented by ${meta.loaderVersion}, this is ${LOADER_VERSION}`,
      { hint: 'After an upgrade, stop and start the DRVM.' },
    );
  return meta;
}

function findMetaSection(module: Uint8Array): string | undefined {
  if (module.length < 8 || module[0] !== 0 || module[1] !== 0x61 || module[2] !== 0x73 || module[3] !== 0x6d)
    throw new DrvsError(
      'NotWebAssembly',
      'This is not a WebAssembly module: it does not begin with "\\0asm"',
    );
  try {
    for (const [id, content] of sectionsOf(module))
      if (id === Section.custom && content.name() === META_SECTION)
        return new TextDecoder().decode(module.subarray(content.at, content.end));
  } catch {
    throw new DrvsError('NotWebAssembly', 'The instrumented module is damaged: a section is cut short');
  }
  return undefined;
}
