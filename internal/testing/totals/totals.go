// Package totals counts what the tests of a run did, across processes. If SLUICE_TOTALS
// names a file, each count is appended to it as a line "NAME<tab>N"; .ci/full prints the sums.
package totals

import (
	"fmt"
	"os"
)

// Name says what is counted.
type Name string

// The faults and simulations that tests report, each when it has happened.
const (
	Kills       Name = "kills"           // SIGKILL of a running node, agent, store or plugin JVM
	PowerCuts   Name = "power cuts"      // a file system dropped all that was not synced
	Corruptions Name = "corruptions"     // a file of a store was damaged, deleted or replaced
	Seeds       Name = "simulator seeds" // simulated histories without a planted bug
)

// Add reports n more of something.
func Add(name Name, n int) {
	path := os.Getenv("SLUICE_TOTALS")
	if path == "" || n == 0 {
		return
	}
	if err := appendLine(path, fmt.Sprintf("%s\t%d\n", name, n)); err != nil {
		panic(fmt.Sprintf("SLUICE_TOTALS: %v", err)) // a total that is too low must not pass
	}
}

// Records reports the final check of a workload: how many records were acknowledged, and how
// many of them were lost against a guarantee. Tests of the checkers themselves report nothing.
func Records(acknowledged, lost int) {
	Add("records acknowledged", acknowledged)
	Add("records lost", lost)
}

// AllowedLoss reports acknowledged records whose loss a guarantee allows, such as those that
// `sluice repair --accept-loss` named. They do not count as lost in Records.
func AllowedLoss(records int) { Add("records lost as allowed", records) }

// appendLine uses one write, so the lines of concurrent processes do not mix.
func appendLine(path, line string) error {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	if _, err := f.WriteString(line); err != nil {
		_ = f.Close()
		return err
	}
	return f.Close()
}
