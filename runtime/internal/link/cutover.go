package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/linkapi"
)

const (
	// quietFor is how long no end offset and no committed offset may move before a cut-over.
	quietFor      = 2 * time.Second
	cutoverWait   = 30 * time.Second
	producerSlack = 100_000 // for ids that the source has assigned, and no copied batch has
)

// promote makes one attempt. If the source is still in use it changes nothing, and says what it waits for.
func promote(ctx context.Context, s *session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	switch s.link.State {
	case linkapi.Paused:
		return r, errors.New("the link is paused; run sluice link resume first")
	case linkapi.Mirroring:
		if err := drain(ctx, s, q); errors.Is(err, ErrInvalid) {
			return r, err
		} else if s.fail("", err); len(s.problems) > 0 {
			return waiting(s), nil
		}
	case linkapi.Reversing, linkapi.RolledBack:
		return r, fmt.Errorf("the link is %s; see sluice link status", s.link.State)
	}
	if r, err = cutOver(ctx, s, q.Topics, false); err == nil && s.source != nil {
		if topics, err := s.readSource(ctx); err == nil { // otherwise the sync loop looks later
			watchEnds(ctx, s, topics)
		}
		wanted, _ := linkapi.Filter(q.Topics, nil) // cutOver has compiled them
		s.addRecorded(s.view(), s.link.Name, wanted)
	}
	return r, err
}

// waiting turns the session's problems into reasons to ask again.
func waiting(s *session) linkapi.LinkResult {
	defer func() { s.problems = nil }()
	return linkapi.LinkResult{Waiting: s.problemTexts()}
}

// drain adds a problem for each reason not to promote yet.
func drain(ctx context.Context, s *session, q linkapi.LinkRequest) error {
	s.progress("checking that the source has stopped")
	topics, err := s.readSource(ctx)
	if err != nil {
		return fmt.Errorf("%w; sluice link failover needs no source", err)
	}
	if err := cmp.Or(planTopics(ctx, s, topics).apply(ctx, s), syncItems(ctx, s)); err != nil {
		return err
	}
	mirrors, err := chosen(s.mirrors(), q.Topics)
	if err != nil {
		return err
	}
	mirrors = slices.DeleteFunc(mirrors, func(m mirror) bool { return m.State != linkapi.Mirroring })
	wanted, _ := linkapi.Filter(q.Topics, nil) // chosen has compiled them
	s.problems = slices.DeleteFunc(s.problems, func(p problem) bool { return p.topic != "" && !wanted(p.topic) })
	if len(q.Topics) == 0 {
		err = awaitUndeploy(ctx, s)
	}
	if err != nil || len(s.problems) > 0 {
		return err
	}
	ends, groups, err := awaitQuiet(ctx, s, s.source, "at the source", mirrors, q.AllowActive)
	if err != nil {
		return atSource("read offsets", err)
	}
	reports, _ := s.askLeaders(ctx, PeerRequest{Link: s.link.Name})
	for _, m := range mirrors {
		err := allReported(reports, m)
		for _, id := range partitionsOf(m) {
			switch r := reports[id]; {
			case err != nil:
			case r.Progress.Problem != "":
				err = fmt.Errorf("partition %d: %s", id.Index, r.Progress.Problem)
			case r.End != ends[id] || r.Stable != r.End || !r.Progress.Checked:
				err = fmt.Errorf("partition %d is still being copied: offset %d of %d", id.Index, r.Stable, ends[id])
			}
		}
		s.fail(m.Topic, err)
	}
	if len(s.problems) > 0 {
		return nil
	}
	if err := s.control().CatchUp(ctx); err != nil {
		return err
	}
	s.addRecorded(s.view(), s.link.Name, func(topic string) bool { return wanted(topic) && s.view().mirrors[topic].State == linkapi.Mirroring })
	return settleGroups(ctx, s, groups, mirrors, q.AllowActive) // after the reports, so that no offset is cut to a shorter log
}

