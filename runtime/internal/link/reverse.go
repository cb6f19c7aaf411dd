package link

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
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// purgeWait is how long a reverse waits for the id of a deleted topic to be free.
const purgeWait = 3 * cutoverWait

// failback is one run of link reverse. The link is Reversing until its last step, and every step
// can be repeated.
type failback struct {
	s             *session
	force         bool
	source, local side
	// superseded says that the source has taken over the cluster, and not only some topics.
	superseded bool
	taken      []mirror
	reports    map[partition.ID]replicaReport // of the frozen topics
	recopied   []string
}

// reverse makes this cluster a mirror of the one that took over from it.
func reverse(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	switch isNew := s.link.Version == controller.ObjectAbsent; {
	case s.link.State == linkapi.Rehearsing:
		return r, rehearsing(s.link)
	case !isNew && s.link.State != linkapi.Promoted && s.link.State != linkapi.Reversing:
		return r, fmt.Errorf("link %s is %s; reverse is run on the cluster that was the source, after a promotion or failover", q.Name, s.link.State)
	case !bytes.Equal(linkmeta.JSON(q), linkmeta.JSON(linkapi.LinkRequest{Name: q.Name, Force: q.Force})), isNew: // any setting replaces all
		if err := configure(s, q); err != nil {
			return r, err
		}
	}
	f := &failback{s: s, force: q.Force}
	for _, step := range []func(context.Context) error{f.survey, f.checkUnused, f.begin, f.yieldItems, f.rejoinTopics, f.dropOwnOffsets, f.finish} {
		if err := step(ctx); err != nil {
			return r, err
		}
	}
	r.Summary = fmt.Sprintf("link %s mirrors %s from %s", q.Name, countOf(s.mirrors(linkapi.Mirroring)), s.link.From)
	return r, nil
}

// survey finds what the source has taken over. It changes nothing.
func (f *failback) survey(ctx context.Context) error {
	s := f.s
	if fence := s.view().Fence(); fence.Set() && fence.By != ownership.ByLink {
		return fmt.Errorf("this cluster is fenced for another reason: %s", fence.Why)
	}
	topics, err := s.readSource(ctx)
	if err != nil {
		return err
	}
	f.superseded = supersedes(s.export.Lineage, s.view().Lineage())
	if err := checkSuccessor(s.export, f.superseded); err != nil {
		return err
	}
	s.link.Standby = s.link.Standby || f.superseded
	f.findTaken(topics)
	if len(f.taken) == 0 && !f.superseded && s.link.State != linkapi.Reversing {
		return errors.New("the source has taken no topic over from this cluster; run reverse on the cluster that lost its topics to a promotion or failover, with --from naming the other one")
	}
	s.link.Standby = s.link.Standby || slices.ContainsFunc(f.taken, func(m mirror) bool { return s.export.Mirrors[m.Topic].Standby })
	f.source, f.local, err = bothSides(ctx, s)
	return cmp.Or(err, checkStandby(s))
}

// checkUnused keeps a primary in service whose standby has taken over only some topics.
func (f *failback) checkUnused(ctx context.Context) error {
	if f.superseded || f.force || !f.s.link.Standby {
		return nil
	}
	if err := checkUnwritten(ctx, f.s.local, "here", f.taken); err != nil {
		return fmt.Errorf("refused: this cluster is still the primary: %w, or pass --force", err)
	}
	return nil
}

func (f *failback) handover() handover {
	return handover{export: f.s.export, cluster: f.s.view().ClusterID, superseded: f.superseded}
}

func (f *failback) findTaken(topics map[string]sourceTopic) {
	s := f.s
	view := s.view()
	wanted := s.topicFilter()
	for _, t := range view.Topics() {
		ours := view.mirrorOf(t.ID)
		ours.Topic = t.Name
		_, atSource := topics[t.Name]
		writable := ours.State == "" || ours.State == linkapi.Promoted || ours.State == linkapi.Frozen && ours.Link == s.link.Name
		switch {
		case !wanted(t.Name) || t.Internal || !writable && ours.State != linkapi.Frozen:
		case f.handover().takes(ours, atSource):
			f.taken = append(f.taken, mirror{ours, len(t.Partitions)})
		case !writable: // another link's rollback has frozen it
		case atSource:
			s.note("%s was not taken over by the source, and stays writable here", t.Name)
		default:
			s.note("%s is only here, and stays writable; the source never got it, or has deleted it", t.Name)
		}
	}
}

// begin stores the link, which gives up the topics of its earlier promotion.
func (f *failback) begin(ctx context.Context) error {
	s := f.s
	if s.link.State != linkapi.Reversing {
		if err := retry(ctx, cutoverWait, func() error { return commitsDone(ctx, s.local) }); err != nil {
			return err
		}
	}
	var released []controller.ObjectChange
	for _, o := range s.view().Objects(linkapi.MirrorKind) {
		m := linkmeta.Decode[linkmeta.Mirror](o)
		if m.Link == s.link.Name && m.State == linkapi.Promoted && !slices.ContainsFunc(f.taken, func(t mirror) bool { return t.ID == m.ID }) {
			m.Link = ""
			released = append(released, m.Change())
		}
	}
	s.link.State = linkapi.Reversing
	s.link.Reversed = true
	s.link.Failover = false
	s.link.KeepTopologies = false
	return store(ctx, s, released...)
}

func (f *failback) rejoinTopics(ctx context.Context) (err error) {
	if f.reports, err = freeze(ctx, f.s, f.taken); err != nil {
		return err
	}
	for _, m := range f.taken {
		f.s.progress("comparing %s with the source", m.Topic)
		if err := f.rejoinTopic(ctx, f.s.view().mirrors[m.Topic]); err != nil {
			return fmt.Errorf("%s: %w", m.Topic, err)
		}
	}
	return nil
}

