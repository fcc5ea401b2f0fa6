/*
 * A plugin of CRIU 4 (criu/plugin.c finds its hooks by name). It keeps a task's waits going through a checkpoint, saves what CRIU
 * would lose, and holds a restored task for the agent's comparison.
 */
#include "identity.h"
#include "injection.h"
#include "waits.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define HOOK __attribute__((visibility("default")))

/* CR_PLUGIN_STAGE__RESTORE */
enum { RESTORE_STAGE = 2 };

/* criu-preload.c */
HOOK __attribute__((weak)) int drvs_act_as_site_account(void);

/* criu-ptrace.c */
extern HOOK __attribute__((weak)) bool (*drvs_after_dump)(void);

static bool is_dumping, has_short_transfer;

static void note_short_transfer(pid_t thread) { has_short_transfer |= wait_needs_entry(thread); }

static void continue_wait(pid_t thread) { wait_continue(thread, false); }

static void prepare_release(pid_t thread) {
  wait_admit_signals(thread);
  wait_finish_transfer(thread);
}

static void mark(const char *name) { close(open(in_checkpoint(name), O_WRONLY | O_CREAT | O_CLOEXEC, 0644)); }

/* Without this mark, the action script fails a restore, which nothing would hold (criu-programs.ts). */
HOOK int cr_plugin_init(int stage) {
  if (stage != RESTORE_STAGE) return drvs_act_as_site_account ? drvs_act_as_site_account() : 0;
  mark("restore.plugin");
  return 0;
}

static bool inspect(pid_t init) {
  FILE *facts = fopen(in_checkpoint("dump.facts"), "we");
  if (!facts || !list_processes(init) || !write_kernel_facts(facts) || !save_identity(facts)) return false;
  for (size_t at = 0; at < process_count; at++) {
    const char *gap = clock_patch_gap(processes[at].host_pid);
    if (gap) fprintf(facts, "#clock-gap-%d\t%s\n", processes[at].host_pid, gap);
    for_each_thread(processes[at].host_pid, note_short_transfer);
  }
  if (has_short_transfer) fputs("#short transfer\tyes\n", facts);
  if (!take_terminals(facts, true) || fclose(facts) != 0) return false;
  FILE *image = fopen(in_checkpoint("images/terminals.img"), "we");
  return image && save_terminals(image) && fclose(image) == 0;
}

/* Called for each process, the init first. All are stopped, and their registers are not yet read. ENOTSUP lets CRIU go on. */
HOOK int cr_plugin_checkpoint_devices(int process) {
  if (is_dumping) return -ENOTSUP;
  is_dumping = true;
  /* Tells the agent that this plugin is loaded, and when the task stopped (checkpoint-folder.ts). */
  mark("dump.stopped");
  if (&drvs_after_dump) drvs_after_dump = save_late_identity;
  bool is_inspected = inspect(process);
  for (size_t at = 0; at < process_count; at++) for_each_thread(processes[at].host_pid, continue_wait);
  return is_inspected ? -ENOTSUP : -EIO;
}

/* The last hook before restored threads run. It too is called for each process, the init first. */
HOOK int cr_plugin_resume_devices_late(int process) {
  if (process_count == 0) hold_restored_task(process);
  for_each_thread(process, prepare_release);
  patch_clock_calls(process);
  return -ENOTSUP;
}

/* The last hook of a dump, before the threads run on or are killed. */
HOOK void cr_plugin_fini(void) {
  if (!is_dumping) return;
  refill_terminals();
  for (size_t at = 0; at < process_count; at++) for_each_thread(processes[at].host_pid, prepare_release);
}
