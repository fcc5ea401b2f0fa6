sbatch -Q --mem-per-cpu=60 -o %%-%t-%n.out -t 40:30 job.sh
echo "sbatch $?"
