"""Rewrites pages until the file NAME.go exists, then checks that each has its last value: memory.py NAME MIB PAGES_PER_ROUND."""
import mmap, os, random, sys, time

name, pages, per_round = sys.argv[1], int(sys.argv[2]) * 256, int(sys.argv[3])
memory = mmap.mmap(-1, pages * 4096, flags=mmap.MAP_PRIVATE)
expected = bytearray(b'\1') * pages
memory[::4096] = expected
print('ready', flush=True)
while name + '.go' not in os.listdir():
    for page in random.choices(range(min(pages, per_round)), k=per_round):
        memory[page * 4096] = expected[page] = (expected[page] + 1) % 256
    time.sleep(0.2)
print('intact' if memory[::4096] == expected else 'damaged')
