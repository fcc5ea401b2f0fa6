#!/bin/bash
#SBATCH --mem-per-cpu=60
#SBATCH --error=/dev/null
#SBATCH -i input
. /home/cases/151/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
srun ./missing; echo "missing $?"
pause
srun -m cyclic --mem-per-cpu=20 /home/cases/151/task step0 'echo out $rank; echo err $rank >&2'
echo "step0 $?"
exit 1
