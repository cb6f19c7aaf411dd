package tuning

import (
	"fmt"
	"strings"
)

// mapping is a range of addresses.
type mapping struct{ start, end uintptr }

// unmodifiedMappings finds in the text of /proc/PID/smaps those of the file that are read-only and
// still have the file's bytes. The loader modifies some of a position-independent executable.
func unmodifiedMappings(smaps, file string) (found []mapping) {
	var current mapping
	clean := false
	for line := range strings.Lines(smaps) {
		fields := strings.Fields(line)
		switch {
		case len(fields) < 2:
		case !strings.HasSuffix(fields[0], ":"):
			_, err := fmt.Sscanf(fields[0], "%x-%x", &current.start, &current.end)
			clean = err == nil && !strings.Contains(fields[1], "w") && strings.HasSuffix(line, " "+file+"\n")
		case fields[0] == "Anonymous:":
			clean = clean && fields[1] == "0"
		case fields[0] == "Swap:" && fields[1] == "0" && clean:
			found = append(found, current)
		}
	}
	return found
}
