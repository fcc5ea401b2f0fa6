/*
 * mpi-squares ROUNDS NUMBERS [FILE]: sums the squares of 0, 1, 2, ... modulo 2^64, NUMBERS of them in each round.
 * The ranks also pass a large message around a ring. While FILE exists, it goes on with further rounds, slowly.
 */
#include <inttypes.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { RING_WORDS = 16384, SLOW_REST_SECONDS = 8 };
static const double SLOW_ROUND_SECONDS = 0.2;
static uint64_t ring[RING_WORDS];

/* Sleeps while it waits for the other ranks: in a blocking call it would spin for as long as one of them is frozen. */
static void rest(void) {
  MPI_Request request;
  int is_done = 0;
  MPI_Ibarrier(MPI_COMM_WORLD, &request);
  while (!is_done) usleep(30000), MPI_Test(&request, &is_done, MPI_STATUS_IGNORE);
}

int main(int count, char **arguments) {
  int rank, size, goes_on = 1;
  MPI_Init(&count, &arguments);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &size);
  uint64_t rounds = strtoull(arguments[1], NULL, 10), numbers = strtoull(arguments[2], NULL, 10), round = 0, total = 0;
  double start = MPI_Wtime();
  while (goes_on) {
    double begun = MPI_Wtime();
    volatile uint64_t own = 0;
    for (uint64_t n = round * numbers + rank; n < (round + 1) * numbers; n += size) own += n * n;
    uint64_t part = own, sum, previous = (rank + size - 1) % size;
    MPI_Allreduce(&part, &sum, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
    total += sum;
    for (int word = 0; word < RING_WORDS; word++) ring[word] = total + rank + word;
    MPI_Sendrecv_replace(ring, RING_WORDS, MPI_UINT64_T, (rank + 1) % size, 0, previous, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    for (int word = 0; word < RING_WORDS; word++) {
      if (ring[word] != total + previous + word) MPI_Abort(MPI_COMM_WORLD, 3);
    }
    goes_on = ++round < rounds || (count > 3 && access(arguments[3], F_OK) == 0);
    MPI_Bcast(&goes_on, 1, MPI_INT, 0, MPI_COMM_WORLD);
    if (rank == 0 && round == 1) printf("running on %d ranks\n", size), fflush(stdout);
    if (count <= 3) continue;
    /* Ranks spin while they exchange, which on an emulated network would be nearly all the time. */
    if (goes_on && MPI_Wtime() - begun > SLOW_ROUND_SECONDS) sleep(SLOW_REST_SECONDS);
    rest();
  }
  if (rank == 0) printf("numbers %" PRIu64 " sum %" PRIu64 " seconds %.3f\n", round * numbers, total, MPI_Wtime() - start);
  return MPI_Finalize();
}