// awaitUndeploy keeps a topology from running in both clusters.
func awaitUndeploy(ctx context.Context, s *session) error {
	if s.export.Secrets == nil {
		return nil
	}
	running := false
	for key := range s.export.Secrets.Items {
		if strings.HasPrefix(key, linkapi.Topology+" ") {
			running = true
			s.fail("", fmt.Errorf("%s runs at the source; undeploy it there now: the link keeps its copy", key))
		}
	}
	if !running || s.link.KeepTopologies {
		return nil
	}
	s.link.KeepTopologies = true
	return s.save(ctx)
}

// awaitQuiet watches the topics in c for quietFor, and adds a problem for each sign of a client.
func awaitQuiet(ctx context.Context, s *session, c *cluster, where string, mirrors []mirror, allowActive bool) (offsets, map[string]*group, error) {
	ids := partitionsOf(mirrors...)
	endsBefore, err1 := c.list(ctx, highWatermark, ids)
	groupsBefore, err2 := readGroups(ctx, s, c, mirrors)
	sleep(ctx, quietFor)
	stableCtx := ctx
	if !allowActive {
		stableCtx = kadm.RequireStable(ctx)
	}
	groups, err3 := readGroups(stableCtx, s, c, mirrors)
	stable, err4 := c.list(ctx, lastStable, ids)
	ends, err5 := c.list(ctx, highWatermark, ids)
	if err := cmp.Or(err1, err2, err3, err4, err5); err != nil {
		return nil, nil, err
	}
	for _, id := range ids {
		if ends[id] != endsBefore[id] {
			s.fail(id.Topic, fmt.Errorf("producers still write %s; stop them", where))
		} else if stable[id] != ends[id] {
			s.fail(id.Topic, fmt.Errorf("a transaction is open %s, until its producer ends it or it times out", where))
		}
	}
	for name, g := range groups {
		if before := groupsBefore[name]; !allowActive && (g.active || before == nil || !maps.Equal(before.commits, g.commits)) {
			s.fail("", fmt.Errorf("group %s still consumes %s; stop it, or pass --allow-active-groups to let it repeat records", name, where))
		}
	}
	return ends, groups, nil
}

func failover(ctx context.Context, s *session, q linkapi.LinkRequest) (linkapi.LinkResult, error) {
	before, _ := s.Status(ctx, s.link.Name) // the fetchers forget the source's ends when they stop
	suspects := s.view().suspects(s.link.Name)
	r, err := cutOver(ctx, s, q.Topics, true)
	if err == nil && before.State == linkapi.Promoted {
		err = deployTopologies(ctx, s)
	}
	if err != nil {
		return r, err
	}
	wanted, _ := linkapi.Filter(q.Topics, nil) // cutOver has compiled them
	s.addRecorded(s.view(), s.link.Name, wanted)
	for _, p := range before.Partitions {
		if m := s.view().mirrors[p.Topic]; wanted(p.Topic) && p.State != linkapi.Promoted {
			p.State, p.End, p.Problem = m.State, offsetAt(m.Ends, p.Partition), ""
			p.Lag = lagOf(p)
			r.Partitions = append(r.Partitions, p)
		}
	}
	for _, p := range s.syncOf(s.link.Name).report().problems {
		if p.topic != "" && wanted(p.topic) {
			s.note("%s, before the failover: %s", p.topic, p.text)
		}
	}
	for _, p := range suspects {
		if wanted(p.id.Topic) {
			s.note("%s: keys that were deleted at the source may be back; delete them again here", p.id)
		}
	}
	s.note("each partition lacks its lag, and whatever the source accepted after it was last seen")
	if before.Synced.IsZero() {
		s.note("it is not known when group offsets were last copied; groups repeat what they read since")
	} else {
		s.note("group offsets are from %s or later; groups repeat what they read since", before.Synced.UTC().Format(time.RFC3339))
	}
	return r, nil
}

