sbatch -Q -c 1 --mem-per-cpu=60 --output=sub/j%A.out --export=GIVEN,EXTRA=1 job.sh
echo "sbatch $?"
