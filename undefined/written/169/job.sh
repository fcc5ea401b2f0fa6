#!/bin/bash
#SBATCH --mem=300M
#SBATCH -J name
. /home/cases/169/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
pause
srun -n 3 -l /home/cases/169/task step0 'pause; echo out $rank; echo err $rank >&2'
echo "step0 $?"
exit 1
