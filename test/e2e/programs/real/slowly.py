"""slowly.py PAGES COMMAND...: passes on PAGES pages of the command's output a second, which keeps a quick program at its work."""
import subprocess
import sys
import time

PAGE = 4096
child = subprocess.Popen(sys.argv[2:], stdout=subprocess.PIPE, bufsize=0, pipesize=PAGE)
while data := child.stdout.read(PAGE):
    sys.stdout.buffer.write(data)
    time.sleep(len(data) / PAGE / int(sys.argv[1]))
sys.exit(child.wait())
