/* The roles of coordination.lab.test.ts: coordination ROLE. */
#include "../../sdk/dvos.h"
#include "check.h"
#include <fcntl.h>
#include <unistd.h>

#define GATE DVOS_TEXT("gate")
#define TURN DVOS_TEXT("turn")
#define COUNTER DVOS_TEXT("counter")
#define POOL DVOS_TEXT("pool")

/* Waits for the holder, which puts all waiters into the gate's queue at once, and tells the place in which it gets in. */
static void waiter(void) {
  CHECK(dvos_lock(GATE, DVOS_LOCK_EXCLUSIVE, NULL) == 0);
  puts("ready");
  CHECK(dvos_cond_wait(TURN, GATE, NULL) == 0);
  CHECK(dvos_sem_acquire(POOL, 2, 3, DVOS_LOCK_NOWAIT, NULL) == 0 && dvos_unlock(POOL) == 0);
  printf("place %d\n", dvos_ds_publish(TURN, "", 0, 0));
}

static void holder(void) {
  uint64_t token, told;
  char name[8] = "";
  CHECK(dvos_elect(GATE, DVOS_TEXT("holder"), 0, &token) == 0);
  CHECK(dvos_leader(GATE, name, sizeof name, &told) == 6 && told == token && strcmp(name, "holder") == 0);
  CHECK(dvos_sem_acquire(POOL, 2, 3, 0, NULL) == 0);
  printf("ready, before %d\n", dvos_cond_signal(TURN, 1));
  dvos_pause();
}

/* Counts in shared memory under a lock and multicasts each number, until "enough" is published. Both must agree at all times. */
static void counter(void) {
  static struct {
    uint64_t token, count;
  } shared, twin;
  uint64_t heard = 0, token, data[8];
  dvos_event event;
  int fd = open(DVOS_SHM_FOLDER "/counter", O_RDWR | O_CREAT);
  CHECK(ftruncate(fd, sizeof shared) == 0 && dvos_group_join(COUNTER, DVOS_GROUP_WITH_STATE) > 0);
  CHECK(dvos_group_receive(COUNTER, &event, data, sizeof data, 0) > 0);
  if (event.kind == DVOS_EVENT_STATE) heard = data[0];
  while (dvos_ds_retrieve(DVOS_TEXT("enough"), NULL, 0) < 0) {
    CHECK(dvos_lock(COUNTER, DVOS_LOCK_EXCLUSIVE, &token) == 0);
    while (dvos_group_receive(COUNTER, &event, data, sizeof data, DVOS_GROUP_NOWAIT) >= 0) {
      if (event.kind == DVOS_EVENT_MESSAGE) CHECK(data[0] == ++heard);
      if (event.kind == DVOS_EVENT_STATE_WANTED) CHECK(dvos_group_state(COUNTER, event.view, &heard, sizeof heard) == 0);
    }
    CHECK(dvos_msync(fd, 0, &shared, &twin, sizeof shared, DVOS_REFRESH) == 0);
    CHECK(shared.token < token && shared.count == heard);
    shared.token = token;
    shared.count++;
    usleep(5000);
    CHECK(dvos_group_send(COUNTER, &shared.count, sizeof shared.count, 0) == 0);
    CHECK(dvos_msync(fd, 0, &shared, &twin, sizeof shared, DVOS_PUBLISH) == 0);
    CHECK(dvos_unlock(COUNTER) == 0);
    printf(".");
  }
}

int main(int count, char **arguments) {
  setvbuf(stdout, NULL, _IONBF, 0);
  if (strcmp(arguments[1], "waiter") == 0) waiter();
  else if (strcmp(arguments[1], "holder") == 0) holder();
  else if (strcmp(arguments[1], "counter") == 0) counter();
  else if (strcmp(arguments[1], "enough") == 0) CHECK(dvos_ds_publish(DVOS_TEXT("enough"), "", 0, 0) > 0);
  else {
    /* Has RS start DS again. */
    dvos_message restart = {.type = 0x702, .payload = {7}};
    CHECK(dvos_sendrec(2, &restart) == 0 && restart.type == 0);
  }
}
