package harness

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

type BenchNode struct {
	B    testing.TB
	PID  int
	Addr string
}

func (n *BenchNode) Must(err error) {
	if err != nil {
		n.B.Helper()
		n.B.Fatal(err)
	}
}

// Proc scans the text that follows marker in a file of the node's /proc directory.
func (n *BenchNode) Proc(file, marker string, values ...any) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", n.PID, file))
	n.Must(err)
	_, rest, _ := strings.Cut(string(text), marker)
	_, err = fmt.Sscan(rest, values...)
	n.Must(err)
}

func (n *BenchNode) ResidentMiB() float64 {
	var kib float64
	n.Proc("status", "VmRSS:", &kib)
	return kib / 1024
}

// AnonymousKB leaves out mapped files, which the kernel can drop.
func (n *BenchNode) AnonymousKB() float64 {
	var kib float64
	n.Proc("status", "RssAnon:", &kib)
	return kib * 1.024
}

func (n *BenchNode) CPUSeconds() float64 {
	var skip string
	var user, system float64 // in ticks of 10 ms
	n.Proc("stat", ") ", &skip, &skip, &skip, &skip, &skip, &skip, &skip, &skip, &skip, &skip, &skip, &user, &system)
	return (user + system) / 100
}
