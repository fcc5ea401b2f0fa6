"""Commits consecutive numbers to ledger.db until the file `stop` exists, and prints each after its commit."""
import os
import sqlite3
import sys
import time

database = sqlite3.connect("ledger.db", timeout=600, isolation_level=None)
while not os.path.exists("stop"):
    database.execute("begin immediate")
    [(number,)] = database.execute("select count(*) + 1 from ledger")
    database.execute("insert into ledger values (?, ?)", (number, sys.argv[1]))
    # One of two writers nearly always has a transaction open.
    time.sleep(0.1)
    database.execute("commit")
    print(number, flush=True)
    time.sleep(0.11)
database.close()
print("end")
