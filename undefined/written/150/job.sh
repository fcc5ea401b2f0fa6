#!/bin/bash
#SBATCH --gpus-per-node=1
#SBATCH --mem=300M
#SBATCH --output=sub/%%-%t-%n.out
. /home/cases/150/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
pause
srun -i 0 </home/cases/150/input /home/cases/150/task step0 'cat'
echo "step0 $?"
trap 'mark signal1.script' USR2
srun -N 1 -n 1 --ntasks-per-node=1 /home/cases/150/task signal1 'trap "mark signal1.$rank" USR2; echo $SLURM_STEP_ID >$here/.signal1.$rank; until [ -e $here/.signal1.end ]; do sleep 0.1; done 2>/dev/null' &
await .signal1.0; pause; sleep 0.3; step=$(cat $here/.signal1.0)
scancel -s USR2 $SLURM_JOB_ID
await signal1.0; sleep 0.5 2>/dev/null; mark .signal1.end; wait $!
echo "signal1 $?"
SLURM_EXPORT_ENV=GIVEN srun --ntasks-per-node=1 --exact /home/cases/150/task step2 'echo out $rank; echo err $rank >&2; exit $((2 * (rank == 0)))'
echo "step2 $?"
