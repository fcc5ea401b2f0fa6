sbatch -Q --chdir=/home/cases/157/sub job.sh
echo "sbatch $?"
