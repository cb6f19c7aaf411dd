package load_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyAgentsOnNodesShareTheDefaultPositionFile(t *testing.T) {
	for placement, shared := range map[string]bool{"any": true, "hosts": false} {
		text := "version: 1\nagents:\n"
		for _, name := range []string{"a", "b"} {
			text += "  " + name + ":\n    placement: " + placement + `
    sources: {r: {type: taildir, filegroups: {f: /var/log/x}, channels: [c]}}
    channels: {c: {type: file}}
    sinks: {k: {type: logger, channel: c}}
`
		}
		if _, faults := read(t, text); strings.Contains(fmt.Sprint(faults), "keep positions in") != shared {
			t.Errorf("placement %s: %v; want a note on the position file: %t", placement, faults, shared)
		}
	}
}
