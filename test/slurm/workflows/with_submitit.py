import submitit
from work import square

executor = submitit.AutoExecutor(folder="logs/%j", cluster="slurm")
executor.update_parameters(timeout_min=20, slurm_partition="short", slurm_mem="100M", slurm_array_parallelism=4)
print(sum(job.result() for job in executor.map_array(square, range(8))))
