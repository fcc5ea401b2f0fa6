sbatch -Q -D sub job.sh
echo "sbatch $?"