// cutOver decides that the topics become writable, all of the link's if patterns is empty, and waits
// for it. If it is interrupted after the decision, the sync loop finishes.
func cutOver(ctx context.Context, s *session, patterns []string, failover bool) (r linkapi.LinkResult, err error) {
	mirrors, err := chosen(s.mirrors(), patterns)
	if err != nil {
		return r, err
	}
	s.progress("making the topics writable")
	switch {
	case !failover && slices.ContainsFunc(mirrors, func(m mirror) bool { return m.State == linkapi.Frozen }):
		err = errors.New("a rollback has frozen the topics; finish it, or use sluice link failover")
	case len(patterns) > 0:
		err = stopMirrors(ctx, s, mirrors, failover)
	case s.link.State != linkapi.Stopping && (s.link.State != linkapi.Promoted || len(s.mirrors(linkapi.Frozen)) > 0):
		s.link.State, s.link.Failover = linkapi.Stopping, failover
		err = s.save(ctx)
	}
	if err != nil {
		return r, err
	}
	err = retry(ctx, cutoverWait, func() error {
		if err := advanceCutover(ctx, s); err != nil {
			return err
		}
		writable, _ := s.askLeaders(ctx, PeerRequest{Link: s.link.Name, Step: linkapi.Promoted})
		return allReported(writable, mirrors...)
	})
	if err != nil {
		return r, fmt.Errorf("the cut-over is decided, and goes on by itself, but not all topics are writable yet: %w", err)
	}
	noteFences(s, mirrors)
	r.Summary = fmt.Sprintf("%s now writable here", countOf(mirrors))
	return r, nil
}

func countOf(mirrors []mirror) string {
	return plural(len(mirrors), "topic") + " with " + plural(len(partitionsOf(mirrors...)), "partition")
}

func stopMirrors(ctx context.Context, s *session, mirrors []mirror, failover bool) error {
	var changes []controller.ObjectChange
	for _, m := range mirrors {
		if m.State == linkapi.Mirroring || m.State == linkapi.Frozen {
			m.State, m.Failover = linkapi.Stopping, failover
			changes = append(changes, m.Change())
		}
	}
	return s.put(ctx, changes...)
}

// advanceCutover takes every topic whose cut-over is decided as far as its partitions allow.
func advanceCutover(ctx context.Context, s *session) error {
	if s.link.State == linkapi.Stopping {
		if err := stopMirrors(ctx, s, s.mirrors(), s.link.Failover); err != nil {
			return err
		}
	}
	err := cmp.Or(advanceMirrors(ctx, s, linkapi.Stopping, linkapi.Sealing), advanceMirrors(ctx, s, linkapi.Sealing, linkapi.Promoted))
	if err != nil || s.link.State != linkapi.Stopping {
		return err
	}
	if err := rewindChannels(ctx, s); err != nil {
		return err
	}
	if err := deployTopologies(ctx, s); err != nil {
		return err
	}
	s.link.State = linkapi.Promoted
	if err = s.save(ctx); err != nil {
		s.link.State = linkapi.Stopping
	}
	return err
}

// advanceMirrors moves on the topics all of whose leaders have done the step from. The ends are
// stored before the seal adds abort markers.
func advanceMirrors(ctx context.Context, s *session, from, to linkapi.State) (stuck error) {
	mirrors := s.mirrors(from)
	if len(mirrors) == 0 {
		return nil
	}
	reports, _ := s.askLeaders(ctx, PeerRequest{Link: s.link.Name, Step: from})
	var changes []controller.ObjectChange
	var producer int64
	for _, m := range mirrors {
		if err := allReported(reports, m); err != nil {
			stuck = err
			continue
		}
		if m.State = to; from == linkapi.Stopping {
			m.Generation, m.Starts, m.Ends, m.Stable = m.Generation+1, nil, nil, nil
			for _, id := range partitionsOf(m) {
				r := reports[id]
				if m.Ends, m.Stable, producer = append(m.Ends, r.End), append(m.Stable, r.Stable), max(producer, r.Producer); r.Stable < r.End {
					s.note("%s: the transactions that were open, from offset %d on, are aborted", id, r.Stable)
				}
			}
		}
		changes = append(changes, m.Change())
	}
	if from == linkapi.Stopping && len(changes) > 0 {
		if err := s.control().SkipProducerIDs(ctx, producer+producerSlack); err != nil {
			return err
		}
	}
	return cmp.Or(s.put(ctx, changes...), stuck)
}

func plural(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
