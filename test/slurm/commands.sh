#!/bin/bash
# Prints commands.transcript on Slurm and on DRVS, given an empty queue and one node with two CPUs.
mkdir commands && cd commands || exit

# Prints a command, its output and its exit code. The id in $job is replaced by JOB.
show() {
  echo "\$ $1"
  eval "$1" >../stdout 2>../stderr
  local code=$?
  sed -E ":again; s/(^|[^0-9])$job([^0-9]|\$)/\1JOB\2/; t again; s/ +/ /g; s/ \$//" ../stdout
  [ $code = 0 ] || echo "exit $code"
}
# The same with the first line of its errors.
refused() {
  show "$1"
  head -n 1 ../stderr
}
await() { until eval "$1"; do sleep 0.1; done; }
settle() {
  await '[ -z "$(squeue -h)" ]'
  await "sacct -n -j $job -o state,jobname >../states; [ -s ../states ] && ! grep -q 'RUNNING\|PENDING\|allocation' ../states"
}
submit() { job=$(sbatch --parsable "$@"); }
# Ids of two digits do not occur in the output otherwise.
for _ in $(seq 60); do submit --hold --wrap true; done
scancel --name wrap
settle

cat >plain.sh <<'END'
#!/bin/bash
#SBATCH --job-name="two words"   # a comment
#SBATCH -t 1-2:03 --mem=100M
##SBATCH --mem=1T

#SBATCH -c2 --out %x-%j.out -e %%.err
echo "$# $2"
#SBATCH --mem=1T
for name in JOB_ID JOBID JOB_NAME CPUS_PER_TASK NTASKS NNODES JOB_NUM_NODES SUBMIT_DIR MEM_PER_NODE MEM_PER_CPU \
  CPUS_ON_NODE JOB_CPUS_PER_NODE TASKS_PER_NODE PROCID LOCALID NODEID JOB_PARTITION ARRAY_TASK_ID RESTART_COUNT; do
  echo "$name=$(printenv SLURM_$name)"
done
echo "$GIVEN $(umask)" >&2
exit 3
END
job=$((job + 1))
show '(umask 027; GIVEN=inherited sbatch -H plain.sh -n "b c")'
show 'squeue | cut -c 1-37,47-'
show 'squeue -o "%i|%A|%j|%t|%T|%M|%l|%L|%D|%C|%m|%r|%R|%P|%Z|%K|%F|%S|%N|%k|%E"'
show 'squeue -h -o "[%5j][%.12j][%12j]" | tr " " .'
show 'squeue -O "JobID,Name:.12,State:|,NumCPUs:4,TimeLimit" | tr " " .'
show 'scontrol show job $job | grep -oE "\b(JobState|Reason|TimeLimit|NumCPUs|NumTasks|Requeue|Restarts|ExitCode|WorkDir|Command|MinMemoryNode)=[^ ]*"'
show 'scontrol update JobId=$job TimeLimit=90; squeue -h -o %l'
show 'scontrol release $job'
settle
show 'cat "two words-$job.out" %.err'
show 'sacct -j $job -o JobID,JobName,Partition,AllocCPUS,State,ExitCode | tr " " .'
show 'sacct -j $job -X -p -o jobidraw,state%20,timelimit,reqmem,nnodes,ncpus,workdir'
show 'sacct -j $job -X --noheader --format=jobname%4,partition%-12,state%20 | tr " " .'
show 'sacct -b -j $job; sacct -j $job | head -n 2'
show 'squeue -h -t all -j $job -o "%t %r"'

submit -H --array=1-7:2,20%2 -o 'a-%A_%3a.out' --wrap 'env | grep ^SLURM_ARRAY_[JT].*[DTNX]= | sort'
show 'squeue -h -o "%i %F %K"'
show 'squeue -h -r -o %i'
show 'scancel ${job}_3 "${job}_[5-7]"; squeue -h -r -o %i; scontrol release $job'
settle
show 'ls a-*; cat a-*_020.out'
await 'sacct -n -X -j ${job}_20 | grep -q COMPLETED'
show 'sacct -n -P -o jobid,state -j ${job}_20'

submit -H --wrap 'exit 1'
first=$job
for kind in afterok afternotok afterany; do submit -J $kind -d $kind:$first --wrap "touch $kind.ran"; done
await '[ "$(squeue -h -n afterany -o %r)" = Dependency ]'
job=$first
show 'squeue -h -n afterany -o "%R %E"; scontrol release $job'
await '[ "$(squeue -h -o %r)" = DependencyNeverSatisfied ]'
show 'ls *.ran; squeue -h -o "%j %R %E"; scancel -u $USER'
settle

cat >steps.sh <<'END'
#!/bin/sh
#SBATCH -n 2 -o steps.out
srun -l sh -c 'echo $SLURM_PROCID/$SLURM_NTASKS $SLURM_LOCALID $SLURM_STEP_ID $SLURM_STEP_NUM_TASKS' | sort
echo input | srun cat
srun -o 'rank-%s-%t' printenv SLURM_PROCID
srun sh -c 'exit $((SLURM_PROCID + 4))' 2>/dev/null; echo $?
srun -n 1 -J killed sh -c 'kill -TERM $$' 2>/dev/null; echo $?
srun -n 3 true 2>/dev/null; echo $?
END
submit steps.sh
settle
show 'cat steps.out; grep . rank-*'
show 'sacct -n -P -j $job -o jobid,jobname,state,exitcode,ntasks'

