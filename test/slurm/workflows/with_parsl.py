import parsl
from parsl.addresses import address_by_interface
from parsl.launchers import SrunLauncher
from parsl.providers import SlurmProvider
from work import square

if __name__ == "__main__":
    provider = SlurmProvider(nodes_per_block=2, launcher=SrunLauncher(), walltime="00:20:00")
    executor = parsl.HighThroughputExecutor(provider=provider, max_workers_per_node=1, address=address_by_interface("eth0"))
    with parsl.load(parsl.Config(executors=[executor])):
        results = [parsl.python_app(square)(number) for number in range(8)]
        print(sum(result.result() for result in results))
