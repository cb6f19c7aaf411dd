package flumeng

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/sluicehq/sluice/internal/durable"
)

const mainClass = "org.apache.flume.node.Application"

// EnterProcessLists is called first in main, and leave before the process exits. For any command but
// "flume-ng agent" they do nothing. If Enter fails, the agent runs under its plain command line.
//
// A Go program cannot lengthen its command line, so Enter executes it again, with the same process id:
//
//	/opt/flume/bin/flume-ng org.apache.flume.node.Application bin/flume-ng agent -n a1
//
// That shows FLUME_HOME, the class and the original line, to which the second run resets os.Args.
func EnterProcessLists() (leave func()) {
	if len(os.Args) > 2 && os.Args[1] == mainClass {
		os.Args = os.Args[2:]
	} else if isAgent(os.Args) {
		execWithClass()
	}
	if !isAgent(os.Args) {
		return func() {}
	}
	return enterJPS(os.Args[2:])
}

func isAgent(args []string) bool {
	return len(args) > 1 && filepath.Base(args[0]) == "flume-ng" && (args[1] == "agent" || args[1] == "node")
}

// execWithClass returns only if it fails.
func execWithClass() {
	self, err := os.Executable()
	if err != nil {
		return
	}
	link, err := exec.LookPath(os.Args[0])
	if err == nil {
		link, err = filepath.Abs(link)
	}
	if err != nil {
		link = os.Args[0]
	}
	// The executed path names the process for pgrep. After "exec -a", link is another program.
	if durable.SameFile(link, self) {
		self = link
	}
	_ = syscall.Exec(self, slices.Concat([]string{link, mainClass}, os.Args), os.Environ())
}
