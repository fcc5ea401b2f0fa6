from toil.common import Toil
from toil.job import Job
from work import square

SIZE = {"memory": "400M", "cores": 1, "disk": "10M"}


def total(squares):
    return sum(squares)


def spread(job):
    squares = [job.addChildFn(square, number, **SIZE).rv() for number in range(8)]
    return job.addFollowOnFn(total, squares, **SIZE).rv()


if __name__ == "__main__":
    with Toil(Job.Runner.getDefaultArgumentParser().parse_args()) as toil:
        print(toil.start(Job.wrapJobFn(spread, **SIZE)))
