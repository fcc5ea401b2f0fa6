import { BinaryReader, BinaryWriter } from './binary.js';
import { type BranchHints, branchHintsSection } from './branch-hints.js';
import { buildCallGraph } from './call-graph.js';
import { DRVS_MODULE, FUEL, MEMORY_GROW, SAFEPOINT, TABLE, type ValueType } from './imports.js';
import { op } from './instructions.js';
import { type ModuleMeta } from './meta.js';
import { external, findType, type ParsedModule, type Range, skipConstant, writeType } from './module.js';
import { TYPE_NAMES } from './operand-types.js';
import { type SafePointContext, writeBody } from './safe-points.js';
import { thunkOf } from './tail-calls.js';

export type Rewritten = { bytes: Uint8Array } & Pick<
  ModuleMeta,
  'globals' | 'stackPointer' | 'hasPassiveData'
>;

/**
 * Writes the module anew: with `drvs.safepoint` and `drvs.memory_grow` imported, the fuel global added, everything
 * exported that an image needs, the start function folded into `_start`, and safe points in every function.
 * Custom sections (names, debugging) are left out, since function indices change.
 */
export function rewriteModule(module: ParsedModule, isImmediate: (index: number) => boolean): Rewritten {
  const imported = module.importedFunctions.length;
  const added = 2;
  const renumber = (index: number): number => (index < imported ? index : index + added);
  const types = [...module.types];
  const safePointType = findType(types, [], []);
  const growType = findType(types, [0x7f], [0x7f]);
  const startExport = module.exports.find((e) => e.name === '_start' && e.kind === external.function)!;

  const graph = buildCallGraph(
    module,
    module.start === undefined ? [startExport.index] : [startExport.index, module.start],
  );
  const context: SafePointContext = {
    module,
    graph,
    fuelGlobal: module.globals.length,
    safePointFunction: imported,
    memoryGrowFunction: imported + 1,
    renumber,
    isImmediate,
    resultType: (results) => findType(types, [], results),
    indirectDistances: new Map(),
    distances: new Int32Array(imported + module.functions.length).fill(-1),
    charges: new Int32Array(imported + module.functions.length).fill(-1),
  };
  const bodies = new Array<BinaryWriter>(module.functions.length);
  const hints: BranchHints = new Map();
  for (const index of graph.order) {
    const { body, unlikely } = writeBody(context, index);
    bodies[index - imported] = body;
    hints.set(renumber(index), unlikely);
  }

  const functionTypes = [...module.functions];
  let startFunction = renumber(startExport.index);
  if (module.start !== undefined) {
    const folded = new BinaryWriter().u8(0).u8(op.call).u32(renumber(module.start));
    folded.u8(op.call).u32(startFunction).u8(op.end);
    startFunction = imported + added + bodies.length;
    functionTypes.push(safePointType);
    bodies.push(folded);
  }

  const thunks = new Map<number, number>();
  for (const index of module.elements.flatMap(({ functions }) => functions)) {
    if (index >= imported || thunks.has(index)) continue;
    thunks.set(index, imported + added + bodies.length);
    functionTypes.push(module.importedFunctions[index]!.type);
    bodies.push(thunkOf(module, index));
  }
  const tableEntry = (index: number): number => thunks.get(index) ?? renumber(index);

  const globals = module.globals.flatMap(({ isMutable, type }, index) =>
    isMutable ? [{ export: `drvs.g${index}`, type: TYPE_NAMES[type] as ValueType, index }] : [],
  );
  const out = new BinaryWriter(module.bytes.length * 2);
  out.raw(Uint8Array.of(0, 0x61, 0x73, 0x6d, 1, 0, 0, 0));
  const section = (id: number, content: BinaryWriter): BinaryWriter => out.u8(id).sized(content);
  const list = <T>(id: number, items: readonly T[], write: (writer: BinaryWriter, item: T) => void): void => {
    if (items.length > 0) section(id, writeList(items, write));
  };
  list(1, types, writeType);
  section(2, writeImports(module, safePointType, growType));
  list(3, functionTypes, (w, type) => w.u32(type));
  list(4, module.tables, (w, table) => w.raw(module.bytes, table.raw.start, table.raw.end));
  list(5, module.memories, (w, { minimum, maximum }) => {
    w.u8(maximum === undefined ? 0 : 1).u32(minimum);
    if (maximum !== undefined) w.u32(maximum);
  });
  section(6, writeGlobals(module));
  section(7, writeExports(module, startFunction, renumber, globals));
  list(9, module.elements, (w, segment) => writeElement(w, module, segment.raw, tableEntry));
  if (module.dataCount !== undefined) section(12, new BinaryWriter().u32(module.dataCount));
  out.raw(branchHintsSection(hints));
  list(10, bodies, (w, body) => w.sized(body));
  if (module.data !== undefined)
    section(11, new BinaryWriter().raw(module.bytes, module.data.start, module.data.end));
  return {
    bytes: out.result(),
    globals: globals.map(({ export: name, type }) => ({ export: name, type })),
    hasPassiveData: hasPassiveData(module),
    stackPointer:
      (handlesSignals(module) || imports(module, 'setjmp')) && movesStackPointer(module)
        ? 'drvs.g0'
        : undefined,
  };
}

