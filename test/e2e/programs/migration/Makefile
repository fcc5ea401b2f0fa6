# Each compiler is running, with half of its source read, while its gate is closed.
STAGES = 1 2 3 4 5

run: $(STAGES:%=part%.o)
	@echo 'int f1(), f2(), f3(), f4(), f5(), printf(const char *, ...); int main() { printf("sum %d", f1() + f2() + f3() + f4() + f5()); }' | gcc -o sum $^ -x c -
	@./sum

part%.o:
	@{ echo 'int f$*() {'; sh gate $*; echo 'return $* * $*; }'; } | gcc -c -o $@ -x c -
