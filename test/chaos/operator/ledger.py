# ledger.py write TAG: commits numbered rows to a shared SQLite database, and appends each to acks/TAG once it is committed.
# ledger.py read: prints the result of an integrity check, and the rows.
import itertools, os, sqlite3, sys, time

os.makedirs("/home/acks", exist_ok=True)
database = sqlite3.connect("/home/ledger.db", timeout=3600, isolation_level=None)
database.execute("CREATE TABLE IF NOT EXISTS entry (line TEXT)")

if sys.argv[1] == "read":
    for (line,) in itertools.chain(database.execute("PRAGMA integrity_check"), database.execute("SELECT line FROM entry")):
        print(line)
    sys.exit()

tag = sys.argv[2]
acks = os.open(f"/home/acks/{tag}", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
for number in itertools.count(1):
    database.execute("BEGIN IMMEDIATE")
    database.execute("INSERT INTO entry VALUES (?)", (f"{tag} {number}",))
    # One of the writers holds the lock most of the time, so a move often finds it in a transaction.
    time.sleep(0.1)
    database.execute("COMMIT")
    os.write(acks, f"{tag} {number}\n".encode())
    time.sleep(0.25)