// rejoinTopic turns a frozen topic into a mirror, or deletes it so that it is copied again.
func (f *failback) rejoinTopic(ctx context.Context, m mirror) error {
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
	if len(plan.cuts) > 0 { // an earlier release would serve their records
		if err := f.s.control().Enable(ctx, controller.FeatureRecovery); err != nil {
			return err
		}
	}
	return f.follow(ctx, m, t, plan)
}

// seal aborts the topic's open transactions, and reads it again.
func (f *failback) seal(ctx context.Context, m mirror) (forkedTopic, error) {
	reports, err := awaitFrozen(ctx, f.s, []mirror{m}, []string{m.Topic})
	if err != nil {
		return forkedTopic{}, err
	}
	maps.Copy(f.reports, reports)
	return f.readFork(ctx, m)
}

// follow stores the cuts with the state, so that no partition copies without them.
func (f *failback) follow(ctx context.Context, m mirror, t forkedTopic, plan rejoin) error {
	s := f.s
	earlier := m.Earlier
	m = newMirror(s, m.Topic, m.ID, m.partitions)
	m.Earlier = earlier
	m.Cuts = plan.cuts
	m.Created = f.handover().currentAt(m.Topic, t)
	for _, p := range t.partitions {
		m.Starts = append(m.Starts, p.sourceStart)
		if p.start > p.sourceStart {
			s.note("%s: expired records are deleted here and not yet at the source, which link verify reports meanwhile", m.Topic)
		}
	}
	if topic, ok := s.view().Topic(m.Topic); ok { // so that what the source has unset goes
		m.Configs = usableConfigs(s.newSession(s.link), m.Topic, maps.Clone(topic.Configs))
	}
	return s.put(ctx, m.Change())
}

func (f *failback) recopy(ctx context.Context, m mirror, why string) error {
	s := f.s
	if t, ok := s.view().Topic(m.Topic); ok && t.Tiered() {
		m.TierConfigs = maps.Clone(t.Configs)
		maps.DeleteFunc(m.TierConfigs, func(name, _ string) bool { return !isTierConfig(name) })
		if err := s.put(ctx, m.Change()); err != nil {
			return err
		}
	}
	if _, atSource := f.source.known[m.Topic]; atSource {
		s.note("%s is copied again: %s", m.Topic, why)
		f.recopied = append(f.recopied, m.Topic)
	}
	return deleteTopics(ctx, s, []mirror{m})
}

// finish lifts the fence, and starts the copy.
func (f *failback) finish(ctx context.Context) error {
	s := f.s
	if err := syncItems(ctx, s); err != nil {
		return err
	}
	if f.superseded {
		if err := s.control().AdoptLineage(ctx, s.export.Lineage, &lineage.Fence{}); err != nil {
			return err
		}
	}
	s.link.State = linkapi.Mirroring
	if err := s.save(ctx); err != nil {
		return err
	}
	return f.awaitTopics(ctx)
}

// awaitTopics creates the mirrors that are missing.
func (f *failback) awaitTopics(ctx context.Context) error {
	s := f.s
	s.progress("creating the missing topics; a tiered one waits a minute for its earlier copy to be purged")
	problems := len(s.problems)
	var err error
	_ = retry(ctx, purgeWait, func() error { // a problem says why a topic is still missing
		s.problems = s.problems[:problems]
		err = f.copyTopics(ctx)
		if slices.ContainsFunc(f.recopied, func(topic string) bool { return s.view().mirrors[topic].State == "" }) {
			backoff.Sleep(ctx, syncEvery)
			return kerr.UnknownTopicOrPartition
		}
		return nil
	})
	s.syncOf(s.link.Name).publish(findings{problems: s.problems})
	return err
}

func (f *failback) copyTopics(ctx context.Context) error {
	s := f.s
	topics, err := s.readSource(ctx)
	if err != nil {
		return err
	}
	plan := planTopics(ctx, s, topics)
	for _, m := range plan.alter {
		before := s.view().mirrors[m.Topic].Configs
		for _, op := range configOps(before, m.Configs) {
			if value, had := before[op.Name]; had {
				s.note("%s: config %s was %s here, and follows the source", m.Topic, op.Name, value)
			}
		}
	}
	return plan.apply(ctx, s)
}

// commitsDone fails while an acknowledged commit lacks markers, which a frozen topic would refuse.
func commitsDone(ctx context.Context, c *cluster) error {
	pending, err := c.transactions(ctx, "PrepareCommit")
	if len(pending) > 0 {
		return errors.New("transactions are being committed here; stop their producers, and see sluice cluster health")
	}
	return err
}

// freeze makes topics read-only, and returns their final offsets.
func freeze(ctx context.Context, s *session, mirrors []mirror) (map[partition.ID]replicaReport, error) {
	var changes []controller.ObjectChange
	for _, m := range mirrors {
		m.Link, m.State = s.link.Name, linkapi.Frozen
		changes = append(changes, m.Change())
	}
	if err := s.put(ctx, changes...); err != nil {
		return nil, err
	}
	return awaitFrozen(ctx, s, mirrors, nil)
}

// awaitFrozen also aborts the open transactions of the topics in seal.
func awaitFrozen(ctx context.Context, s *session, mirrors []mirror, seal []string) (reports map[partition.ID]replicaReport, err error) {
	err = retry(ctx, cutoverWait, func() error {
		reports, _ = s.askLeaders(ctx, PeerRequest{Link: s.link.Name, Step: linkapi.Frozen, Seal: seal})
		return allReported(reports, mirrors...)
	})
	return reports, err
}
