package syncer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/internal/consistent"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Verify reads both sides as a consumer does, up to where the source ends when it begins.
func Verify(ctx context.Context, s *session.Session, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	began := time.Now()
	source, local, err := session.BothSides(ctx, s)
	if err != nil {
		return r, err
	}
	if s.Link.State == linkapi.Mirroring || s.Link.State == linkapi.Paused {
		for _, m := range newTopicPlanner(s, &s.Findings).missing(source.Known) {
			s.Fail(m.Topic, errors.New("the topic is not copied yet"))
		}
	}
	mirrors, err := mirror.Chosen(s.Mirrors(), q.Topics)
	if err != nil {
		return r, err
	}
	wanted, _ := linkapi.Filter(q.Topics, nil) // chosen has compiled them
	s.Problems = slices.DeleteFunc(s.Problems, func(p finding.Problem) bool { return !wanted(p.Topic) })
	// Tidying up after one application must not fail the check of the next.
	promotedOptional := len(q.Topics) == 0 && len(s.Mirrors(linkapi.Mirroring)) > 0 && !s.Link.Standby
	mirrors = withoutIncomparable(s, mirrors, source.Known, promotedOptional)
	ids := mirror.PartitionsOf(mirrors...)
	ends, err := source.ListAll(ctx, cluster.HighWatermark, ids)
	if err != nil {
		return r, finding.AtSource("list offsets", err)
	}
	awaitCopy(ctx, s, ends)
	if err := s.Control().CatchUp(ctx); err != nil {
		return r, err
	}
	before, records := s.View(), 0
	for n, id := range ids {
		c, err := comparePartition(ctx, s, [2]cluster.Side{source, local}, id, ends[id], fmt.Sprintf("%s (%d of %d)", id, n+1, len(ids)))
		if promotedOptional && c.m.State != linkapi.Mirroring && (errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, errOneSided)) {
			s.Note("%s: it is not compared, and no longer a mirror: %s", id, err)
			continue
		}
		if s.Fail(id.String(), err); err != nil {
			c.result.Problem = finding.Describe(err)
		} else if unverified, ok := before.Object(linkmeta.FindingKind, session.Unverified.Name(s.Link.Name, id)); ok {
			_ = s.Put(ctx, session.Deletions([]controller.Object{unverified})...) // otherwise status asks for another verify
		}
		r.Partitions, records = append(r.Partitions, c.result), records+c.records
	}
	r.Summary = fmt.Sprintf("%s of %s: equal on both sides", plural.Count(records, "record"), mirror.Count(mirrors))
	if len(s.Problems) > 0 {
		r.Summary = "the copy differs from the source"
	} else if len(r.Partitions) < len(ids) {
		r.Summary = fmt.Sprintf("%d of %s could be compared, without a difference", len(r.Partitions), plural.Count(len(ids), "partition"))
	} else if slices.ContainsFunc(ids, before.WritesBack) {
		r.Summary += " up to the promotion; what is copied back is not compared"
	} else if len(q.Topics) == 0 && s.Link.Standby {
		s.Progress("waiting for the group offsets and the metadata")
		if err := awaitPoint(ctx, s, began); err != nil {
			s.Fail("", err)
			r.Summary = "the records are equal, but the standby lacks other state"
		}
	}
	return r, ctx.Err()
}

var errOneSided = errors.New("is on one side only")

var errChangedSince = errors.New("it is not compared, since it was deleted, hidden or repartitioned after its promotion")

// withoutIncomparable names and drops the topics that the source lacks, or has with other partitions.
func withoutIncomparable(s *session.Session, mirrors []mirror.Topic, topics map[string]cluster.Topic, promotedOptional bool) []mirror.Topic {
	return slices.DeleteFunc(mirrors, func(m mirror.Topic) bool {
		err := m.CheckIn(topics)
		if count := len(topics[m.Topic].Routes); count > m.Partitions {
			err = fmt.Errorf("it has %d partitions at the source, and %d here", count, m.Partitions)
		}
		switch {
		case err == nil, m.State == linkapi.Mirroring, m.Rehearsal:
			s.Fail(m.Topic, err)
		case promotedOptional:
			s.Note("%s: %s", m.Topic, errChangedSince)
		default:
			s.Fail(m.Topic, errChangedSince) // err advises deleting the topic
		}
		return err != nil
	})
}

