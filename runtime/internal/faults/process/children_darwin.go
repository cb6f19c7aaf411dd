package process

import (
	"os"

	"golang.org/x/sys/unix"
)

// children lists the pids of this process's children.
func children() (pids []int) {
	all, _ := unix.SysctlKinfoProcSlice("kern.proc.all") // without it none can be found
	for _, p := range all {
		if int(p.Eproc.Ppid) == os.Getpid() {
			pids = append(pids, int(p.Proc.P_pid))
		}
	}
	return pids
}
