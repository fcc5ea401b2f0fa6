sbatch -Q --mem=300M -o old.out job.sh
echo "sbatch $?"
