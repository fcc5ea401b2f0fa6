/**
 * Calls of PM: MINIX 3's numbers where it has the call, new ones from 128 on (`vfs-calls.ts` has those of VFS and TTY).
 * The words of the request and of the reply are given beside each; a reply's type is 0 or more, or a negative status.
 */

/** [2] 1: the child is to begin on the node of index [3]. Reply: type the child's pid; the child itself has 0 from its kernel. */
export const PM_FORK = 2;
/** [2] pid as in waitpid, [3] WAIT_* bits. Reply: type the child's pid, or 0 with WAIT_NOHANG; [2] its status. */
export const PM_WAITPID = 17;
/** Reply: type the caller's pid, [2] its parent's pid (0: the DRVM itself). */
export const PM_GETPID = 20;
/**
 * [2] the user's number. Root changes its real, effective and saved one, others the effective one to one of those. Reply: type OK,
 * EPERM or EINVAL.
 */
export const PM_SETUID = 23;
/** Reply: type the real user, [2] the effective one. */
export const PM_GETUID = 24;
/** [2] pid as in kill, [3] the signal's number (0: only asks whether it exists). Reply: type OK, ESRCH, EPERM or EINVAL. */
export const PM_KILL = 37;
/** Reply: type OK, doubles[2] milliseconds of CPU of the children that the caller has waited for, and of theirs. */
export const PM_TIMES = 43;
/** As PM_SETUID and PM_GETUID, of the group. */
export const PM_SETGID = 46;
export const PM_GETGID = 47;
/** As PM_SPAWN without its last two words. There is a reply only to who was refused: else another program has begun. */
export const PM_EXEC = 59;
/** Reply: type the new session, which is the caller's pid. */
export const PM_SETSID = 62;
/** [2] what the caller does about SIGCHLD: 0 the default, 1 ignores it, 2 catches it. */
export const PM_SIGACTION = 71;
export const CHILD_DEFAULT = 0;
export const CHILD_IGNORED = 1;
export const CHILD_CAUGHT = 2;
/** [2] pid, 0 for the caller. Reply: type 20 less its nice value, so that it is never negative. */
export const PM_GETPRIORITY = 88;
/** [2] pid, 0 for the caller; [3] its nice value from now on. */
export const PM_SETPRIORITY = 89;
/** [2] the effective user or group from now on, which it is or was. */
export const PM_SETEUID = 91;
export const PM_SETEGID = 92;
/**
 * [2] pid, 0 for the caller; [3] index of the node to move to. Reply, when it is there (or stays where it was):
 * type OK, EINVAL (no such node), ESRCH, EBUSY (a migration of it is under way), EIO (failed, it stays).
 */
export const PM_MIGRATE = 97;
/**
 * [2] directory, [3] bytes of the path, [4] of the arguments, [5] of the environment, [6] pairs of descriptors or -1,
 * [7] SPAWN_* bits, data: path, arguments, environment (NUL-ended strings), pairs. Reply: type the child's pid.
 */
export const PM_SPAWN = 128;
/** [2] pid, [3] process group. */
export const PM_SETPGID = 129;
/** [2] pid. Reply: type its process group, [2] its session. */
export const PM_GETPGID = 130;

/** [2] RLIMIT_*. Reply: doubles[2] the soft limit, [3] the hard one; -1: none. */
export const PM_GETRLIMIT = 131;
/** [2] RLIMIT_*, doubles[2] the soft limit, [3] the hard one; -1: none. */
export const PM_SETRLIMIT = 132;
/** [2] pid, 0 for the caller. Reply: type OK, data: a bit for the index of each node where it may be. */
export const PM_GETAFFINITY = 133;
/** [2] pid, 0 for the caller, data: bits as above. */
export const PM_SETAFFINITY = 134;
/** Reply: type how many other groups it has, data: an i32 for each. */
export const PM_GETGROUPS = 135;
/** Data: an i32 for each group. Of root alone. */
export const PM_SETGROUPS = 136;
/**
 * [2] bytes of a user's name, data: name, password. The caller is that user's from now on, with all groups. Reply: type OK, ENOENT or
 * EACCES.
 */
export const PM_LOGIN = 137;
/** [2] bytes of a user's name, [3] of the former password, data: those, new password. Reply: type OK, ENOENT, EPERM or EACCES. */
export const PM_PASSWD = 138;
/** Of the doubles in calls about limits. */
export const SOFT = 2;
export const HARD = 3;

/** Options of `wait`: do not block; report stopped children; report continued children. */
export const WAIT_NOHANG = 1;
export const WAIT_UNTRACED = 2;
export const WAIT_CONTINUED = 4;

/** The status of a child that goes on after a stop. */
export const STATUS_CONTINUED = 0xffff;
/** The status of a child that a signal has stopped has this in its low byte, and the signal's number above it. */
export const STATUS_STOPPED = 0x7f;

/** The child founds a process group, which may become the foreground of the caller's terminal. */
export const SPAWN_GROUP = 1;
/** Without SPAWN_GROUP, the child joins the group that is in the foreground. */
export const SPAWN_FOREGROUND = 2;
/** Bits 8 to 15: 1 more than the index of the node where it is to begin; 0: any. */
export const SPAWN_NODE_SHIFT = 8;
