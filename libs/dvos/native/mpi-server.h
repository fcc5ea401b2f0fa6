/* What `srun` offers the MPI libraries of its ranks: one TCP port, with PMIx (mpi-pmix.c) and PMI-1 (mpi-pmi.c). */
#pragma once
#include "job.h"

enum { EVERY_RANK = -1 };

typedef struct Client Client;
struct Client {
  int fd;
  /* -1 until it has shown the step's secret. */
  int rank;
  unsigned serial;
  /* A joined client is between MPI_Init and MPI_Finalize. An abandoned one waits for a rank that will not come. */
  enum { CLIENT_IDLE, CLIENT_JOINED, CLIENT_ABANDONED } state;
  /* Serves the first request of `input`. Returns its length, or 0 if it is not complete. */
  size_t (*serve)(Client *);
  Buffer input, output;
};

typedef struct {
  const char *host;
  /* The position of its host among those of the step, and its own among the ranks there. */
  int node, local;
  int abort_code;
  bool has_ended, has_committed;
  Client *client;
  /* What it has committed with PMIx, for the ranks on its host and for the others. */
  Buffer near, far;
} Member;

typedef struct {
  int size, nodes;
  /* The secrets: the namespace of PMIx, and the id of rank 0 in PMI. */
  char name[48];
  int first_id;
  Member *members;
} World;
extern World world;

/* A request that waits for other ranks. */
typedef struct Wait Wait;
struct Wait {
  Client *client;
  uint32_t tag;
  /* The rank whose data it needs. A barrier has EVERY_RANK, or else the lowest rank of its group. */
  int rank;
  /* Of a barrier: the number of its ranks, and a hash of their list. 0 for data. */
  int count;
  uint64_t group;
  void (*respond)(const Wait *);
};

/* mpi-server.c */
void mpi_join(Client *client);
void mpi_leave(Client *client);
void mpi_close(Client *client);
void mpi_abort(Client *client, int code);
void mpi_wait(Wait wait);
void mpi_committed(int rank);
/* Says once that a rank has asked for what only its own launcher has. */
void mpi_refuse(const char *what);

/* mpi-pmi.c: the hosts of the ranks in MPICH's notation, or NULL if that is too long. */
const char *pmi_mapping(void);

size_t pmix_serve(Client *client);
size_t pmi_serve(Client *client);
