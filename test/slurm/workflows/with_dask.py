from dask.distributed import Client
from dask_jobqueue import SLURMCluster
from work import square

with SLURMCluster(cores=1, memory="400MB", account="physics", log_directory="logs") as cluster, Client(cluster) as client:
    cluster.scale(jobs=2)
    client.wait_for_workers(2)
    print(sum(client.gather(client.map(square, range(8)))))
