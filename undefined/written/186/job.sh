#!/bin/bash
#SBATCH --nodes=1 --ntasks-per-node=1 -n 1
#SBATCH -c 1
#SBATCH -e j%j.err
. /home/cases/186/task script ''
[ -z "$SLURM_CPUS_PER_TASK" ] || export SRUN_CPUS_PER_TASK=$SLURM_CPUS_PER_TASK
echo "arguments $# $*"; echo error >&2; cat
srun -n 2 /home/cases/186/task step0 'echo out $rank; echo err $rank >&2'
echo "step0 $?"
srun --ntasks-per-node=1 -c 2 --mem-per-cpu=20 -K /home/cases/186/task step1 'pause; [ $rank = 0 ] || linger step1.$rank; await $(seq -f .step1.%g 1 $((SLURM_STEP_NUM_TASKS - 1))); exit 4'
echo "step1 $?"
pause
srun -N 1 -n 1 -c 1 --mem=180 --gres=none --exact /home/cases/186/task pair2a 'mark .pair2a; pause; sleep 1; mark .pair2end' &
await .pair2a
srun -N 1 -n 1 -c 1 --mem=180 --gres=none --exact /home/cases/186/task pair2b '[ -e $here/.pair2end ] || echo too early'; echo "pair2b $?"
wait $!; echo "pair2a $?"
exit 1
