sbatch -Q --mem=200 job.sh
echo "sbatch $?"
