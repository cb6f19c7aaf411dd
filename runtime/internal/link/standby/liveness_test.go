//go:build long

package standby

import (
	"context"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/security/kdcwait"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

func TestOnlyAPrimaryThatActsAsTheOwnerIsAlive(t *testing.T) {
	const alive, gone, undecided = ownership.Alive, ownership.Gone, ownership.Undecided
	first := lineage.Founded("east")
	second := first.Begin("2", lineage.Failover, time.Time{}, time.Unix(1, 0), 0)
	restored := second.Begin("3", lineage.Restore, time.Time{}, time.Unix(2, 0), 0)
	v := standbyView{primaryID: "east", ownID: "west", primary: second, own: second}
	type export = linkmeta.Export
	says := func(id string, e export) primaryAnswer {
		e.Cluster = id
		return primaryAnswer{reached: true, id: id, export: e}
	}
	led := linkmeta.Progress{Epoch: 7}
	fenced := func(kind lineage.FenceKind) primaryAnswer {
		return says("east", export{Lineage: second, Progress: led, Fence: lineage.Fence{Kind: kind}})
	}
	for name, c := range map[string]struct {
		answer        primaryAnswer
		atOnce, later ownership.Liveness
	}{
		"healthy":                    {says("east", export{Lineage: second, Progress: led}), alive, alive},
		"in an older state":          {says("east", export{Lineage: first, Progress: led}), alive, alive},
		"restored under another id":  {says("new", export{Lineage: restored, Progress: led}), alive, alive},
		"an earlier release":         {says("east", export{}), alive, alive},
		"refuses the login":          {primaryAnswer{err: kerr.SaslAuthenticationFailed}, alive, alive},
		"runs while the KDC is down": {primaryAnswer{err: kdcwait.ErrNoTicket}, alive, alive},
		"hangs up after an answer":   {primaryAnswer{err: io.EOF, reached: true}, undecided, undecided},
		"a closed port":              {primaryAnswer{err: syscall.ECONNREFUSED}, gone, gone},
		"silent":                     {primaryAnswer{err: context.DeadlineExceeded}, gone, gone},
		"a proxy without a backend":  {primaryAnswer{err: io.EOF}, gone, gone},
		"another cluster":            {says("other", export{}), gone, gone},
		"an empty one with its id":   {says("east", export{Lineage: lineage.Founded("empty"), Progress: led}), gone, gone},
		"the address leads here now": {says("west", export{Lineage: second, Progress: led}), gone, gone},
		"this cluster's standby":     {says("east", export{Lineage: second, Progress: led, Role: linkmeta.Following}), gone, gone},
		"without a controller":       {says("east", export{Lineage: second}), undecided, gone},
		"catching up with the tier":  {fenced(lineage.Restoring), undecided, gone},
		"superseded":                 {fenced(lineage.Superseded), gone, gone},
		"a rehearsal":                {fenced(lineage.Rehearsal), gone, gone},
	} {
		wantEqual(t, name+", at once", v.liveness(c.answer, 0), c.atOnce)
		wantEqual(t, name+", later", v.liveness(c.answer, electionWait), c.later)
	}
}
