#!/bin/bash
#SBATCH --nodes=1 --ntasks-per-node=2
#SBATCH -e j%A.err
#SBATCH --open-mode=truncate
. /home/cases/154/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
pause
srun -N 1 -n 1 --exclusive -l /home/cases/154/task step0 'echo out $rank; echo err $rank >&2; exit $((3))'
echo "step0 $?"
