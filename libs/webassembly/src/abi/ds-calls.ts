/**
 * Calls of DS: MINIX 3's numbers and meanings. Names are text of at most MAX_NAME_BYTES bytes; a value rides with a message,
 * so it has at most 64 KiB, its name included.
 */

/** [2] bytes of the name, [3] DS_* bits, data: name and value. Reply: type the entry's version, from 1 on; EEXIST with DS_NEW. */
export const DS_PUBLISH = 0x800;
/** Data: name. Reply: type bytes of the value, [2] its version, data the value; ENOENT. */
export const DS_RETRIEVE = 0x801;
/** [3] DS_* bits, data: what names begin with. It takes the place of an earlier one. */
export const DS_SUBSCRIBE = 0x802;
/** [3] DS_* bits. Reply: type bytes of a name that has changed, data the name. Waits for one; EAGAIN with DS_NOHANG. */
export const DS_CHECK = 0x803;
/** Data: name. Reply: OK or ENOENT. */
export const DS_DELETE = 0x804;
/** [2] bytes of what names begin with, data: that, and a name. Reply: the names behind that one, ended by NULs. */
export const DS_LIST = 0x805;

/** Publishes only what does not exist yet. */
export const DS_NEW = 1;
/** Subscribes also to what there is already, as if it had just changed. */
export const DS_INITIAL = 2;
export const DS_NOHANG = 4;

/*
 * Calls that MINIX lacks: synchronization and process groups. In each request, [2] is the bytes of a name and the data is that
 * name followed by a value, if the call has one. Those that wait give EAGAIN instead when [3] has DS_NOHANG.
 */

/** [3] DS_SHARED or DS_EXCLUSIVE; value: what DS_LEADER returns about the holder. Reply: (DS_TOKEN). */
export const DS_LOCK = 0x810;
/** [4] permits, [5] how many the semaphore has. Reply: (DS_TOKEN). */
export const DS_SEM_ACQUIRE = 0x811;
/** Releases a lock or permits. */
export const DS_UNLOCK = 0x812;
/** Reply: type bytes of the exclusive holder's value, data the value, (DS_TOKEN); ENOENT. */
export const DS_LEADER = 0x813;
/** [4] parties. Reply: 1 for the last to arrive, 0 for the others. */
export const DS_BARRIER = 0x814;
/** Value: the name of a lock that the caller holds exclusively. Reply: (DS_TOKEN) when it holds it again. */
export const DS_COND_WAIT = 0x815;
/** [4] not 0: wakes all. Reply: type how many were woken. */
export const DS_COND_SIGNAL = 0x816;

/** [3] DS_WITH_STATE. Reply: type the number of the first view with the caller. */
export const DS_GROUP_JOIN = 0x820;
export const DS_GROUP_LEAVE = 0x821;
/** Value: the message. */
export const DS_GROUP_SEND = 0x822;
/** [4] room in bytes. Reply: type bytes, data, [2] GroupEventKind, [3] whom it is from or about, [4] the view's number. */
export const DS_GROUP_RECEIVE = 0x823;
/** [4] the view at whose beginning it was taken; value: the state. */
export const DS_GROUP_STATE = 0x824;

/** Modes of DS_LOCK: flock's numbers. */
export const DS_SHARED = 1;
export const DS_EXCLUSIVE = 2;
/** The joiner receives nothing until an older member has given it the state. */
export const DS_WITH_STATE = 1;
/** The double of a reply that holds a fencing token. */
export const DS_TOKEN = 1;
