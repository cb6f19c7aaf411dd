// Package early is initialised before sluice, so it runs in the store-checking child too.
package early

import (
	"fmt"
	"os"
)

var _ = func() bool {
	Trace("init")
	if os.Getenv("NEEDS_ARGS") != "" && len(os.Args) < 2 {
		os.Exit(2)
	}
	return true
}()

// Trace appends a line to the file that TRACE names.
func Trace(line string) {
	f, err := os.OpenFile(os.Getenv("TRACE"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return
	}
	_, _ = fmt.Fprintln(f, line)
	_ = f.Close()
}
