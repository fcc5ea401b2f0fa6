#!/bin/bash
#SBATCH --mem=200
#SBATCH --job-name="two words"
#SBATCH -o old.out
. /home/cases/160/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
srun -n 1 /home/cases/160/task step0 'pause; echo out $rank; echo err $rank >&2'
echo "step0 $?"
srun -N 1 -n 1 -r 1 --exact /home/cases/160/task step1 'echo out $rank; echo err $rank >&2'
echo "step1 $?"
pause
exit 137
