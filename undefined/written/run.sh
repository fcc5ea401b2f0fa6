#!/bin/bash
# Runs the cases whose folders are listed in `order`, given an empty queue. Leaves the accounting in `jobs`, and in `waiting`
# the jobs that can never start.
next_id() {
  id=$(sbatch --parsable --hold --wrap true) && scancel "$id" && echo "$id"
}
first=$(next_id)
export GIVEN=inherited OTHER=too
xargs -P 12 -I % sh -c 'cd % && bash submit.sh >submit.out 2>&1 </dev/null; true' <order
while squeue -h -o %r | grep -qv DependencyNeverSatisfied; do sleep 1; done
squeue -h -r -o %i >waiting
squeue -h -r -o %i | xargs -r scancel

# Slurm's accounting follows its queue with a delay.
ids=$(seq -s , "$first" "$(next_id)")
fields=WorkDir,JobID,JobIDRaw,JobName,State,ExitCode,DerivedExitCode,AllocCPUS,NNodes,NTasks,AllocTRES,Timelimit
until sacct -n -P -j "$ids" -o $fields >"jobs" && ! grep -q '|\(RUNNING\|PENDING\|REQUEUED\|allocation\)|' jobs; do sleep 1; done
