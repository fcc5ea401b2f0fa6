#!/bin/bash
#SBATCH --nodes=2 --ntasks-per-node=2 -n 4
#SBATCH -c 2
. /home/cases/165/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
export EXTRA=exported; cd /home/cases/165/sub
pause
srun ./missing; echo "missing $?"