submit -o signal.out --wrap 'trap "echo batch" USR1; srun sh -c "trap \"echo step\" USR2; echo ready; while :; do sleep 0.1; done 2>/dev/null" & while :; do wait; done'
await 'grep -qs ready signal.out'
show 'sinfo -h -o "%P %a %l %D %t"; squeue -h -o "%t %r"'
scancel -s USR2 $job
await 'grep -q step signal.out'
scancel -b -s USR1 $job
await 'grep -q batch signal.out'
scancel $job
settle
show 'head -n 3 signal.out; grep -o "JOB $job ON .* CANCELLED AT" signal.out | cut -d " " -f 1,2,5'
show 'sacct -n -X -P -j $job -o state | cut -d " " -f 1'

cat >pbs.sh <<'END'
#!/bin/sh
#PBS -N legacy -o pbs.out
#PBS -l walltime=00:05:00,nodes=1:ppn=2
echo done
END
submit -H pbs.sh
show 'squeue -h -o "%j %l %D"; squeue | grep -c $USER'
scancel $job
settle

submit -H --mem 100 -t 10 -J enter -o enter.out --wrap 'srun -J inner sh -c "echo ready; until [ -e leave ]; do sleep 0.1; done"'
show 'scontrol update JobId=$job NumCPUs=2 MinMemoryNode=200; squeue -h -o "%C %m"'
show 'squeue -o "%f %v %w %z %H %I %J %O %X %W %x %n %d %h"'
show 'squeue -o %all | head -n 1 | tr "|" "\n" | sort -u | xargs'
show 'squeue -O Deadline,HetJobID,MinTime,Reboot,PreemptTime,Profile,BatchFlag,Requeue'
scontrol release $job
await 'grep -qs ready enter.out'
show 'squeue -s -o "%i %j %P %N"'
show 'srun --jobid $job --overlap -n 1 printenv SLURM_JOB_ID'
show 'sstat -P -j $job -o JobID,NTasks,MaxRSS,AveCPU | head -n 1; sstat -j $job -o JobID,MaxRSS | head -n 2'
touch leave
settle
show 'sacct -P -X -j $job -o ALL | head -n 1'
show 'sinfo -R'
show 'sacctmgr show qos; sacctmgr -P show qos format=name,priority,maxwall'
show 'sshare | head -n 2; sshare -P -l | head -n 1'

submit -H -J former -o %x.out --wrap 'echo $SLURM_JOB_NAME'
show 'scontrol update JobId=$job Name=renamed; squeue -h -o %j; scontrol release $job'
settle
show 'cat former.out'
show 'scontrol write batch_script $job; tail -n 1 slurm-$job.sh; scontrol write batch_script $job - | head -n 1'

job=none
cat >programs <<'END'
# The offset follows the order of the list.
1,0 sh -c 'IFS=/; echo "$*"' sh %t:%o 'a %t' b\ c
END
show 'srun -Q -l --multi-prog programs | sort'
printf '%s\n' '0 echo first \' 'line' '* echo %t %o' >programs
show 'srun -Q -n 2 --multi-prog programs last | tr " " . | sort'
show 'echo 0 true >programs; srun -Q -n 2 --multi-prog programs'
for tasks in 1 2; do
  show "srun -Q -n $tasks sh -c 'seq 99999 && seq 99999 >&2 && touch ended.$tasks' 2>&1 | head -n 1; ls ended.$tasks"
done
show 'srun -Q -n 2 -l -o 1 sh -c "echo out; echo error >&2" 2>&1 | sort'
for command in 'sbatch missing.sh' 'sbatch --nonsense' 'srun --mem 1T true' 'srun -Q -o /none/x true' 'srun -Q false' 'salloc -Q missing' 'squeue -j 9999'; do
  show "SLURM_EXIT_ERROR=42 $command"
done
show 'printf "#!/bin/sh\nexit 5\n" | sbatch --wait -Q'
show 'A=1 B=2 sbatch -Q -W --export=A,C=3 -o export.out --wrap "echo \$A.\$B.\$C"; cat export.out'
show 'sbatch -Q -W --open-mode=append -o export.out -i plain.sh --wrap "head -n 1"; cat export.out'
show 'echo alone | srun -n 2 -l cat | sort; srun sh -c "exit 6"'
show 'salloc -n 2 srun printenv SLURM_NTASKS'
show 'scontrol show hostnames "n[08-10],m"; scontrol show hostlist n1,n2,n3,n7'
show 'sinfo | head -n 1; sinfo -o %P'

refused 'printf "#!/bin/sh\r\ntrue\r\n" | sbatch'
refused 'echo true | sbatch'
refused 'sbatch </dev/null'
refused 'sbatch missing.sh'
refused 'sbatch --nonsense plain.sh'
refused 'sbatch -t soon plain.sh'
refused 'sbatch --mem 1.5G plain.sh'
refused 'sbatch -a 5-1 plain.sh'
refused 'sbatch --mem 100 --mem-per-cpu 100 plain.sh'
show 'sbatch --mem 1T plain.sh'
refused 'squeue -j 9999'
refused 'scontrol show job 9999'
refused 'sacct -o nonsense'
refused 'scancel'
refused 'scancel 9999'