/** Whether some of its data is put into memory only when the program asks for it. True if in doubt. */
function hasPassiveData(module: ParsedModule): boolean {
  if (module.data === undefined) return false;
  const reader = new BinaryReader(module.bytes, module.data.start, module.data.end);
  for (let segments = reader.u32(); segments > 0; segments--) {
    if (reader.u32() !== 0 || reader.u8() !== op.i32Const) return true;
    reader.skipLeb();
    if (reader.u8() !== op.end) return true;
    reader.skip(reader.u32());
  }
  return false;
}

/** The kernel calls functions of the tables of such programs. */
const handlesSignals = (module: ParsedModule): boolean =>
  module.tables.length > 0 && imports(module, 'sigaction');

const imports = ({ importedFunctions }: ParsedModule, call: string): boolean =>
  importedFunctions.some(({ module, name }) => module === 'dvos' && name === call);

/** Whether global 0 is what LLVM makes it: functions that keep something in memory begin by subtracting from it. */
function movesStackPointer(module: ParsedModule): boolean {
  const [first] = module.globals;
  if (first === undefined || !first.isMutable || first.type !== 0x7f) return false;
  return module.bodies.some((body) => {
    const code = new BinaryReader(module.bytes, body.codeStart, body.end);
    if (code.u8() !== op.globalGet || code.u32() !== 0 || code.u8() !== op.i32Const) return false;
    code.skipLeb();
    return code.u8() === op.i32Sub;
  });
}

function writeList<T>(items: readonly T[], write: (writer: BinaryWriter, item: T) => void): BinaryWriter {
  const writer = new BinaryWriter(1024).u32(items.length);
  for (const item of items) write(writer, item);
  return writer;
}

function writeImports(module: ParsedModule, safePointType: number, growType: number): BinaryWriter {
  const functions = [
    ...module.importedFunctions,
    { module: DRVS_MODULE, name: SAFEPOINT, type: safePointType },
    { module: DRVS_MODULE, name: MEMORY_GROW, type: growType },
  ];
  return writeList(functions, (w, { module: from, name, type }) =>
    w.name(from).name(name).u8(external.function).u32(type),
  );
}

function writeGlobals(module: ParsedModule): BinaryWriter {
  const writer = new BinaryWriter(1024).u32(module.globals.length + 1);
  for (const { type, isMutable, initializer } of module.globals)
    writer
      .u8(type)
      .u8(isMutable ? 1 : 0)
      .raw(module.bytes, initializer.start, initializer.end);
  return writer.u8(0x7f).u8(1).u8(op.i32Const).s32(0).u8(op.end);
}

function writeExports(
  module: ParsedModule,
  startFunction: number,
  renumber: (index: number) => number,
  globals: readonly { export: string; index: number }[],
): BinaryWriter {
  // A program's own Asyncify (for coroutines or setjmp) is code like any other; only its names would clash with ours.
  const kept = module.exports.filter(({ name }) => !name.startsWith('asyncify_'));
  const exports = kept.map(({ name, kind, index }) => ({
    name,
    kind,
    index: kind !== external.function ? index : name === '_start' ? startFunction : renumber(index),
  }));
  if (!exports.some(({ name }) => name === 'memory'))
    exports.push({ name: 'memory', kind: external.memory, index: 0 });
  for (const { export: name, index } of globals) exports.push({ name, kind: external.global, index });
  if (handlesSignals(module)) exports.push({ name: TABLE, kind: external.table, index: 0 });
  exports.push({ name: FUEL, kind: external.global, index: module.globals.length });
  return writeList(exports, (w, { name, kind, index }) => w.name(name).u8(kind).u32(index));
}

/** Copies an element segment with the function indices changed; the layout of the eight kinds is in §5.5.12. */
function writeElement(
  writer: BinaryWriter,
  module: ParsedModule,
  raw: Range,
  renumber: (index: number) => number,
): void {
  const reader = new BinaryReader(module.bytes, raw.start, raw.end);
  const flags = reader.u32();
  writer.u32(flags);
  const isActive = (flags & 1) === 0;
  if (isActive && (flags & 2) !== 0) writer.u32(reader.u32());
  if (isActive) copyConstant(reader, writer, renumber);
  if ((flags & 3) !== 0) writer.u8(reader.u8());
  const count = reader.u32();
  writer.u32(count);
  for (let i = 0; i < count; i++)
    if ((flags & 4) !== 0) copyConstant(reader, writer, renumber);
    else writer.u32(renumber(reader.u32()));
}

function copyConstant(reader: BinaryReader, writer: BinaryWriter, renumber: (index: number) => number): void {
  const start = reader.at;
  let referred: number | undefined;
  skipConstant(reader, (index) => {
    referred = index;
  });
  if (referred === undefined) writer.raw(reader.bytes, start, reader.at);
  else writer.u8(op.refFunc).u32(renumber(referred)).u8(op.end);
}
