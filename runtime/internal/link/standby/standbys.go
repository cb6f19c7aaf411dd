package standby

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

const (
	// contactsMax bounds the standbys that a cluster remembers. Others can fence it all the same.
	contactsMax = 16
	// restoredFor is how long after a restore a start counts as its first.
	restoredFor    = time.Minute
	startPollEvery = 50 * time.Millisecond
)

// Standbys is the primary's side of standby links: it hears their notices, and fences the cluster
// once one has taken over. It works before the Service starts, and is safe for concurrent use.
type Standbys struct {
	control func() controller.Ref
	peers   *peerhttp.Network
	log     *slog.Logger
	// started is closed when the node's start has ended, and cleared is set before if it has succeeded.
	started chan struct{}
	end     func()
	cleared atomic.Bool

	mu    sync.Mutex
	heard map[string]heardNotice // by cluster id
}

// NewStandbys returns those of a node that has yet to Start.
func NewStandbys(control func() controller.Ref, peers *peerhttp.Network, log *slog.Logger) *Standbys {
	s := &Standbys{control: control, peers: peers, log: log, started: make(chan struct{}), heard: map[string]heardNotice{}}
	s.end = sync.OnceFunc(func() { close(s.started) })
	return s
}

func (s *Standbys) standing() standing {
	image := s.control().Image()
	st := standing{lineage: image.Lineage(), fence: image.Fence(), nextFence: image.NextFence(), standby: linkmeta.IsStandby(image), contacts: map[string]linkmeta.Contact{}}
	for _, o := range image.Objects(linkmeta.ContactKind) {
		st.contacts[o.Name] = linkmeta.Decode[linkmeta.Contact](o)
	}
	current := st.lineage.Current()
	restored := current.Cause == lineage.Restore && time.Since(current.Began) < restoredFor
	st.mayHaveStandby = restored || len(image.Objects(linkmeta.StandbyKind)) > 0
	return st
}

// Hear acts on the notice of a principal that linkmeta.MayFence. Notices are repeated, so one that
// fails is dropped.
func (s *Standbys) Hear(n linkmeta.Notice) {
	ctx, cancel := context.WithTimeout(context.Background(), noticeTimeout)
	defer cancel()
	if err := s.accept(ctx, n); err != nil {
		s.log.Warn("cannot fence this cluster, whose standby has taken over", "err", err)
		return
	}
	if err := s.remember(ctx, n.Cluster, linkmeta.Contact{}); err != nil {
		s.log.Debug("cannot store a standby's contact", "err", err)
	}
}

// accept acts on a notice, or on the answer to one.
func (s *Standbys) accept(ctx context.Context, n linkmeta.Notice) error {
	if err := s.fence(ctx, n); err != nil {
		return err
	}
	s.mu.Lock()
	if _, known := s.heard[n.Cluster]; !known && len(s.heard) >= contactsMax {
		clear(s.heard)
	}
	s.heard[n.Cluster] = heardNotice{n, time.Now()}
	s.mu.Unlock()
	return nil
}

// fence sets the fence that n calls for, if any.
func (s *Standbys) fence(ctx context.Context, n linkmeta.Notice) error {
	if _, due := s.standing().fenceFor(n); !due {
		return nil
	}
	if err := s.control().CatchUp(ctx); err != nil { // this node may not have seen the reverse yet
		return err
	}
	fence, due := s.standing().fenceFor(n)
	if !due {
		return nil
	}
	s.log.Warn("another site has become the primary", "why", fence.Why)
	return s.control().SetFence(ctx, fence)
}

// remember stores a contact if it has changed.
func (s *Standbys) remember(ctx context.Context, cluster string, contact linkmeta.Contact) error {
	image := s.control().Image()
	changes := []controller.ObjectChange{contact.Change(cluster)}
	stored, known := image.Object(linkmeta.ContactKind, cluster)
	if bytes.Equal(stored.Value, changes[0].Value) {
		return nil
	}
	if all := image.Objects(linkmeta.ContactKind); !known && len(all) >= contactsMax {
		silent := slices.IndexFunc(all, func(o controller.Object) bool { return linkmeta.Decode[linkmeta.Contact](o).Silent })
		if silent < 0 {
			return fmt.Errorf("the limit is %d", contactsMax)
		}
		changes = append(changes, session.Deletions(all[silent:silent+1])...)
	}
	if err := s.control().Use(ctx, controller.Links); err != nil {
		return err
	}
	return s.control().AlterObjects(ctx, changes...)
}

