/* In the place of wasi-libc's, which has eight bits. Signal n has bit n - 1. */
#ifndef __wasilibc___typedef_sigset_t_h
#define __wasilibc___typedef_sigset_t_h
typedef unsigned sigset_t;
#endif
