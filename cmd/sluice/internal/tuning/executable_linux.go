package tuning

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// firstUnmap is when the executable is first unmapped: the start is under way then.
const firstUnmap = 25 * time.Millisecond

// unmapExecutable drops the program's code and constants from its resident set, often during the
// start and then every idleAfter. What is needed again comes back from the page cache. The start
// touches nearly every linked package, and Linux maps up to 2 MiB around each page that is touched.
func unmapExecutable() {
	executable, err := os.Executable()
	if err != nil {
		return
	}
	smaps, _ := os.ReadFile("/proc/self/smaps") // without /proc there is nothing to unmap
	mappings := unmodifiedMappings(string(smaps), executable)
	for wait := firstUnmap; len(mappings) > 0; wait = min(2*wait, idleAfter) {
		time.Sleep(wait)
		for _, m := range mappings {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED) // only advice
		}
	}
}
