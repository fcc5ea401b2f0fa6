sbatch -Q --nodes=2 --ntasks-per-node=2 -n 4 job.sh
echo "sbatch $?"
