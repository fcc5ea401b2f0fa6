/** The kinds of DVOS and what each can do. The API, the planners and the CLI ask here; the drivers are in libs/dvos. */

import { z } from 'zod';
import { UPLOAD_FOLDER } from './attachment.js';
import { DrvsError, type ErrorCode } from './errors.js';
import { type CpuRule, cpuMismatch, guestCpuMismatch } from './linux-cpu.js';
import { msg } from './localizable/index.js';
import { DVOS_MEMORY_MIB } from './resources.js';

/** Enough for a client to reject a wrong file before it uploads it. */
export interface ProgramFormat {
  /** With its article, for messages. */
  readonly name: string;
  readonly extension: string;
  /** The first bytes of such a file, in Latin-1. */
  readonly magic: string;
  readonly errorCode: ErrorCode;
  /** How to make one. */
  readonly hint: string;
}

/** As `preCopyFromMiB`: all memory is sent during the pause. */
export const NO_PRE_COPY = Number.MAX_SAFE_INTEGER;

export interface PauseCost {
  readonly pauseMsFixed: number;
  readonly pauseMsPerMiB: number;
  readonly preCopyFromMiB: number;
}

export interface MigrationCapability {
  /** What moves as a whole, under one pid: a process, a task with all its processes, or a guest. */
  readonly unit: 'process' | 'task' | 'guest';
  /**
   * It pauses for `pauseMsFixed`, plus `pauseMsPerMiB` for its memory up to `preCopyFromMiB`. With NO_PRE_COPY,
   * stop-and-copy is the only mode.
   */
  readonly cost: PauseCost;
}

export interface DvosCapabilities {
  readonly programFormat: ProgramFormat;
  /** Of each slice, for the DVOS itself. The rest is for programs. */
  readonly memoryOverheadMiB: number;
  /** Null: a running program stays on its node. */
  readonly migration: MigrationCapability | null;
  /** The primary can move while the DRVM runs; otherwise only while it is stopped. */
  readonly switchover: boolean;
  readonly replicas: boolean;
  readonly consoles: boolean;
  readonly snapshots: boolean;
  /** Standard input can be sent to a running program; otherwise it is a file. */
  readonly streamedInput: boolean;
  readonly deviceMoves: boolean;
  readonly portForwarding: boolean;
  /** All programs can be saved, and resumed after the DRVM has stopped. */
  readonly suspension: boolean;
  /** The API records each program that a user starts, with its output. */
  readonly runHistory: boolean;
  /** It has a queue that takes Slurm's scripts. */
  readonly slurmJobs?: boolean;
  /** People reach it with SSH and web applications. */
  readonly logins?: boolean;
  /** Its programs run in virtual machines, and its files are on their disks. */
  readonly guests?: boolean;
  /**
   * Its programs are machine code. They are commands in a PATH, scripts or executables; a department needs permission
   * for the kind; and its nodes need the trait `dvos:KIND` and one architecture.
   */
  readonly nativePrograms: boolean;
  /** Its files are in a storage pool that all its nodes share, so no slice holds any. */
  readonly pooledFiles: boolean;
  /** What its primary has no room for is kept on its other slices. */
  readonly spreadFiles: boolean;
  /** The file API reaches this directory and what is below it. */
  readonly filesRoot: string;
  /** Where clients upload a program or an input file for one run. */
  readonly uploadFolder: string;
}

const WASM_SYSTEM = {
  nativePrograms: false,
  slurmJobs: false,
  logins: false,
  pooledFiles: false,
  spreadFiles: false,
  filesRoot: '/',
  uploadFolder: UPLOAD_FOLDER,
} as const;

const WASI_MODULE: ProgramFormat = {
  name: 'a WebAssembly module',
  extension: '.wasm',
  magic: '\0asm',
  errorCode: 'NotWebAssembly',
  hint: 'Compile it for WASI preview 1, for instance with `clang --target=wasm32-wasi`.',
};

const LINUX_EXECUTABLE: ProgramFormat = {
  name: 'a Linux executable',
  extension: '',
  magic: '\x7fELF',
  errorCode: 'InvalidInput',
  hint: 'Give an ELF executable, or a script that begins with `#!`.',
};

/**
 * `mol`: processes, files, consoles. `batch`: a job queue and shared objects, for thousands of short programs.
 * `linux`: native programs, each process tree in a container of its own. `vm`: guests with their own kernels.
 */
