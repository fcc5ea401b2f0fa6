#!/bin/sh
# first-job.sh DEPARTMENT DRVM NODES
# Runs a job on that many nodes, prints its output, and deletes the DRVM. An interrupted run's DRVM is used again.
set -eu
drvm="$1~$2"
quietly() {
  output=$("$@" 2>&1) || { echo "$output" && return 1; }
}
drvs drvm show "$drvm" >/dev/null 2>&1 ||
  quietly drvs drvm create "$2" --tenant "$1" --dvos linux --nodes "$3" --cpu "$(($3 * 500))m" --memory "$(($3 * 512))Mi"
trap 'quietly drvs drvm delete --yes "$drvm"' EXIT
status=0
quietly drvs job submit "$drvm" - --wait <<END || status=$?
#!/bin/sh
#SBATCH --nodes=$3 --mem=64M --time=10 --output=result
srun sh -c 'echo "Job \$SLURM_JOB_ID has run its task \$SLURM_PROCID."'
END
printf '%s\n' "$(drvs run "$drvm" /bin/cat result </dev/null 2>&1)"
exit $status
