//go:build long

package diskcmd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/admin"
)

func TestADrainSucceedsOnlyWhenTheDiskIsEmpty(t *testing.T) {
	before := admin.Disk{Draining: true, Replicas: 2, UsedBytes: 100}
	blocked := admin.Disk{Draining: true, Replicas: 2, UsedBytes: 100, DrainBlocked: "no room"}
	const waits = "false <nil>"
	for name, c := range map[string]struct {
		after time.Duration
		disk  admin.Disk
		err   error
		want  string
	}{
		"empty":            {disk: admin.Disk{Draining: true}, want: "true <nil>"},
		"an empty segment": {disk: admin.Disk{Draining: true, Replicas: 1}, want: waits},
		"throttled":        {after: 10 * time.Minute, disk: before, want: waits},
		"timed out":        {after: time.Hour, disk: before, want: "false not empty after 1h"},
		"undone":           {want: "false the drain was undone"},
		"briefly blocked":  {after: time.Second, disk: blocked, want: waits},
		"blocked":          {after: blockedMax, disk: blocked, want: "false no room"},
		"still shrinking":  {after: blockedMax, disk: admin.Disk{Draining: true, Replicas: 1, DrainBlocked: "no room"}, want: waits},
		"restarting":       {after: blockedMax, err: admin.ErrUnreachable, want: waits},
		"down":             {after: outageMax, err: admin.ErrUnreachable, want: "false " + admin.ErrUnreachable.Error()},
	} {
		start := time.Unix(0, 0)
		got := fmt.Sprint(newDrainWait(before, start, time.Hour).step(start.Add(c.after), c.disk, c.err))
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
