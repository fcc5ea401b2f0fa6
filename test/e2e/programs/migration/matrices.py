"""NumPy in threads that keep computing while the main thread waits at each gate."""
import hashlib
import subprocess
import threading
import time

import numpy


def multiply(matrix, results, done):
    while True:
        results.add(hashlib.sha256((matrix @ matrix).tobytes()).hexdigest())
        if done.is_set():
            return
        time.sleep(0.05)


random = numpy.random.default_rng(1)
for stage in range(1, 6):
    done, results = threading.Event(), [set(), set()]
    matrices = [random.integers(0, 100, (96, 96)).astype(float) for _ in results]
    threads = [threading.Thread(target=multiply, args=(*each, done)) for each in zip(matrices, results)]
    for thread in threads:
        thread.start()
    subprocess.run(["sh", "gate", str(stage)], check=True)
    done.set()
    for thread in threads:
        thread.join()
    print(stage, results)
