/* Leaves messages in every state of a rendezvous, and a lock with a waiter, until the file /go exists; then completes them. */
#include "../../sdk/dvos.h"
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { CHATTER = 100000 };

static void await_go(void) {
  while (access("/go", F_OK) != 0) usleep(20000);
}

/* A child on `node` that asks its parent once, and exits with 0 if the reply is its number plus one. */
static void ask(int node, int parent, int number) {
  if (dvos_fork_on(node) != 0) return;
  dvos_message message = {.type = number};
  exit(dvos_sendrec(parent, &message) == 0 && message.type == number + 1 ? 0 : 1);
}

static void reply(dvos_message *message) {
  message->type++;
  if (dvos_send(message->source, message) != 0) exit(2);
}

/* Two processes that exchange numbered requests all the time. Each must come once, in order. */
static void chatter(void) {
  if (dvos_fork_on(1) != 0) return;
  int server = dvos_endpoint(), is_client = dvos_fork_on(2) == 0;
  for (int next = CHATTER;; next += 2) {
    dvos_message message = {.type = next};
    if (is_client) {
      if (next % 64 == 0 && access("/go", F_OK) == 0) message.type = 1;
      int asked = message.type;
      if (dvos_sendrec(server, &message) != 0 || message.type != asked + 1) exit(3);
      if (asked == 1) exit(0);
    } else {
      if (dvos_receive(DVOS_ANY, &message) != 0 || (message.type != next && message.type != 1)) exit(4);
      reply(&message);
      int32_t status;
      if (message.type == 2) exit(dvos_wait(-1, 0, &status) > 0 && status == 0 ? 0 : 5);
    }
  }
}

/* A child that waits for the parent's lock while a message of its group is undelivered. */
static void contend(uint64_t held) {
  if (dvos_fork_on(2) != 0) return;
  uint64_t token;
  dvos_event event;
  char text[64] = "";
  if (dvos_group_join("group", 5, 0) < 0 || dvos_group_send("group", 5, "m", 1, 0) < 0) exit(8);
  if (dvos_lock("door", 4, DVOS_LOCK_EXCLUSIVE, &token) != 0 || token <= held || access("/go", F_OK) != 0) exit(9);
  do {
    if (dvos_group_receive("group", 5, &event, text, sizeof text, 0) < 0) exit(10);
  } while (event.kind != DVOS_EVENT_MESSAGE);
  exit(text[0] == 'm' ? 0 : 11);
}

int main(void) {
  int self = dvos_endpoint();
  dvos_message taken, queued;
  uint64_t token;
  if (dvos_lock("door", 4, DVOS_LOCK_EXCLUSIVE, &token) != 0) return 12;
  contend(token);
  chatter();
  ask(1, self, 10);
  if (dvos_receive(DVOS_ANY, &taken) != 0) return 6;
  ask(2, self, 20);
  puts("ready");
  fflush(stdout);
  await_go();
  if (dvos_receive(DVOS_ANY, &queued) != 0) return 7;
  printf("%d %d", taken.type, queued.type);
  reply(&taken);
  reply(&queued);
  if (dvos_unlock("door", 4) != 0) return 13;
  for (int32_t status; dvos_wait(-1, 0, &status) > 0;) printf(" %d", status);
  return 0;
}