export const DVOS_CAPABILITIES = {
  mol: {
    ...WASM_SYSTEM,
    programFormat: WASI_MODULE,
    memoryOverheadMiB: DVOS_MEMORY_MIB,
    migration: { unit: 'process', cost: { pauseMsFixed: 1.5, pauseMsPerMiB: 1.6, preCopyFromMiB: 32 } },
    spreadFiles: true,
    switchover: true,
    replicas: true,
    consoles: true,
    snapshots: true,
    streamedInput: true,
    deviceMoves: true,
    suspension: true,
    runHistory: true,
    portForwarding: false,
  },
  batch: {
    ...WASM_SYSTEM,
    programFormat: WASI_MODULE,
    memoryOverheadMiB: DVOS_MEMORY_MIB,
    migration: null,
    switchover: false,
    replicas: false,
    consoles: false,
    snapshots: true,
    streamedInput: false,
    runHistory: false,
    deviceMoves: false,
    suspension: false,
    portForwarding: false,
  },
  linux: {
    nativePrograms: true,
    pooledFiles: true,
    spreadFiles: false,
    filesRoot: '/home',
    uploadFolder: '/home/.drvs/run',
    programFormat: LINUX_EXECUTABLE,
    memoryOverheadMiB: DVOS_MEMORY_MIB,
    migration: {
      unit: 'task',
      cost: { pauseMsFixed: 310, pauseMsPerMiB: 12.7, preCopyFromMiB: NO_PRE_COPY },
    },
    switchover: true,
    replicas: false,
    consoles: true,
    snapshots: false,
    streamedInput: true,
    deviceMoves: false,
    suspension: true,
    portForwarding: true,
    slurmJobs: true,
    logins: true,
    runHistory: true,
  },
  vm: {
    guests: true,
    nativePrograms: true,
    pooledFiles: true,
    spreadFiles: false,
    filesRoot: '/home',
    uploadFolder: '/home/.drvs/run',
    programFormat: LINUX_EXECUTABLE,
    memoryOverheadMiB: DVOS_MEMORY_MIB,
    migration: { unit: 'guest', cost: { pauseMsFixed: 150, pauseMsPerMiB: 0, preCopyFromMiB: 0 } },
    switchover: true,
    replicas: false,
    consoles: true,
    snapshots: true,
    streamedInput: true,
    deviceMoves: false,
    suspension: true,
    portForwarding: true,
    slurmJobs: false,
    logins: true,
    runHistory: true,
  },
} as const satisfies Record<string, DvosCapabilities>;

export type DvosKind = keyof typeof DVOS_CAPABILITIES;
export const DvosKind = z.enum(Object.keys(DVOS_CAPABILITIES) as DvosKind[]);

/**
 * @param kind a stored record that names none is of `mol`
 * @throws DrvsError InvalidInput for a kind that this version does not know
 */
export function capabilitiesOf(kind = 'mol'): DvosCapabilities {
  if (Object.hasOwn(DVOS_CAPABILITIES, kind)) return DVOS_CAPABILITIES[kind as DvosKind];
  throw new DrvsError('InvalidInput', msg`there is no DVOS named ${kind}`, {
    field: 'dvos',
    hint: msg`This version has ${DvosKind.options.join(', ')}.`,
  });
}

/** An agent can reach its files without a container. */
export const hasOfflineFiles = (kind?: string): boolean =>
  capabilitiesOf(kind).pooledFiles && !capabilitiesOf(kind).guests;

/** Its programs are Linux processes, which CRIU moves and saves one by one. */
export const hasNativeTasks = (drvm: { readonly dvos?: string } | undefined): boolean =>
  capabilitiesOf(drvm?.dvos).migration?.unit === 'task';

/** Undefined for a kind whose programs continue on any CPU. */
export function cpuRuleOf(dvos?: string): CpuRule | undefined {
  const unit = capabilitiesOf(dvos).migration?.unit;
  return unit === 'task' ? cpuMismatch : unit === 'guest' ? guestCpuMismatch : undefined;
}

const FEATURE_NAMES = {
  migration: 'migration',
  replicas: 'replicas',
  consoles: 'consoles',
  snapshots: 'snapshots',
  streamedInput: 'streamed input',
  deviceMoves: 'device moves',
  portForwarding: 'port forwarding',
  suspension: 'suspension',
  slurmJobs: 'Slurm jobs',
  logins: 'SSH and applications',
  guests: 'guests',
} as const;
export type DvosFeature = keyof typeof FEATURE_NAMES;

/**
 * @param field of the request that asks for the feature, if one does
 * @throws DrvsError naming the kinds that have the feature: InvalidInput with `field`, otherwise StateConflict
 */
export function requireFeature(kind: string, feature: DvosFeature, field?: string): void {
  if (capabilitiesOf(kind)[feature]) return;
  const others = DvosKind.options.filter((other) => capabilitiesOf(other)[feature]);
  const create = msg`a DRVM with ${others.map((other) => `\`--dvos ${other}\``).join(' or ')}`;
  throw new DrvsError(
    field === undefined ? 'StateConflict' : 'InvalidInput',
    msg`a ${kind} DRVM does not support ${FEATURE_NAMES[feature]}`,
    { field, hint: field === undefined ? msg`Create ${create}.` : msg`Omit ${field}, or create ${create}.` },
  );
}
