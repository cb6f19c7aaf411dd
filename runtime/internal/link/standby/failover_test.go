//go:build long

package standby

import (
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

func TestAFailoverNamesWhatIsLostAndWhatMayRepeat(t *testing.T) {
	for name, c := range map[string]struct {
		end, sourceEnd, sourceOffset int64
		lost, repeats                []string
	}{
		"zero lag":             {5, 5, 3, nil, nil},
		"a later commit":       {5, 5, 4, nil, []string{"group job: orders-0 from offset 3 on"}},
		"later records":        {6, 9, 3, []string{"orders-0: offsets 6 to 8"}, []string{"group job: orders-0 from offset 3 on"}},
		"only the leading gap": {0, 4, 3, nil, nil},
		"records after it":     {0, 7, 3, []string{"orders-0: offsets 4 to 6"}, nil},
	} {
		reports := map[partition.ID]session.ReplicaReport{input: {ID: input, Stable: c.end, End: c.end, Progress: session.Progress{Checked: true}}}
		m := cutover.Stopped(mirrorNamed("orders"), reports, nil, nil)
		m.State = linkapi.Promoted
		q := syncer.Checkpoints{Applied: &syncer.Checkpoint{Groups: groupAt(3), Cut: cutAt(cluster.Offsets{input: 5})}, Pending: []*syncer.Checkpoint{{Groups: groupAt(c.sourceOffset)}}}
		r := linkapi.LinkResult{Point: second(0)}
		gaps := func(linkapi.LinkPartition) offsetgap.List { return offsetgap.List{{To: 4}} }
		outcome{map[string]mirror.Topic{"orders": m}, &q, mirror.AnyTopic, gaps}.report(&r, []linkapi.LinkPartition{{Topic: "orders", SourceEnd: c.sourceEnd}})
		wantEqual(t, name, [][]string{r.Lost, r.MayRepeat}, [][]string{c.lost, c.repeats})
	}
}