// awaitPoint returns nil once a standby has all that its source had at a time.
func awaitPoint(ctx context.Context, s *session.Session, at time.Time) error {
	if s.Link.State != linkapi.Mirroring {
		s.Note("the link is %s, so only records are compared", s.Link.State)
		return nil
	}
	return backoff.Retry(ctx, cluster.Poll.For(2*cluster.StepTimeout), func() error {
		hurry(ctx, s)
		age := time.Since(at)
		last, err := askCoordinator(ctx, s)
		switch {
		case last == nil:
			return err
		case last.PointAge <= age:
			return nil
		case last.Problem != "":
			return errors.New(last.Problem)
		}
		return errors.New("the group offsets are not copied yet; see sluice link status")
	})
}

func hurry(ctx context.Context, s *session.Session) {
	_, _ = s.AskLeaders(ctx, session.PeerRequest{Link: s.Link.Name, Hurry: true}) // it only saves time
}

// askCoordinator returns nothing for a coordinator of a release without checkpoints.
func askCoordinator(ctx context.Context, s *session.Session) (*session.SyncSummary, error) {
	coordinator := s.Broker().Leaders.ControllerNode()
	for _, reply := range peerhttp.AskAll[session.PeerReport](ctx, s.Peers, session.ReportTimeout, session.PeerRequest{Link: s.Link.Name}.Encode()) {
		if reply.Node.ID == coordinator {
			return reply.Value.Sync, reply.Err
		}
	}
	return nil, errors.New("there is no controller; see sluice cluster health")
}

// awaitCopy gives a running link a moment to reach ends.
func awaitCopy(ctx context.Context, s *session.Session, ends cluster.Offsets) {
	_ = backoff.Retry(ctx, cluster.Poll.For(cluster.StepTimeout), func() error { // the comparison reports what is still missing
		reports, _ := s.AskLeaders(ctx, session.PeerRequest{Link: s.Link.Name})
		for id, end := range ends {
			r, led := reports[id]
			if !led || r.End < end && r.Progress.Problem == "" && s.Link.State == linkapi.Mirroring {
				if consistent.HoldsPositions(id.Topic) {
					hurry(ctx, s)
				}
				return kerr.OffsetNotAvailable
			}
		}
		return nil
	})
}

// The indexes of comparison.sides.
const there, here = 0, 1

// comparison is that of one partition.
type comparison struct {
	s     *session.Session
	sides [2]cluster.Side
	id    partition.ID
	m     mirror.Topic
	step  string

	result  linkapi.LinkPartition
	records int
	// unmatched has, by its key, the offset of each value that only one side of a
	// compacted topic has, until a later record explains that. It is nil for other topics.
	unmatched *linkmem.Keys
}

// comparePartition reads both sides up to sourceEnd. step names it in reports of progress.
func comparePartition(ctx context.Context, s *session.Session, sides [2]cluster.Side, id partition.ID, sourceEnd int64, step string) (c *comparison, err error) {
	defer sides[there].OpenBuffer(s.Memory)()
	defer sides[here].OpenBuffer(s.Memory)()
	for range 3 { // retention may overtake the readers
		c = &comparison{s: s, sides: sides, id: id, m: s.View().Mirrors[id.Topic], step: step}
		if err = c.run(ctx, sourceEnd); !cluster.IsOutOfRange(err) {
			break
		}
	}
	return c, err
}

// bounds asks here first, where offsets are never ahead of the source's.
func (c *comparison) bounds(ctx context.Context, which cluster.Bound) (both [2]int64, err error) {
	for _, i := range []int{here, there} {
		found, listErr := c.sides[i].ListAll(ctx, which, []partition.ID{c.id})
		both[i], err = found[c.id], cmp.Or(err, listErr)
	}
	return both, err
}

func (c *comparison) run(ctx context.Context, sourceEnd int64) error {
	starts, err1 := c.bounds(ctx, cluster.LogStart)
	stable, err2 := c.bounds(ctx, cluster.LastStable)
	ends, err3 := c.bounds(ctx, cluster.HighWatermark)
	if c.m.Ends != nil {
		ends[here] = mirror.OffsetAt(c.m.Ends, c.id.Index)
	}
	if c.s.View().WritesBack(c.id) { // later records have other offsets there
		sourceEnd = min(sourceEnd, ends[here])
	}
	from, end, isolation := max(starts[there], starts[here]), min(sourceEnd, ends[here]), cluster.ReadUncommitted
	if c.s.Compacted(c.m) {
		c.unmatched = c.s.Memory.OpenKeys()
		defer c.unmatched.Close()
		end, isolation = min(end, stable[there], stable[here]), cluster.ReadCommitted
	}
	c.result = linkapi.LinkPartition{Topic: c.id.Topic, Partition: c.id.Index, State: c.m.State, Start: from, End: end, SourceEnd: sourceEnd, Lag: max(sourceEnd-ends[here], 0)}
	if err := cmp.Or(err1, err2, err3); err != nil {
		return err
	}
	if err := c.merge(ctx, from, end, isolation); err != nil {
		return err
	}
	switch {
	case ends[here] < sourceEnd:
		return fmt.Errorf("offsets %d to %d are only at the source", ends[here], sourceEnd-1)
	case ends[here] > ends[there]:
		return fmt.Errorf("offsets %d to %d are only here", ends[there], ends[here]-1)
	case starts[here] > starts[there] && c.m.Ends == nil:
		return fmt.Errorf("offsets %d to %d are only at the source", starts[there], starts[here]-1)
	case stable[here] < min(stable[there], sourceEnd) && ends[here] == ends[there] && ends[there] == sourceEnd:
		return fmt.Errorf("the transaction at offset %d is open only here", stable[here])
	}
	return c.compareKeys(ctx, from, end)
}

