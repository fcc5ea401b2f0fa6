/*
 * Stopping a thread interrupts the system call that it waits in. Some calls then fail with EINTR although no signal was
 * caught, and CRIU makes every timed wait do so. These functions make the thread repeat the call instead. The caller is
 * the thread's tracer, and the thread is stopped. On arm64, they only tell the task's library of the stop.
 */
#pragma once
#define _GNU_SOURCE
#include <stdbool.h>
#include <sys/types.h>

/* @param has_restart_block the kernel will continue a timed wait by itself, which it cannot after a checkpoint */
void wait_continue(pid_t thread, bool has_restart_block);

/* Before `wait_continue`: whether the stop has cut a transfer short, other than a `write` that the library's wrapper would finish. */
bool wait_needs_entry(pid_t thread);

/* For a thread that CRIU has set up to repeat a call: a signal that has arrived since interrupts it, as it would have. */
void wait_admit_signals(pid_t thread);

/* After `wait_continue`, just before the thread runs on: makes it transfer the rest, if the stop has cut a transfer short. */
void wait_finish_transfer(pid_t thread);
