"""writer.py NAME: commits numbered rows to a shared database until `writers.end` exists, mostly inside a transaction."""
import os
import sqlite3
import sys
import time

database = sqlite3.connect("rows.db", timeout=3600, isolation_level=None)
count = 0
while "writers.end" not in os.listdir():
    database.execute("begin immediate")
    database.execute("create table if not exists rows (writer, number)")
    database.execute("insert into rows values (?, ?)", (sys.argv[1], count))
    time.sleep(1)
    database.execute("commit")
    count += 1
    if count == 1:
        print("ready", flush=True)
    time.sleep(0.3)
numbers = [number for (number,) in database.execute("select number from rows where writer = ?", sys.argv[1:])]
assert numbers == list(range(count)), numbers
print(*database.execute("pragma integrity_check").fetchone())
