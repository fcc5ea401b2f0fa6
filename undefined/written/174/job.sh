#!/bin/bash
#SBATCH --nodes=1 --ntasks-per-node=3 -n 3
#SBATCH --gres=gpu:1
#SBATCH --export=ALL,EXTRA=1
. /home/cases/174/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
trap 'mark signal0.script' USR2
srun -N 1 -n 1 --ntasks-per-node=1 /home/cases/174/task signal0 'trap "mark signal0.$rank" USR2; echo $SLURM_STEP_ID >$here/.signal0.$rank; until [ -e $here/.signal0.end ]; do sleep 0.1; done 2>/dev/null' &
await .signal0.0; pause; sleep 0.3; step=$(cat $here/.signal0.0)
scancel $SLURM_JOB_ID.$step; wait $!
echo "signal0 $?"
pause
