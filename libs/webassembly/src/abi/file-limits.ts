/** What VFS bounds, and why there. */

/** A component of a path, in bytes of UTF-8 (POSIX NAME_MAX). */
export const MAX_NAME_BYTES = 255;
/** A path, in bytes (POSIX PATH_MAX). */
export const MAX_PATH_BYTES = 4096;
/** Symbolic links followed in one lookup (Linux's bound). */
export const MAX_SYMLINKS = 40;
/** Descriptors of one process. */
export const MAX_OPEN_FILES = 1024;
/** So many each process can always have; beyond those, all together have MAX_SHARED_OPEN_FILES, some 20 MiB of the primary's memory. */
export const MAX_OWN_OPEN_FILES = 32;
export const MAX_SHARED_OPEN_FILES = 131_072;
/** Names of one file: ext4's bound; programs that count links in 16 bits stay right. */
export const MAX_LINKS = 65_000;
/** Files in all: an inode costs about 400 bytes of the container's memory, which has 160 MiB for everything. */
export const MAX_INODES = 100_000;
/** Names beyond the first of each file, in all: each takes up to 400 bytes of that memory too. */
export const MAX_HARD_LINKS = 100_000;
/** 8 TiB: far beyond any disk limit, and every position stays exact in a double. */
export const MAX_FILE_BYTES = 2 ** 43;
/** The disk limit is counted in such blocks, as any file system does. */
export const BLOCK_BYTES = 4096;
/** What a file costs besides its data, and each further name of it: a record in the journal. */
export const INODE_COST_BYTES = 512;
/** All files of ramfs together: they are in the container's own memory, and are copied while the primary is paused. */
export const MAX_RAM_BYTES = 16 * 1_048_576;
/** A write of so many bytes to a pipe is never mixed with another's (Linux's PIPE_BUF). */
export const PIPE_BUF_BYTES = 4096;
/** What a pipe holds at most (Linux's default). */
export const MAX_PIPE_BYTES = 65_536;
/** With PIPE_BUF_BYTES each they take 16 MiB of the container's memory. */
export const MAX_PIPES = 4096;
/** What pipes hold beyond that, all together. */
export const MAX_ALL_PIPES_BYTES = 16 * 1_048_576;
/** Preopened directories of one process. */
export const MAX_PREOPENS = 64;
/** Sockets of a DRVM. Each connected one has two buffers of 8 KiB at least in the container that uses it. */
export const MAX_SOCKETS = 4096;
/** Connections that wait to be accepted by one socket (Linux's SOMAXCONN). */
export const MAX_BACKLOG = 4096;
/** Of UDP, with IP's and its own header. */
export const MAX_DATAGRAM_BYTES = 65_507;
/** What a socket keeps until it is read; more is thrown away, as UDP does. */
export const MAX_SOCKET_DATAGRAMS_BYTES = 256 * 1024;
/** The same for all sockets together. */
export const MAX_ALL_DATAGRAMS_BYTES = 8 * 1_048_576;
