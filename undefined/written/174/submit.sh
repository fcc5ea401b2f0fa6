sbatch -Q --mem=300M -o %x.out --error=/dev/null job.sh
echo "sbatch $?"
