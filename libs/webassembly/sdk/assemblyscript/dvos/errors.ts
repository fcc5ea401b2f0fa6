// Errors of the system: WASI's numbers, with the words that everybody knows them by.

/** Of the last call that failed. */
export let errno: i32 = 0;

export const EACCES: i32 = 2;
export const EAGAIN: i32 = 6;
export const EEXIST: i32 = 20;
export const EINTR: i32 = 27;
export const EINVAL: i32 = 28;
export const EISDIR: i32 = 31;
export const ENOENT: i32 = 44;
export const ENOEXEC: i32 = 45;
export const ENOSYS: i32 = 52;
export const EPIPE: i32 = 64;
export const EXDEV: i32 = 75;

/** Keeps the outcome of a call. @returns whether it succeeded */
export function succeeded(error: i32): bool {
  if (error != 0) errno = error;
  return error == 0;
}

/** MINIX's numbers, which the calls of the `dvos` module answer with, in the order from 1 on, as WASI's. */
const WASI_NUMBERS: i32[] = [
  63, 44, 71, 27, 29, 60, 1, 45, 8, 12, 6, 48, 2, 21, 28, 10, 20, 75, 43, 54,
  31, 28, 41, 33, 59, 74, 22, 51, 70, 69, 34, 64, 18, 68, 16, 37, 46, 52, 55, 32,
];

/** The same from 56 on: what sockets have. */
const NETWORK_NUMBERS: i32[] = [40, 30, 3, 14, 15, 73, 29, 29, 53, 29, 29, 5, 66, 29, 26, 4, 7, 35, 57];

/** Keeps the outcome of a call of the `dvos` module. @returns its result, or -1 */
export function fromStatus(result: i32): i32 {
  if (result >= 0) return result;
  if (result >= -WASI_NUMBERS.length) errno = WASI_NUMBERS[-result - 1];
  else if (result <= -56 && result >= -74) errno = NETWORK_NUMBERS[-result - 56];
  else errno = result == -95 ? 58 : 29;
  return -1;
}

/** Why the last call failed. */
export function reason(error: i32 = errno): string {
  switch (error) {
    case 1: return "Argument list too long";
    case 2: return "Permission denied";
    case 3: return "Address already in use";
    case 4: return "Cannot assign requested address";
    case 6: return "Resource temporarily unavailable";
    case 8: return "Bad file descriptor";
    case 10: return "Device or resource busy";
    case 12: return "No child processes";
    case 14: return "Connection refused";
    case 15: return "Connection reset by peer";
    case 16: return "Resource deadlock avoided";
    case 19: return "Disk quota exceeded";
    case 20: return "File exists";
    case 21: return "Bad address";
    case 22: return "File too large";
    case 23: return "No route to host";
    case 25: return "Invalid or incomplete multibyte or wide character";
    case 27: return "Interrupted system call";
    case 28: return "Invalid argument";
    case 29: return "Input/output error";
    case 31: return "Is a directory";
    case 32: return "Too many levels of symbolic links";
    case 33: return "Too many open files";
    case 34: return "Too many links";
    case 35: return "Message too long";
    case 37: return "File name too long";
    case 40: return "Network is unreachable";
    case 41: return "Too many open files in system";
    case 43: return "No such device";
    case 44: return "No such file or directory";
    case 45: return "Exec format error";
    case 46: return "No locks available";
    case 48: return "Cannot allocate memory";
    case 51: return "No space left on device";
    case 52: return "Function not implemented";
    case 53: return "Transport endpoint is not connected";
    case 54: return "Not a directory";
    case 55: return "Directory not empty";
    case 58: return "Operation not supported";
    case 59: return "Inappropriate ioctl for device";
    case 60: return "No such device or address";
    case 63: return "Operation not permitted";
    case 64: return "Broken pipe";
    case 68: return "Numerical result out of range";
    case 69: return "Read-only file system";
    case 70: return "Illegal seek";
    case 71: return "No such process";
    case 73: return "Connection timed out";
    case 74: return "Text file busy";
    case 75: return "Invalid cross-device link";
    // The program was not given the directory, or the right to do this in it.
    case 76: return "Permission denied";
    default: return "Error " + error.toString();
  }
}
