"""Runs a module of CPython's test suite in the working directory, and writes each case's outcome to results.json."""
import json
import os
import sys
import unittest

from test import support

if __name__ == "__main__":
    path = os.path.abspath("results.json")
    os.mkdir("work")
    os.chdir("work")
    # Without resources, the cases that need the network or minutes are skipped.
    support.use_resources = []
    support.verbose = 0
    outcomes = {}

    class Result(unittest.TestResult):
        def addSuccess(self, case):
            outcomes[case.id()] = {"outcome": "passed"}

    result = Result()
    suite = unittest.defaultTestLoader.loadTestsFromName(f"test.{sys.argv[1]}")
    open("../started", "w").close()
    suite.run(result)
    # A short module would end before its first move.
    while os.path.exists("../repeat"):
        unittest.defaultTestLoader.loadTestsFromName(f"test.{sys.argv[1]}").run(result)
    for outcome, cases in (("skipped", result.skipped), ("failed", result.failures + result.errors)):
        for case, detail in cases:
            outcomes[getattr(case, "test_case", case).id()] = {"outcome": outcome, "detail": detail[-600:]}
    with open(path, "w") as file:
        json.dump(outcomes, file)
