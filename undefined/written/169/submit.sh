sbatch -Q -N 2 -o %%-%t-%n.out job.sh
echo "sbatch $?"
