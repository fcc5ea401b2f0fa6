/**
 * The system calls that a task may not make. Most of them also need a capability that it lacks; the filter keeps it away
 * from their code in the kernel. Calls of another ABI, such as 32-bit x86, kill the thread.
 */
import { constants } from 'node:os';

const { EAFNOSUPPORT, ENOSPC, ENOSYS, ENOTSUP, EPERM } = constants.errno;
const CLONE_NEWUSER = 0x1000_0000;
const ARCH_REQ_XCOMP_PERM = 0x1023;
/** Unix, IPv4, IPv6 and netlink. Some others, such as vsock, are not confined by a network namespace. */
const SOCKET_FAMILIES = [1, 2, 10, 16];
const LAST_SOCKET_FAMILY = Math.max(...SOCKET_FAMILIES);

const DENIED = [
  'mount umount2 pivot_root setns fsopen fsconfig fsmount fspick move_mount open_tree open_tree_attr mount_setattr',
  'open_by_handle_at quotactl quotactl_fd swapon swapoff fanotify_init lookup_dcookie',
  'add_key keyctl request_key',
  'bpf perf_event_open userfaultfd syslog',
  'init_module finit_module delete_module kexec_load kexec_file_load reboot acct uselib',
  'settimeofday clock_settime ioperm iopl modify_ldt',
].flatMap((group) => group.split(' '));

/** Programs fall back to older calls. A filter cannot read the flags of clone3, and CRIU cannot save an io_uring. */
const UNIMPLEMENTED = ['clone3', 'io_uring_setup', 'io_uring_enter', 'io_uring_register'];

interface Comparison {
  /** Of the argument; by default the first. */
  index?: number;
  op: 'SCMP_CMP_EQ' | 'SCMP_CMP_GT' | 'SCMP_CMP_MASKED_EQ';
  value: number;
  valueTwo?: number;
}

const fail = (names: string[], errnoRet: number, argument?: Comparison) => ({
  names,
  action: 'SCMP_ACT_ERRNO',
  errnoRet,
  args: argument && [{ index: 0, ...argument }],
});

/** The kernel ignores the upper half of an `int` argument. */
const isInt = (index: number, valueTwo: number): Comparison => ({
  index,
  op: 'SCMP_CMP_MASKED_EQ',
  value: 0xffff_ffff,
  valueTwo,
});

const ALWAYS = [
  fail(DENIED, EPERM),
  fail(UNIMPLEMENTED, ENOSYS),
  // As on a processor without protection keys. CRIU does not restore them, and V8 aborts when its key is gone.
  fail(['pkey_alloc'], ENOSPC),
  fail(['clone', 'unshare'], EPERM, {
    op: 'SCMP_CMP_MASKED_EQ',
    value: CLONE_NEWUSER,
    valueTwo: CLONE_NEWUSER,
  }),
  fail(['socket', 'socketpair'], EAFNOSUPPORT, { op: 'SCMP_CMP_GT', value: LAST_SOCKET_FAMILY }),
  ...Array.from({ length: LAST_SOCKET_FAMILY }, (_, family) => family)
    .filter((family) => !SOCKET_FAMILIES.includes(family))
    .map((value) => fail(['socket', 'socketpair'], EAFNOSUPPORT, { op: 'SCMP_CMP_EQ', value })),
];

/** CRIU saves neither AMX's registers nor the permission to use them. Libraries that are refused it use AVX-512. */
const WITHOUT_AMX = [fail(['arch_prctl'], EPERM, isInt(0, ARCH_REQ_XCOMP_PERM))];

/** FALLOC_FL_PUNCH_HOLE, _COLLAPSE_RANGE and _INSERT_RANGE, which take no space. */
const FREEING_MODES = 0x2a;
/** RESVSP, RESVSP64, ZERO_RANGE, XFS's ALLOCSP and ALLOCSP64, and FSSETXATTR, whose extent size makes one byte take gigabytes. */
const RESERVING_IOCTLS = [0x4030_5828, 0x4030_582a, 0x4030_5839, 0x4030_580a, 0x4030_5824, 0x401c_5820];

/**
 * These calls take any amount of space at once, which only a quota can refuse. They fail as on NFS 3, so programs write
 * the data instead, and the disk brake sees that. A file server performs `copy_file_range` by itself.
 */
const WITHOUT_INSTANT_SPACE = [
  fail(['fallocate'], ENOTSUP, { index: 1, op: 'SCMP_CMP_MASKED_EQ', value: FREEING_MODES, valueTwo: 0 }),
  ...RESERVING_IOCTLS.map((request) => fail(['ioctl'], ENOTSUP, isInt(1, request))),
  fail(['copy_file_range'], ENOSYS),
];

export const seccompProfile = ({ allowsAmx = false, allowsInstantSpace = false }) => ({
  defaultAction: 'SCMP_ACT_ALLOW',
  syscalls: [
    ...ALWAYS,
    ...(allowsAmx ? [] : WITHOUT_AMX),
    ...(allowsInstantSpace ? [] : WITHOUT_INSTANT_SPACE),
  ],
});
