/* One static program under several names. */
#include "base.h"

#include <sys/prctl.h>
#include <sys/sendfile.h>

/*
 * Continues from a copy in memory. The copy moves with the task, so a target node may have another build of this
 * program, as it does during an upgrade. Where the kernel forbids that, the file must be the same on both nodes.
 * The copy is a deleted file, as CRIU cannot restore a process that runs from a memfd.
 */
static void run_from_memory(const char *name, char **arguments) {
  char path[32] = {0};
  if (readlink("/proc/self/exe", path, sizeof path - 1) < 0) return;
  if (strncmp(path, "/dev/shm/#", 10) == 0) return (void)prctl(PR_SET_NAME, name);
  int file = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
  int copy = open("/dev/shm", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0700);
  ssize_t count;
  do count = sendfile(copy, file, NULL, 1 << 30);
  while (count > 0);
  close_fd(&file);
  snprintf(path, sizeof path, "/proc/self/fd/%d", copy);
  file = open(path, O_RDONLY | O_CLOEXEC);
  close_fd(&copy);
  if (count == 0) fexecve(file, arguments, environ);
  close_fd(&file);
}

#ifdef __x86_64__
#include <cpuid.h>

/* For the agent: the state components that the kernel has enabled, and the size of their xsave area. */
static int print_xsave(void) {
  unsigned eax, ebx, ecx = 0, edx, components = 0, bytes = 0;
  if (__get_cpuid(1, &eax, &ebx, &ecx, &edx) && (ecx & bit_OSXSAVE)) {
    __asm__("xgetbv" : "=a"(components), "=d"(edx) : "c"(0));
    __cpuid_count(0xd, 0, eax, bytes, ecx, edx);
  }
  return printf("{\"components\":%u,\"bytes\":%u}\n", components, bytes) < 0;
}
#endif

/* Runs the image's own program of a name that is also one of ours. */
static int run_overridden(const char *name, char **arguments) {
  char program[4096], *folders = strdup(getenv("PATH") ?: "/usr/bin:/bin");
  char *own = strstr(folders, "/.drvs/");
  for (char *folder = strtok(own ?: folders, ":"); folder; folder = strtok(NULL, ":")) {
    snprintf(program, sizeof program, "%s/%s", folder, name);
    if (strncmp(folder, "/.drvs/bin", 10) != 0) execv(program, arguments);
  }
  /* R's parallelly asks for the version before it starts its workers. */
  if (strcmp(name, "ssh") == 0 && arguments[1] && strcmp(arguments[1], "-V") == 0) return fputs("DRVS ssh, for the nodes of jobs\n", stderr) < 0;
  fprintf(stderr, "%s: command not found\n", name);
  return 127;
}

/* Whether the destination of an ssh command is a task, or a node of the DRVM. */
static bool is_inside(char **arguments) {
  for (; *arguments && **arguments == '-'; arguments++) {
    size_t flags = strcspn(*arguments, "BbcDEeFIiJLlmOoPpQRSWw");
    if (flags + 1 == strlen(*arguments) && arguments[1]) arguments++;
  }
  if (!*arguments) return false;
  char *host = strrchr(*arguments, '@') ? strrchr(*arguments, '@') + 1 : *arguments, node[256];
  bool is_found = strncmp(host, "task-", 5) == 0 && host[5] && !host[5 + strspn(host + 5, "0123456789")];
  FILE *nodes = fopen("/etc/drvs/nodes", "re");
  while (nodes && !is_found && fscanf(nodes, "%255s", node) == 1) is_found = strcmp(node, host) == 0;
  if (nodes) fclose(nodes);
  return is_found;
}

int main(int count, char **arguments) {
  const char *name = program_invocation_short_name;
  if (count == 0) return 2;
#ifdef __x86_64__
  if (count == 2 && strcmp(name, "drvs-init") == 0 && strcmp(arguments[1], "xsave") == 0) return print_xsave();
#endif
  if (count > 2 && strcmp(name, "drvs-init") == 0 && strcmp(arguments[1], "container-command") == 0) return container_command_main(arguments + 2);
  if (count == 2 && strcmp(name, "drvs-guest") == 0) return guest_main(arguments[1]);
  if (strcmp(name, "df") == 0) {
    setenv("LD_PRELOAD", "/.drvs/bin/df-preload.so", 1);
    return run_overridden(name, arguments);
  }
  if (strcmp(name, "ssh") == 0 && (getenv("DRVS_OWN_SSH") || !is_inside(arguments + 1))) {
    unsetenv("DRVS_OWN_SSH");
    return run_overridden(name, arguments);
  }
  if (strstr(name, "-smi")) {
    bool has_gpu = access("/dev/nvidiactl", F_OK) == 0 || access("/dev/kfd", F_OK) == 0;
    if (!has_gpu && getenv("DRVS_GPU_NOTICE")) fail(1, "this task has no GPU. %s", getenv("DRVS_GPU_NOTICE"));
    return run_overridden(name, arguments);
  }
  run_from_memory(name, arguments);
  if (strcmp(name, "drvs-init") == 0) return init_main();
  if (strcmp(name, "on") == 0) return on_main(arguments + 1);
  if (strcmp(name, "on-ssh") == 0) return remote_shell_main(arguments + 1);
  if (strcmp(name, "nodes") == 0 || strcmp(name, "tasks") == 0) return query_main(name, arguments + 1);
  if (strcmp(name, "drvs-job") == 0) return actions_main(arguments + 1);
  if (strcmp(name, "drvs-tunnel") == 0) return tunnel_main(arguments + 1);
  /* The gateway runs it as the shell of a session, with the port as the command. */
  if (strcmp(name, "drvs-login") == 0 && count == 3) return login_forward_main(arguments[2]);
  if (strcmp(name, "drvs-login") == 0) return login_server_main();
  if (strcmp(name, "drvs-terminal") == 0 || strcmp(name, "drvs-shell") == 0) return login_client_main(arguments + 1);
  return slurm_main(name, arguments + 1);
}
