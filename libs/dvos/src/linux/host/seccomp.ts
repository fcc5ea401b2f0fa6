/**
 * The system calls that a task may not make. Most of them also need a capability that it lacks; the filter keeps it away
 * from their code in the kernel. Calls of another ABI, such as 32-bit x86, kill the thread.
 */
import { constants } from 'node:os';

const { EAFNOSUPPORT, ENOSPC, ENOSYS, EPERM } = constants.errno;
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
  op: 'SCMP_CMP_EQ' | 'SCMP_CMP_GT' | 'SCMP_CMP_MASKED_EQ';
  value: number;
  valueTwo?: number;
}

const fail = (names: string[], errnoRet: number, firstArgument?: Comparison) => ({
  names,
  action: 'SCMP_ACT_ERRNO',
  errnoRet,
  args: firstArgument && [{ index: 0, ...firstArgument }],
});

export const SECCOMP_PROFILE = {
  defaultAction: 'SCMP_ACT_ALLOW',
  syscalls: [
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
  ],
};

/** CRIU saves neither AMX's registers nor the permission to use them. Libraries that are refused it use AVX-512. */
export const SECCOMP_PROFILE_WITHOUT_AMX = {
  ...SECCOMP_PROFILE,
  syscalls: [
    ...SECCOMP_PROFILE.syscalls,
    fail(['arch_prctl'], EPERM, {
      op: 'SCMP_CMP_MASKED_EQ',
      value: 0xffff_ffff,
      valueTwo: ARCH_REQ_XCOMP_PERM,
    }),
  ],
};
