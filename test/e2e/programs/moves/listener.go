// Listens, and blocks in one write, until the file `go` exists. Prints `same` if nothing shows that it was moved meanwhile.
package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// As the libraries for metrics do, it joins the path at run time.
func userTicks() int {
	stat := must(os.ReadFile(filepath.Join("/", "proc", strconv.Itoa(os.Getpid()), "stat")))
	return must(strconv.Atoi(strings.Fields(string(stat))[13]))
}

// Works, and then waits for the end of its input.
func runChild() {
	for userTicks() < 20 {
	}
	os.Stdout.Close()
	must(io.ReadAll(os.Stdin))
}

func main() {
	if len(os.Args) > 1 {
		runChild()
		return
	}
	child := exec.Command(os.Args[0], "child")
	input, output := must(child.StdinPipe()), must(child.StdoutPipe())
	must(0, child.Start())
	must(io.ReadAll(output))
	listener := must(net.Listen("tcp", "localhost:0"))
	ends := make([]int, 2)
	must(0, syscall.Pipe(ends))
	go func() {
		must(syscall.Write(ends[1], make([]byte, 1<<20)))
		syscall.Close(ends[1])
	}()
	for userTicks() < 20 {
	}
	must(0, os.WriteFile("ready", nil, 0o600))
	for before, isOver := cpuTime(), false; !isOver; time.Sleep(time.Millisecond) {
		_, err := os.Stat("go")
		now := cpuTime()
		if now < before {
			panic(now - before)
		}
		before, isOver = now, err == nil
	}
	if ticks := userTicks(); ticks < 20 {
		panic(ticks)
	}
	must(net.Dial("tcp", listener.Addr().String()))
	must(listener.Accept())
	if bytes := len(must(io.ReadAll(os.NewFile(uintptr(ends[0]), "pipe")))); bytes != 1<<20 {
		panic(bytes)
	}
	// The child ends last, since its SIGCHLD could end the write.
	input.Close()
	must(0, child.Wait())
	if used := child.ProcessState.UserTime(); used < 190*time.Millisecond {
		panic(used)
	}
	fmt.Println("same")
}
