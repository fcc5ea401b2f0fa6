#ifndef DVOS_POSIX_SETJMP_H
#define DVOS_POSIX_SETJMP_H

#ifdef __cplusplus
extern "C" {
#endif

/* Room for the variables of the function that calls setjmp. */
typedef int jmp_buf[256];
typedef jmp_buf sigjmp_buf;

__attribute__((import_module("dvos"), import_name("setjmp"), returns_twice)) int dvos_setjmp(int *buffer, int length);
__attribute__((import_module("dvos"), import_name("longjmp"))) int dvos_longjmp(int *buffer, int value);

#define setjmp(buffer) dvos_setjmp((buffer), sizeof(jmp_buf))
#define _setjmp(buffer) setjmp(buffer)
/* The mask is what it was, whether asked for or not, when the jump leaves a handler. */
#define sigsetjmp(buffer, mask) ((void)(mask), setjmp(buffer))

static inline __attribute__((noreturn)) void longjmp(jmp_buf buffer, int value) {
  dvos_longjmp(buffer, value);
  __builtin_unreachable();
}
#define _longjmp(buffer, value) longjmp((buffer), (value))
#define siglongjmp(buffer, value) longjmp((buffer), (value))

#ifdef __cplusplus
}
#endif
#endif
