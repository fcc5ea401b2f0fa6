#!/bin/bash
#SBATCH --nodes=1 --ntasks-per-node=3
#SBATCH -o %%-%t-%n.out
. /home/cases/171/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
srun /home/cases/171/task step0 'pause; echo out $rank; echo err $rank >&2'
echo "step0 $?"
pause
