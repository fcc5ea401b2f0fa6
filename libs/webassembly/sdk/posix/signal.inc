/* Part of posix.c: signals. */
#include <setjmp.h>

#define SIGNALS_MOST 31

void __SIG_ERR(int signal) { (void)signal; }
void __SIG_IGN(int signal) { (void)signal; }

static struct sigaction actions[SIGNALS_MOST + 1];
/* The latest handler has SA_RESTART. */
static volatile int may_restart;
/* While sigsuspend waits: where it ends. */
static int *volatile suspension;

/* Makes the call again for as long as a handler with SA_RESTART ends it with the status `interrupted`. */
#define RESTARTING(interrupted, call)                      \
  __extension__({                                          \
    int outcome;                                           \
    do may_restart = 0;                                    \
    while ((outcome = (call)) == (interrupted) && may_restart); \
    outcome;                                               \
  })

/* wasi-libc reads and writes through these symbols, which are imports unless somebody defines them. */
#define RESTART_WASI(name, parameters, arguments)                                                         \
  __attribute__((import_module("wasi_snapshot_preview1"), import_name(#name))) int dvos_wasi_##name parameters; \
  int __imported_wasi_snapshot_preview1_##name parameters { return RESTARTING(EINTR, dvos_wasi_##name arguments); }

RESTART_WASI(fd_read, (int fd, int vectors, int count, int done), (fd, vectors, count, done))
RESTART_WASI(fd_write, (int fd, int vectors, int count, int done), (fd, vectors, count, done))
RESTART_WASI(sock_send, (int fd, int vectors, int count, int flags, int done), (fd, vectors, count, flags, done))
RESTART_WASI(sock_recv, (int fd, int vectors, int count, int flags, int done, int how), (fd, vectors, count, flags, done, how))

static int check_signal(int number) { return number > 0 && number <= SIGNALS_MOST ? 0 : result(DVOS_EINVAL); }

/* The kernel has blocked the signal, and restores the mask afterwards. */
static void dispatch(int number) {
  struct sigaction action = actions[number];
  int *suspended = suspension;
  suspension = NULL;
  if (action.sa_flags & SA_RESETHAND) signal(number, SIG_DFL);
  if (action.sa_mask != 0) dvos_sigprocmask(DVOS_SIG_BLOCK, action.sa_mask);
  if (action.sa_flags & SA_NODEFER) dvos_sigprocmask(DVOS_SIG_UNBLOCK, DVOS_SIGMASK(number) & ~action.sa_mask);
  action.sa_handler(number);
  may_restart = action.sa_flags & SA_RESTART;
  if (suspended != NULL) longjmp(suspended, 1);
}

static int set_disposition(int number, void (*handler)(int)) {
  if (handler == SIG_DFL) return dvos_sigaction(number, DVOS_SIG_DFL);
  return handler == SIG_IGN ? dvos_sigaction(number, DVOS_SIG_IGN) : dvos_catch(number, dispatch);
}

int sigaction(int number, const struct sigaction *action, struct sigaction *former) {
  if (check_signal(number) < 0) return -1;
  int mask = dvos_sigprocmask(DVOS_SIG_BLOCK, DVOS_SIGMASK(number));
  struct sigaction before = actions[number];
  /* Only the kernel knows what was ignored before exec, and it tells only in exchange. */
  int status = action != NULL ? set_disposition(number, action->sa_handler) : dvos_catch(number, dispatch);
  if (status == (intptr_t)DVOS_SIG_IGN) before.sa_handler = SIG_IGN;
  if (status >= 0 && action != NULL) actions[number] = *action;
  else if (status >= 0) dvos_sigaction(number, (dvos_handler)(intptr_t)status);
  dvos_sigprocmask(DVOS_SIG_SETMASK, (unsigned)mask);
  if (status < 0 && action != NULL) return result(status);
  if (former != NULL) *former = before;
  return 0;
}

void (*signal(int number, void (*handler)(int)))(int) {
  struct sigaction former;
  return sigaction(number, &(struct sigaction){.sa_handler = handler}, &former) < 0 ? SIG_ERR : former.sa_handler;
}

int sigemptyset(sigset_t *set) { return *set = 0, 0; }
int sigfillset(sigset_t *set) { return *set = (1u << SIGNALS_MOST) - 1, 0; }
int sigaddset(sigset_t *set, int number) { return check_signal(number) < 0 ? -1 : (*set |= DVOS_SIGMASK(number), 0); }
int sigdelset(sigset_t *set, int number) { return check_signal(number) < 0 ? -1 : (*set &= ~DVOS_SIGMASK(number), 0); }
int sigismember(const sigset_t *set, int number) { return check_signal(number) < 0 ? -1 : (*set & DVOS_SIGMASK(number)) != 0; }

int sigprocmask(int how, const sigset_t *set, sigset_t *former) {
  int mask = result(set == NULL ? dvos_sigprocmask(DVOS_SIG_BLOCK, 0) : dvos_sigprocmask(how, *set));
  if (mask < 0) return -1;
  if (former != NULL) *former = (sigset_t)mask;
  return 0;
}

/* The handler jumps back here, so that a signal between the new mask and the pause is not slept through. */
int sigsuspend(const sigset_t *set) {
  jmp_buf end;
  volatile int mask = dvos_sigprocmask(DVOS_SIG_BLOCK, 0);
  if (setjmp(end) == 0) {
    suspension = end;
    dvos_sigprocmask(DVOS_SIG_SETMASK, *set);
    dvos_pause();
    suspension = NULL;
  }
  dvos_sigprocmask(DVOS_SIG_SETMASK, (unsigned)mask);
  return result(DVOS_EINTR);
}

int kill(pid_t pid, int number) { return result(dvos_kill(pid, number)); }
int raise(int number) { return kill(getpid(), number); }
int pause(void) { return result(dvos_pause()); }
unsigned alarm(unsigned seconds) { return ((unsigned)dvos_alarm(seconds * 1000) + 999) / 1000; }
