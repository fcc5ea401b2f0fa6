"""results.py JOURNAL: waits for the file `go` with a database open and `cp -ax` half done, then opens second connections.

SQLite and cp both compare device numbers from before the wait with those after it.
"""
import contextlib
import glob
import os
import sqlite3
import subprocess
import sys
import time

INSERT = "insert into results values (zeroblob(500))"


def connect():
    return sqlite3.connect("results.db", isolation_level=None, timeout=0)


def in_second_connection(statement):
    with contextlib.closing(connect()) as database:
        try:
            return database.execute(statement).fetchone()
        except sqlite3.DatabaseError as error:
            return (error,)


kept = connect()
kept.executescript(f"pragma journal_mode={sys.argv[1]}; create table results (x); {INSERT}")
for number in range(60):
    os.makedirs(f"results/{number // 6}", exist_ok=True)
    with open(f"results/{number // 6}/{number:0200}", "w") as file:
        print(number, file=file)
# The full pipe of -v holds cp in the middle of its work.
copy = subprocess.Popen(["cp", "-axv", "results", "copy"], stdout=subprocess.PIPE, bufsize=0, pipesize=4096)
copy.stdout.read(1)
print("ready", flush=True)
while "go" not in os.listdir():
    time.sleep(1)

kept.execute("begin immediate")
print("second writer:", *in_second_connection("begin immediate") or ["admitted"])
kept.execute("commit")
for _ in range(10):
    kept.execute(INSERT)
    in_second_connection(INSERT)
kept.close()
print("rows:", *in_second_connection("select count(*) from results"), *in_second_connection("pragma integrity_check"))
assert len(glob.glob("copy/*/*")) < 30, "cp was not held"
copy.communicate()
differences = subprocess.run(["diff", "-r", "results", "copy"], stdout=subprocess.DEVNULL)
print(f"files: {len(glob.glob('copy/*/*'))}, cp: {copy.returncode}, diff: {differences.returncode}")
