package standby

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/cutover"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// purgeWait is how long a reverse waits for the id of a deleted topic to be free.
const purgeWait = 90 * time.Second

// failback is one run of link reverse. The link is Reversing until its last step, and every step
// can be repeated.
type failback struct {
	s             *syncer.Turn
	force         bool
	source, local cluster.Side
	// superseded says that the source has taken over the cluster, and not only some topics.
	superseded bool
	taken      []mirror.Topic
	reports    map[partition.ID]session.ReplicaReport // of the frozen topics
	recopied   []string
}

// Reverse makes this cluster a mirror of the one that took over from it.
func Reverse(ctx context.Context, s *syncer.Turn, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	switch isNew := s.Link.Version == controller.ObjectAbsent; {
	case s.Link.State == linkapi.Rehearsing:
		return r, cutover.Rehearsing(s.Link)
	case !isNew && s.Link.State != linkapi.Promoted && s.Link.State != linkapi.Reversing:
		return r, fmt.Errorf("link %s is %s; reverse is run on the cluster that was the source, after a promotion or failover", q.Name, s.Link.State)
	case !bytes.Equal(linkmeta.JSON(q), linkmeta.JSON(linkapi.LinkRequest{Name: q.Name, Force: q.Force})), isNew: // any setting replaces all
		if err := session.Configure(s.Session, q); err != nil {
			return r, err
		}
	}
	f := &failback{s: s, force: q.Force}
	for _, step := range []func(context.Context) error{f.scan, f.checkUnused, f.begin, f.releaseItems, f.rejoinTopics, f.dropOwnOffsets, f.finish} {
		if err := step(ctx); err != nil {
			return r, err
		}
	}
	r.Summary = fmt.Sprintf("link %s mirrors %s from %s", q.Name, mirror.Count(s.Mirrors(linkapi.Mirroring)), s.Link.From)
	return r, nil
}

// scan finds what the source has taken over. It changes nothing.
func (f *failback) scan(ctx context.Context) error {
	s := f.s
	if fence := s.View().Fence(); fence.Set() && fence.By != ownership.ByLink {
		return fmt.Errorf("this cluster is fenced for another reason: %s", fence.Why)
	}
	topics, err := s.ReadSource(ctx)
	if err != nil {
		return err
	}
	f.superseded = supersedes(s.Export.Lineage, s.View().Lineage())
	if err := checkSuccessor(s.Export, f.superseded); err != nil {
		return err
	}
	s.Link.Standby = s.Link.Standby || f.superseded
	f.findTaken(topics)
	if len(f.taken) == 0 && !f.superseded && s.Link.State != linkapi.Reversing {
		return errors.New("the source has taken no topic over from this cluster; run reverse on the cluster that lost its topics to a promotion or failover, with --from naming the other one")
	}
	s.Link.Standby = s.Link.Standby || slices.ContainsFunc(f.taken, func(m mirror.Topic) bool { return s.Export.Mirrors[m.Topic].Standby })
	f.source, f.local, err = session.BothSides(ctx, s.Session)
	return cmp.Or(err, session.CheckStandby(s.Session))
}

// checkUnused keeps a primary in service whose standby has taken over only some topics.
func (f *failback) checkUnused(ctx context.Context) error {
	if f.superseded || f.force || !f.s.Link.Standby {
		return nil
	}
	if err := checkUnwritten(ctx, f.s.Local, "here", f.taken); err != nil {
		return fmt.Errorf("refused: this cluster is still the primary: %w, or pass --force", err)
	}
	return nil
}

func (f *failback) precedence() precedence {
	return precedence{export: f.s.Export, cluster: f.s.View().ClusterID, superseded: f.superseded}
}

func (f *failback) findTaken(topics map[string]cluster.Topic) {
	s := f.s
	view := s.View()
	wanted := s.TopicFilter()
	for _, t := range view.Topics() {
		ours := view.MirrorOf(t.ID)
		ours.Topic = t.Name
		_, atSource := topics[t.Name]
		writable := ours.State == "" || ours.State == linkapi.Promoted || ours.State == linkapi.Frozen && ours.Link == s.Link.Name
		switch {
		case !wanted(t.Name) || t.Internal || !writable && ours.State != linkapi.Frozen:
		case f.precedence().takes(ours, atSource):
			f.taken = append(f.taken, mirror.Topic{Mirror: ours, Partitions: len(t.Partitions)})
		case !writable: // another link's rollback has frozen it
		case atSource:
			s.Note("%s was not taken over by the source, and stays writable here", t.Name)
		default:
			s.Note("%s is only here, and stays writable; the source never got it, or has deleted it", t.Name)
		}
	}
}

// begin stores the link, which gives up the topics of its earlier promotion.
func (f *failback) begin(ctx context.Context) error {
	s := f.s
	if s.Link.State != linkapi.Reversing {
		if err := backoff.Retry(ctx, cluster.Poll.For(session.CutoverWait), func() error { return commitsDone(ctx, s.Local) }); err != nil {
			return err
		}
	}
	var released []controller.ObjectChange
	for _, o := range s.View().Objects(linkapi.MirrorKind) {
		m := linkmeta.Decode[linkmeta.Mirror](o)
		if m.Link == s.Link.Name && m.State == linkapi.Promoted && !slices.ContainsFunc(f.taken, func(t mirror.Topic) bool { return t.ID == m.ID }) {
			m.Link = ""
			released = append(released, m.Change())
		}
	}
	s.Link.State = linkapi.Reversing
	s.Link.Reversed = true
	s.Link.Failover = false
	s.Link.KeepTopologies = false
	return syncer.Store(ctx, s, released...)
}