// Start calls startBroker, and then waits until the node knows whether a standby has taken over,
// for at most contactWait.
func (s *Standbys) Start(ctx context.Context, startBroker func() error) error {
	defer s.end()
	if err := startBroker(); err != nil {
		return err
	}
	for began := time.Now(); ctx.Err() == nil; backoff.Sleep(ctx, startPollEvery) {
		limit, missing := s.startWait()
		if time.Since(began) >= limit {
			s.giveUp(ctx, missing)
		} else if !s.clusterRuns(ctx) {
			continue
		}
		s.cleared.Store(true)
		return nil
	}
	return ctx.Err()
}

func (s *Standbys) startWait() (limit time.Duration, missing []string) {
	heard := s.lastHeard() // before the image, which then has their fence
	return s.standing().startWait(heard)
}

func (s *Standbys) lastHeard() map[string]heardNotice {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.heard)
}

// clusterRuns reports that another node has finished its start, and this one knows what it knows.
func (s *Standbys) clusterRuns(ctx context.Context) bool {
	replies := peerhttp.AskAll[session.PeerReport](ctx, s.peers, noticeEvery, session.PeerRequest{Disk: true}.Encode())
	runs := slices.ContainsFunc(replies, func(r peerhttp.Reply[session.PeerReport]) bool { return r.Err == nil })
	return runs && s.control().CatchUp(ctx) == nil
}

// giveUp shortens the next start's wait for standbys that may be gone for good.
func (s *Standbys) giveUp(ctx context.Context, missing []string) {
	for _, cluster := range missing {
		s.log.Warn("starting as the primary without a notice from the standby", "standby", cluster, "waited", contactWait)
		_ = s.remember(ctx, cluster, linkmeta.Contact{Silent: true}) // else the next start waits as long
	}
}

// AwaitStart holds a write up while Start waits. It fails if the start does.
func (s *Standbys) AwaitStart() error {
	if s.cleared.Load() {
		return nil
	}
	if limit, _ := s.startWait(); limit == 0 {
		return nil
	}
	<-s.started
	if !s.cleared.Load() {
		return finding.ErrUnavailable
	}
	return nil
}

// Successor returns the address of a standby that has taken over, and was heard within possibleWait.
func (s *Standbys) Successor() string {
	for _, h := range s.lastHeard() {
		if h.Promoted && time.Since(h.at) < possibleWait && supersedes(h.Lineage, s.standing().lineage) {
			return servertext.OneLine(cmp.Or(h.Address, h.Cluster))
		}
	}
	return ""
}

// CheckSuccessorGone fails if the standby that has fenced this cluster is running.
func CheckSuccessorGone(ctx context.Context, n *session.Node) error {
	backoff.Sleep(ctx, possibleWait) // so that only new notices count
	for _, reply := range peerhttp.AskAll[session.PeerReport](ctx, n.Peers, session.ReportTimeout, session.PeerRequest{Successor: true}.Encode()) {
		if reply.Err != nil && reply.Node.Up {
			return fmt.Errorf("node %s may hear from it: %w", reply.Node.Name, reply.Err)
		}
		if reply.Value.Successor != "" {
			return fmt.Errorf("this cluster hears from %.260s", reply.Value.Successor)
		}
	}
	return n.CheckStore(ctx, n.View().Lineage())
}

// Warnings tells of standbys that are ahead of this cluster.
func (s *Standbys) Warnings() (warnings []string) {
	for _, h := range s.lastHeard() {
		if text := h.warning(time.Now()); text != "" {
			warnings = append(warnings, text)
		}
	}
	slices.Sort(warnings)
	return warnings
}
