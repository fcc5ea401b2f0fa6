SBATCH_TIMELIMIT=45 sbatch -Q --cpus-per-gpu=2 job.sh a
echo "sbatch $?"
