#!/bin/bash
#SBATCH --nodes=2 --ntasks-per-node=2
#SBATCH --open-mode=truncate
#SBATCH -t 30
. /home/cases/157/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
trap 'mark signal0.script' USR1
srun -N 2 -n 2 --ntasks-per-node=1 /home/cases/157/task signal0 'trap "mark signal0.$rank" USR1; echo $SLURM_STEP_ID >$here/.signal0.$rank; until [ -e $here/.signal0.end ]; do sleep 0.1; done 2>/dev/null' &
await .signal0.0 .signal0.1; pause; sleep 0.3; step=$(cat $here/.signal0.0)
scancel -s USR1 $SLURM_JOB_ID.$step
await signal0.0 signal0.1; sleep 0.5 2>/dev/null; mark .signal0.end; wait $!
echo "signal0 $?"
srun -N 1 -n 1 -c 1 --mem=20 --gres=none --exact /home/cases/157/task pair1a 'mark .pair1a; pause; await .pair1b' &
await .pair1a
srun -N 1 -n 1 -c 1 --mem=20 --gres=none --exact /home/cases/157/task pair1b 'mark .pair1b'; echo "pair1b $?"
wait $!; echo "pair1a $?"
pause
srun -n 2 --ntasks-per-node=1 -c 2 -l -o step2-%t.out /home/cases/157/task step2 'echo out $rank; echo err $rank >&2'
echo "step2 $?"
trap 'mark terminated; exit 5' TERM
scancel $SLURM_JOB_ID & while :; do sleep 0.1; done 2>/dev/null