// compareKeys follows a merge, and repeats it for the keys that did not fit in memory.
func (c *comparison) compareKeys(ctx context.Context, from, end int64) error {
	for {
		if err := c.explainUnmatched(ctx, end); err != nil || !c.unmatched.NextPass() {
			return err
		}
		c.records = 0
		if err := c.merge(ctx, from, end, cluster.ReadCommitted); err != nil {
			return err
		}
	}
}

// merge keeps a running checksum for each side, and stops where they part.
func (c *comparison) merge(ctx context.Context, from, end int64, isolation int8) error {
	readers := [2]*cluster.Reader{c.sides[there].Read(c.id, from, end, isolation), c.sides[here].Read(c.id, from, end, isolation)}
	heads := [2]*kgo.Record{readers[there].Next(ctx), readers[here].Next(ctx)}
	var sums [2]uint32
	var scratch []byte
	for {
		if err := cmp.Or(finding.AtSource("fetch", readers[there].Err), readers[here].Err); err != nil || heads == [2]*kgo.Record{} {
			c.result.Checksum = fmt.Sprintf("%08x", sums[here])
			return err
		}
		first := there
		if heads[there] == nil || heads[here] != nil && heads[here].Offset < heads[there].Offset {
			first = here
		}
		r, other := heads[first], heads[1-first]
		if c.unmatched.Delete(r.Key); other == nil || other.Offset != r.Offset {
			if err := c.oneSided(r, first); err != nil {
				return err
			}
			heads[first] = readers[first].Next(ctx)
			continue
		}
		for i, head := range heads {
			scratch = cluster.Canonical(scratch[:0], head)
			sums[i], heads[i] = checksum.Update(sums[i], scratch), readers[i].Next(ctx)
		}
		if sums[there] != sums[here] {
			return fmt.Errorf("the records at offset %d differ", r.Offset)
		}
		if c.records%10_000 == 0 {
			c.s.Progress("comparing %s: offset %d of %d", c.step, r.Offset, end)
		}
		if !r.Attrs.IsControl() {
			c.records++
		}
	}
}

func (c *comparison) oneSided(r *kgo.Record, on int) error {
	switch {
	case c.unmatched == nil:
		return fmt.Errorf("the record at offset %d is only %s", r.Offset, [...]string{"at the source", "here"}[on])
	case r.Key != nil && r.Value != nil:
		c.unmatched.Put(r.Key, r.Offset)
	}
	return nil
}

// explainUnmatched looks behind the compared range for the records that made a side drop a value.
func (c *comparison) explainUnmatched(ctx context.Context, from int64) error {
	if c.unmatched.Len() == 0 {
		return nil
	}
	stable, err := c.bounds(ctx, cluster.LastStable)
	for i, side := range c.sides {
		later := side.Read(c.id, from, stable[i], cluster.ReadCommitted)
		for r := later.Next(ctx); r != nil && c.unmatched.Len() > 0; r = later.Next(ctx) {
			c.unmatched.Delete(r.Key)
		}
		err = cmp.Or(err, later.Err)
	}
	if err != nil || c.unmatched.Len() == 0 {
		return err
	}
	if c.m.OwnedHere() || c.m.RolledBack { // each side compacts by itself
		return fmt.Errorf("the last value of %s %w", plural.Count(c.unmatched.Len(), "key"), errOneSided)
	}
	remedy := "delete the topic here to copy it again"
	if t, ok := c.s.View().Topic(c.id.Topic); ok && t.Configs[configs.RegistryGuard] == "true" {
		remedy += ", after setting its config " + configs.RegistryGuard + "=false"
	}
	return fmt.Errorf("the last value of %s is on one side only, the first at offset %d; %s",
		plural.Count(c.unmatched.Len(), "key"), c.unmatched.MinOffset(), remedy)
}
