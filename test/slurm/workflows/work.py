import os
import time

FOLDER = os.path.dirname(os.path.abspath(__file__))


def square(number):
    with open(f"{FOLDER}/began-{number}", "a") as file:
        file.write("once\n")
    while not os.path.exists(f"{FOLDER}/go"):
        time.sleep(0.2)
    return number * number
