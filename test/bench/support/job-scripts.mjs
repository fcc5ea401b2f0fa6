// Bash scripts that time a job queue. Each follows NOW, and prints milliseconds.
export const NOW = 'now() { date +%s%3N; }; settle() { while squeue -h | grep -q .; do sleep 0.2; done; }';

export const arrayOf = (jobs) =>
  `began=$(now); sbatch -Q -a 1-${jobs} -o /dev/null --wrap true; settle; echo $(($(now) - began))`;
