package tuning

import (
	"os"

	"golang.org/x/sys/unix"
)

// executablePages returns a function that drops the program's code and constants from its resident
// set. What is needed again comes back from the page cache. The start touches nearly every linked
// package, and Linux maps up to 2 MiB around each page that is touched.
func executablePages() (unmap func()) {
	executable, err := os.Executable()
	if err != nil {
		return func() {}
	}
	smaps, _ := os.ReadFile("/proc/self/smaps") // without /proc there is nothing to unmap
	mappings := unmodifiedMappings(string(smaps), executable)
	return func() {
		for _, m := range mappings {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED) // only advice
		}
	}
}
