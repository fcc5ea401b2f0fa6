"""transfers.py JOURNAL STOP [STEPS]: prints SQL for a bank's transfers, until it has done STEPS or the file STOP exists.

Every run prints the same SQL and writes the same journal. A lost or repeated effect changes them, and so does a clock or a
random number that a recovery has answered differently. After each step it waits for a line of input, because time.sleep
fails in this build.
"""
import hashlib
import json
import os
import random
import sys
import time

ACCOUNTS = 200

journal_path, stop_path = sys.argv[1:3]
steps = int(sys.argv[3]) if len(sys.argv) > 3 else None
dice = random.Random(22)
digest = hashlib.sha256()
balances = {}
# What no second run could repeat goes to a file, and must agree with what the process remembers.
noise = open(journal_path + ".noise", "ab+", buffering=0)
remembered = bytearray()
latest = time.monotonic_ns()

print("CREATE TABLE transfer(step INTEGER PRIMARY KEY, source, target, amount, memo);")
print("CREATE INDEX by_source ON transfer(source);")
step = 0
with open(journal_path, "a", buffering=1) as journal:
    while step != steps and not os.path.exists(stop_path):
        step += 1
        source, target = dice.sample(range(ACCOUNTS), 2)
        amount = dice.randrange(1, 10_000)
        balances[source] = balances.get(source, 0) - amount
        balances[target] = balances.get(target, 0) + amount
        digest.update(json.dumps([step, balances[source], balances[target]]).encode())

        now = time.monotonic_ns()
        assert now >= latest, "the clock has gone back"
        latest = now
        entry = os.urandom(8) + now.to_bytes(8, "little")
        noise.write(entry)
        remembered += entry

        journal.write(f"{step} {digest.hexdigest()}\n")
        print(f"INSERT INTO transfer VALUES ({step}, {source}, {target}, {amount}, '{digest.hexdigest() * 8}');")
        print(f"SELECT max(step), count(*), sum(amount), substr(max(memo), 1, 64) FROM transfer WHERE source = {source};", flush=True)
        sys.stdin.readline()

noise.seek(0)
assert noise.read() == remembered, "the file and the memory disagree"
