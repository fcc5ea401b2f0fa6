#!/bin/bash
#SBATCH --nodes=1 --ntasks-per-node=2 -n 2
#SBATCH --job-name="two words"
. /home/cases/215/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
srun -N 1 -n 1 --exact --mem-per-cpu=20 -o step0.out /home/cases/215/task step0 'echo out $rank; echo err $rank >&2'
echo "step0 $?"
srun -O -n 3 --export=ALL,EXTRA=step -t 10 /home/cases/215/task step1 'echo out $rank; echo err $rank >&2'
echo "step1 $?"
trap 'mark signal2.script' USR2
srun -N 1 -n 1 --ntasks-per-node=1 /home/cases/215/task signal2 'trap "mark signal2.$rank" USR2; echo $SLURM_STEP_ID >$here/.signal2.$rank; until [ -e $here/.signal2.end ]; do sleep 0.1; done 2>/dev/null' &
await .signal2.0; pause; sleep 0.3; step=$(cat $here/.signal2.0)
kill -USR2 $!
await signal2.0; sleep 0.5 2>/dev/null; mark .signal2.end; wait $!
echo "signal2 $?"
pause
kill -TERM $$
