"""
child-times.py RUN GATE

Prints `counted` if each way to time a child agrees with the command's own clock, where RUN starts the command.
The last command has done its work when this prints `ready`, and ends once the file GATE exists.
"""
import os, resource, subprocess, sys

# Takes 40 MiB and half a second. Then it prints the ticks that it and its children have used.
WORK = """dd if=/dev/zero of=/dev/null bs=40M count=1 status=none
until read -r line </proc/$$/stat; set -- $line; [ ${14} -ge 50 ]; do :; done; echo $((${14} + ${15} + ${16} + ${17}))"""
os.environ.update(run=sys.argv[1], work=WORK, gate=sys.argv[2])


def start(script):
    child = subprocess.Popen(["bash", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return child, int(child.stdout.readline()) / 100


def check(name, seconds, expected):
    assert expected - 0.05 <= seconds < expected * 1.9, (name, seconds, expected)


def of_children():
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


def reap(child, expected):
    before, usage = of_children(), os.wait4(child.pid, 0)[2]
    check("wait4", sum(usage[:2]), expected)
    check("getrusage", of_children() - before, expected)
    check("times", sum(os.times()[2:4]) - before, expected)
    return usage


child, expected = start('TIMEFORMAT="%U %S"; time $run sh -c "$work"; read')
check("bash", sum(map(float, child.stdout.readline().split())), expected)
assert of_children() < 0.4, "a child counts before it has ended"
child.stdin.close()
assert reap(child, expected).ru_maxrss > 40 * 1024

child, expected = start("""exec $run sh -c "$work"'; until [ -e $gate ]; do sleep 0.5; done'""")
print("ready", flush=True)
reap(child, expected)
print("counted")
