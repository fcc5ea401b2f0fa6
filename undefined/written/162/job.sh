#!/bin/bash
#SBATCH -N 2 -n 2
#SBATCH --mem=200
#SBATCH -o old.out
#SBATCH -t 30
. /home/cases/162/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
pause
trap 'mark signal0.script' USR2
srun -N 2 -n 2 --ntasks-per-node=1 /home/cases/162/task signal0 'trap "mark signal0.$rank" USR2; echo $SLURM_STEP_ID >$here/.signal0.$rank; until [ -e $here/.signal0.end ]; do sleep 0.1; done 2>/dev/null' &
await .signal0.0 .signal0.1; pause; sleep 0.3; step=$(cat $here/.signal0.0)
scancel -s TERM $SLURM_JOB_ID; wait $!
echo "signal0 $?"
srun --mem=50 -l /home/cases/162/task step1 'echo out $rank; echo err $rank >&2'
echo "step1 $?"
srun -N 1 -n 1 -c 1 --mem=20 --gres=none --exact /home/cases/162/task pair2a 'mark .pair2a; pause; await .pair2b' &
await .pair2a
srun -N 1 -n 1 -c 1 --mem=20 --gres=none --exact /home/cases/162/task pair2b 'mark .pair2b'; echo "pair2b $?"
wait $!; echo "pair2a $?"
