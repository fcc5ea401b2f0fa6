# chain.py SEED FILE: extends a hash chain through 16 MiB of memory while FILE exists, and prints its length and end.
import hashlib
import os
import sys
import time

seed, hold = sys.argv[1].encode(), sys.argv[2]
table = hashlib.shake_128(seed).digest(16 << 20)
digest, rounds = seed, 0
print('running', flush=True)
while os.path.exists(hold):
    digest, rounds = hashlib.sha256(digest).digest(), rounds + 1
    time.sleep(0.2)
print(rounds, hashlib.sha256(digest + table).hexdigest())
