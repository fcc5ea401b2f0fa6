"""
job-control.py RUN [GATE]

Types into an interactive bash, whose $run starts a command, and prints `as a child` if each case ends as it does for one.
With GATE, it leaves commands in several states until that file exists, so that a test can move them.
"""
import os, pty, re, select, signal, sys, time

pid, terminal = pty.fork()
if pid == 0:
    os.execvpe("bash", ["bash", "--norc", "-ib"], {**os.environ, "PS1": "$? outer> ", "TERM": "dumb", "run": sys.argv[1]})
unread = ""


def until(condition, what):
    global unread
    end = time.monotonic() + 30
    while not (result := condition()):
        if time.monotonic() > end:
            sys.exit(f"expected {what!r} in {unread!r}")
        if select.select([terminal], [], [], 0.02)[0]:
            unread += os.read(terminal, 4096).decode().replace("\r", "")
    return result


def enter(keys, expected):
    global unread
    os.write(terminal, keys.encode())
    found = until(lambda: re.search(expected, unread), expected)
    unread = unread[found.end() :]
    return found


def has_state(process, state):
    until(lambda: open(f"/proc/{process}/stat").read().split(") ")[1][0] in state, f"state {state}")


def interactive_shell():
    enter("$run sh -c 'PS1=$?inner exec sh -i'\n", "0inner")
    os.killpg(os.tcgetpgrp(terminal), signal.SIGSTOP)
    enter("", "147 outer> ")
    enter("fg\n", "sh -i'\n")
    child = enter("sh -c 'echo is $$; exec sleep 600'\n", r"is (\d+)\n")[1]
    enter("\x1a", "(?s)Stopped.*0inner")
    enter("fg\n", "sleep 600")
    has_state(child, "S")
    enter("\x03", "0inner")
    enter("exit 3\n", "3 outer> ")


def stop_and_continue():
    child = enter("$run sh -c 'echo is $$; read line; echo got $line'\n", r"is (\d+)\n")[1]
    enter("\x1a", "148 outer> ")
    has_state(child, "T")
    enter("fg\n", r"echo got \$line'\n")
    has_state(child, "S")
    enter("one\n", "got one\n0 outer> ")


def stop_in_a_pipeline():
    child = enter("$run sh -c 'echo is $$; exec sleep 600' | cat\n", r"is (\d+)\n")[1]
    enter("\x1a", "148 outer> ")
    has_state(child, "T")
    enter("bg\n", "0 outer> ")
    has_state(child, "S")
    enter("fg\n", r"\| cat\n")
    until(lambda: os.tcgetpgrp(terminal) != pid, "the foreground")
    enter("\x03", "130 outer> ")


def sigstop():
    found = enter("$run sh -c 'sleep 600 & echo is $$ $! $0; wait' $BASHPID &\n", r"is (\d+) (\d+) (\d+)\n")
    child, grandchild, started = map(int, found.groups())
    for target, other in [(started, "S"), (-started, "T"), (child, "S")]:
        for number, state in [(signal.SIGSTOP, "T"), (signal.SIGCONT, "S")]:
            os.kill(target, number)
            has_state(child, state)
            has_state(started, state)
            has_state(grandchild, other if state == "T" else state)
    enter("disown; echo is $?\n", "is 0\n")
    os.killpg(started, signal.SIGKILL)


def password_in_a_pipeline():
    ask = "exec 3<>/dev/tty; stty -echo <&3; echo key$? >&3; read key <&3; stty echo <&3; echo $key; cat"
    enter(f"echo data | $run sh -c '{ask}' | tr a-z A-Z\n", "key0\n")
    assert enter("secret\n", r"(?s)(.*)SECRET\nDATA\n0 outer> ")[1] == ""


def keys_for_the_next_command():
    enter("$run sh -c 'echo is $$; sleep 0.5' | cat\n", r"is \d+\n")
    enter("echo $((6 * 7))\n", "42\n0 outer> ")


def background_reader():
    # BusyBox's `read` polls first, so the keys of `fg` could stop it after bash has taken it for running.
    child = enter("$run sh -c 'exec >&2; echo is $$; exec grep -n -m 1 two' >/dev/null &\n", r"is (\d+)\n")[1]
    has_state(child, "ST")
    enter("echo $((6 * 7))\n", "42\n")
    enter("fg\n", r"fg\n.*/dev/null\n")
    enter("two\n", "1:two\n0 outer> ")


def outliving_job():
    later = "(until [ -e /tmp/later ]; do sleep 0.05; done; rm /tmp/later; echo late $?) &"
    enter(f"sh -c \"$run sh -c '{later}'\"; echo is $?\n", "is 0\n")
    enter("touch /tmp/later\n", "late 0\n")
    enter(f"$run sh -c '{later}'; echo is $?\n", "is 0\n")
    enter("touch /tmp/later\n", "late 0\n")


def wait_for_a_move():
    enter("$run sh -c 'sleep 600 & echo is $!'\n", r"is \d+\n0 outer> ")
    enter("$run sh -c 'echo is $$; read line; echo got $line'\n", r"is \d+\n")
    enter("\x1a", "148 outer> ")
    enter("$run sh -c 'echo is $$; read line </dev/tty; echo got $line' | cat\n", r"is \d+\n")
    print("ready", flush=True)
    while not os.path.exists(sys.argv[2]):
        time.sleep(0.1)
    enter("\x1a", "148 outer> ")
    for job in ["%1", "%2"]:
        enter(f"fg {job}\n", r"got \$line.*\n")
        enter("three\n", "got three\n0 outer> ")


enter("", "outer> ")
for case in [wait_for_a_move] if sys.argv[2:] else [
    interactive_shell,
    stop_and_continue,
    stop_in_a_pipeline,
    sigstop,
    password_in_a_pipeline,
    keys_for_the_next_command,
    background_reader,
    outliving_job,
]:
    case()
    enter("echo $((1 + 1))\n", "2\n0 outer> ")
print("as a child")
