//go:build long

package edge

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

func TestAJournaldSourceNeedsTheDirectoriesThatItReads(t *testing.T) {
	for _, c := range []struct{ allowed, properties, want string }{
		{"", "", "read /var/log/journal; its owner can allow that with --allow-read"},
		{"/var/log", "", "read /run/log/journal; its owner"},
		{"/var/log /run/log/journal", "", "<nil>"},
		{"/var/log", ", directory: /var/log/journal", "<nil>"},
		{"/var/log", ", directory: /srv/journal", "read /srv/journal; its owner"},
		{"/var/log", ", directory: ''", "read /run/log/journal; its owner"},
		{"/var/log", ", directory: --root=/", "must be absolute"},
	} {
		p := &Policy{Config: Config{AllowRead: strings.Fields(c.allowed)}}
		text := "version: 1\nagents:\n  a:\n    sources: {s: {type: journald" + c.properties + "}}"
		_, _, err := p.Read([]flume.File{{Name: "a.yaml", Data: []byte(text)}}, load.Options{})
		says(t, fmt.Sprint(c.allowed, c.properties, ": ", err), c.want)
	}
}
