// Prints a line every 5 ms: the real wall-clock time, the one that Go sees, and the real one again, in nanoseconds.
package main

import (
	"syscall"
	"time"
	"unsafe"
)

func real() int64 {
	var t syscall.Timespec
	syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, 0, uintptr(unsafe.Pointer(&t)), 0)
	return t.Nano()
}

func main() {
	for {
		println(real(), time.Now().UnixNano(), real())
		time.Sleep(5 * time.Millisecond)
	}
}