func (f *failback) rejoinTopics(ctx context.Context) (err error) {
	if f.reports, err = cutover.Freeze(ctx, f.s.Session, f.taken); err != nil {
		return err
	}
	for _, m := range f.taken {
		f.s.Progress("comparing %s with the source", m.Topic)
		if err := f.rejoinTopic(ctx, f.s.View().Mirrors[m.Topic]); err != nil {
			return fmt.Errorf("%s: %w", m.Topic, err)
		}
	}
	return nil
}

// rejoinTopic turns a frozen topic into a mirror, or deletes it so that it is copied again.
func (f *failback) rejoinTopic(ctx context.Context, m mirror.Topic) error {
	t, err := f.readFork(ctx, m)
	if err == nil && t.hasOwn() {
		if t, err = f.seal(ctx, m); err == nil {
			err = f.saveOwn(ctx, m, t)
		}
	}
	if err != nil {
		return err
	}
	plan := t.plan(time.Now())
	if plan.recopy != "" {
		return f.recopy(ctx, m, plan.recopy)
	}
	return f.follow(ctx, m, t, plan)
}

// seal aborts the topic's open transactions, and reads it again.
func (f *failback) seal(ctx context.Context, m mirror.Topic) (forkedTopic, error) {
	reports, err := cutover.AwaitFrozen(ctx, f.s.Session, []mirror.Topic{m}, []string{m.Topic})
	if err != nil {
		return forkedTopic{}, err
	}
	maps.Copy(f.reports, reports)
	return f.readFork(ctx, m)
}

// follow stores the hidden ranges with the state, so that no partition copies without them.
func (f *failback) follow(ctx context.Context, m mirror.Topic, t forkedTopic, plan rejoin) error {
	s := f.s
	earlier := m.Earlier
	m = syncer.NewMirror(s.Session, m.Topic, m.ID, m.Partitions)
	m.Earlier = earlier
	m.HiddenRanges = plan.hidden
	m.Created = f.precedence().currentAt(m.Topic, t)
	for _, p := range t.partitions {
		m.Starts = append(m.Starts, p.sourceStart)
		if p.start > p.sourceStart {
			s.Note("%s: expired records are deleted here and not yet at the source, which link verify reports meanwhile", m.Topic)
		}
	}
	if topic, ok := s.View().Topic(m.Topic); ok { // so that what the source has unset goes
		m.Configs = syncer.UsableConfigs(session.New(s.Node, s.Link), m.Topic, maps.Clone(topic.Configs))
	}
	return s.Put(ctx, m.Change())
}

func (f *failback) recopy(ctx context.Context, m mirror.Topic, why string) error {
	s := f.s
	if t, ok := s.View().Topic(m.Topic); ok && t.Tiered() {
		m.TierConfigs = maps.Clone(t.Configs)
		maps.DeleteFunc(m.TierConfigs, func(name, _ string) bool { return !syncer.IsTierConfig(name) })
		if err := s.Put(ctx, m.Change()); err != nil {
			return err
		}
	}
	if _, atSource := f.source.Known[m.Topic]; atSource {
		s.Note("%s is copied again: %s", m.Topic, why)
		f.recopied = append(f.recopied, m.Topic)
	}
	return session.DeleteTopics(ctx, s.Session, []mirror.Topic{m})
}

// finish lifts the fence, and starts the copy.
func (f *failback) finish(ctx context.Context) error {
	s := f.s
	if err := syncer.SyncItems(ctx, s.Session); err != nil {
		return err
	}
	if f.superseded {
		if err := s.Control().AdoptLineage(ctx, s.Export.Lineage, &lineage.Fence{}); err != nil {
			return err
		}
	}
	s.Link.State = linkapi.Mirroring
	if err := s.Save(ctx); err != nil {
		return err
	}
	return f.awaitTopics(ctx)
}

// awaitTopics creates the mirrors that are missing.
func (f *failback) awaitTopics(ctx context.Context) error {
	s := f.s
	s.Progress("creating the missing topics; a tiered one waits a minute for its earlier copy to be purged")
	problems := len(s.Problems)
	var err error
	_ = backoff.Retry(ctx, cluster.Poll.For(purgeWait), func() error { // a problem says why a topic is still missing
		s.Problems = s.Problems[:problems]
		err = f.copyTopics(ctx)
		if slices.ContainsFunc(f.recopied, func(topic string) bool { return s.View().Mirrors[topic].State == "" }) {
			backoff.Sleep(ctx, session.SyncEvery)
			return kerr.UnknownTopicOrPartition
		}
		return nil
	})
	s.State.Publish(finding.Findings{Problems: s.Problems})
	return err
}

func (f *failback) copyTopics(ctx context.Context) error {
	s := f.s
	topics, err := s.ReadSource(ctx)
	if err != nil {
		return err
	}
	plan := syncer.PlanTopics(ctx, s.Session, topics)
	for _, m := range plan.Alter {
		before := s.View().Mirrors[m.Topic].Configs
		for _, op := range syncer.ConfigOps(before, m.Configs) {
			if value, had := before[op.Name]; had {
				s.Note("%s: config %s was %s here, and follows the source", m.Topic, op.Name, value)
			}
		}
	}
	return plan.Apply(ctx, s.Session)
}

// commitsDone fails while an acknowledged commit lacks markers, which a frozen topic would refuse.
func commitsDone(ctx context.Context, c *cluster.Cluster) error {
	pending, err := c.Transactions(ctx, "PrepareCommit")
	if len(pending) > 0 {
		return errors.New("transactions are being committed here; stop their producers, and see sluice cluster health")
	}
	return err
}
