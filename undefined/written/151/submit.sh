sbatch -Q --nodes=2 --ntasks-per-node=2 -n 4 -o old.out --export=GIVEN,EXTRA=1 -t 30 job.sh
echo "sbatch $?"
