package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/security/kdcwait"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

const (
	// silenceWait is how long a broker may take for its first answer. It covers two lost SYNs.
	silenceWait = 4 * time.Second
	// electionWait is how long a primary that answers may take to get a controller.
	electionWait = 8 * time.Second
)

// primaryAnswer is what one address of a standby's source has said.
type primaryAnswer struct {
	err error
	// reached says that a Kafka broker has answered, even if there was an error later.
	reached bool
	id      string // that it tells clients
	export  linkmeta.Export
}

// standbyView is what a standby knows of its primary and of itself.
type standbyView struct {
	primaryID, ownID string
	primary, own     lineage.Lineage
}

// liveness decides whether an answer is that of the owner. The standby has been asking for waited.
func (v standbyView) liveness(a primaryAnswer, waited time.Duration) ownership.Liveness {
	e := a.export
	isPrimary := a.id == v.primaryID // unless both lineages are known
	if len(e.Lineage) > 0 && len(v.primary) > 0 {
		isPrimary = e.Lineage.Compare(v.primary) != lineage.Unrelated
	}
	followsUs := e.Role == linkmeta.Following && e.Lineage.Compare(v.own) == lineage.Same
	starting := e.Fence.Kind == lineage.Restoring || len(e.Lineage) > 0 && e.Progress.Epoch == 0
	switch {
	case clientprops.Denied(a.err), errors.Is(a.err, kdcwait.ErrNoTicket):
		return ownership.Alive
	case a.err != nil && a.reached:
		return ownership.Undecided
	case a.err != nil, !isPrimary, e.Cluster == v.ownID, followsUs:
		return ownership.Gone
	case starting && waited < electionWait:
		return ownership.Undecided
	case starting, e.Fence.Set():
		return ownership.Gone
	}
	return ownership.Alive
}

// checkPrimaryGone refuses a standby's failover that would fence a live primary. It asks all known
// brokers at once, and relies on nothing that only a running link would know.
func checkPrimaryGone(ctx context.Context, s *syncer.Turn, force bool) error {
	view, source := s.View(), s.FollowedSource()
	if ownership.MayDisplace(ownership.Alive, force) || view.Fence().By == broker.RehearsalFence().By { // that copy never sends a notice
		return nil
	}
	s.Progress("checking that the primary is gone")
	v := standbyView{primaryID: s.Link.Cluster, ownID: view.ClusterID, primary: source.Lineage, own: view.Lineage()}
	addresses := slices.Concat(strings.Split(s.Link.From, ","), source.Brokers)
	ctx, refuse := context.WithCancelCause(ctx)
	defer refuse(nil)
	var probes task.Group
	for _, address := range slices.Compact(slices.Sorted(slices.Values(addresses))) {
		l := s.Link
		l.From = address
		probes.Start(func() {
			if owner, err := v.probe(ctx, l); !ownership.MayDisplace(owner, force) {
				refuse(primaryRuns(l, err))
			}
		})
	}
	probes.Start(func() { // the link may be all that is down
		if err := s.CheckStore(ctx, source.Lineage); err != nil {
			refuse(primaryRuns(s.Link, err))
		}
	})
	probes.Wait()
	return context.Cause(ctx)
}

func primaryRuns(l linkmeta.Link, probeErr error) error {
	state := "is running"
	if probeErr != nil {
		state = fmt.Sprintf("may be running (%s)", finding.Describe(clientprops.Explain(probeErr)))
	}
	return fmt.Errorf("refused: the primary at %s %s, and a failover would stop its writes. "+
		"To switch without loss, run sluice link promote %s; to practise, sluice link failover %[3]s --rehearse; "+
		"to stop that primary and give up what is not copied, sluice link failover %[3]s --force", l.From, state, l.Name)
}

// probe asks the one address of l until it is decided, or electionWait has passed.
func (v standbyView) probe(ctx context.Context, l linkmeta.Link) (ownership.Liveness, error) {
	c, err := cluster.ConnectSource(l)
	if err != nil {
		return ownership.Undecided, err
	}
	defer c.Close()
	for began := time.Now(); ; backoff.Sleep(ctx, noticeEvery) {
		a := askPrimary(ctx, c.SeedBrokers()[0])
		a.err = kdcwait.Explain(c.Client, a.err)
		waited := time.Since(began)
		if owner := v.liveness(a, waited); owner != ownership.Undecided || waited >= electionWait {
			return owner, a.err
		}
	}
}

func askPrimary(ctx context.Context, to kmsg.Requestor) (a primaryAnswer) {
	first, cancel := context.WithTimeout(ctx, silenceWait)
	defer cancel()
	versions := kmsg.ApiVersionsRequest{ClientSoftwareName: "sluice", ClientSoftwareVersion: "link", NodeID: -1}
	if _, a.err = to.Request(first, &versions); a.err != nil {
		return a
	}
	a.reached = true
	ctx, cancel = context.WithTimeout(ctx, electionWait)
	defer cancel()
	a.export, a.id, a.err = cluster.ExportOf(ctx, to, linkmeta.ExportRequest{})
	return a
}

// checkUnwritten watches topics in c for cutover.IdleFor, and names those that producers write to.
func checkUnwritten(ctx context.Context, c *cluster.Cluster, where string, topics []mirror.Topic) error {
	ids := mirror.PartitionsOf(topics...)
	before, err := c.ListAll(ctx, cluster.HighWatermark, ids)
	if err != nil || len(ids) == 0 {
		return err
	}
	backoff.Sleep(ctx, cutover.IdleFor)
	after, err := c.ListAll(ctx, cluster.HighWatermark, ids)
	for id, end := range after {
		if end != before[id] {
			return fmt.Errorf("producers still write to %s %s; stop them", id.Topic, where)
		}
	}
	return err
}
