sbatch -Q job.sh
echo "sbatch $?"
