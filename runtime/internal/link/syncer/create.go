package syncer

import (
	"cmp"
	"context"
	"fmt"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/registry"
)

const linksMax = 100

// Store saves a link that begins to follow its source, and may be the cluster's first.
func Store(ctx context.Context, s *Turn, changes ...controller.ObjectChange) error {
	if s.Link.Version == controller.ObjectAbsent && len(s.View().Links) >= linksMax {
		return finding.Invalid("a cluster has at most %d links; delete one", linksMax)
	}
	if err := s.Control().Use(ctx, controller.Links); err != nil {
		return err
	}
	if s.Link.From != "" {
		s.State.Reset()
		var source linkmeta.Source
		if s.Link.Standby {
			source = linkmeta.Source{Lineage: s.Export.Lineage, Progress: s.Export.Progress, Brokers: s.Export.Brokers}
		}
		changes = append(changes, source.Change(s.Link.Name))
	}
	return s.Save(ctx, changes...)
}

// Scan is what plan and create have in common. It changes nothing.
func Scan(ctx context.Context, s *session.Session, q linkapi.LinkRequest) (topics map[string]cluster.Topic, p TopicPlan, err error) {
	if s.Link.Version != controller.ObjectAbsent {
		return nil, p, fmt.Errorf("link %s exists; change it with sluice link update, or choose another name", q.Name)
	}
	if err = session.Configure(s, q); err == nil {
		topics, err = s.ReadSource(ctx)
	}
	if err = cmp.Or(err, session.CheckStandby(s)); err != nil {
		return nil, p, err
	}
	for _, pattern := range q.Topics {
		matches, _ := linkapi.Filter([]string{pattern}, nil) // checkSettings has compiled it
		found := false
		for name := range topics {
			found = found || matches(name)
		}
		if !found {
			s.Note("%q matches no topic yet that the link may describe; patterns are regular expressions", pattern)
		}
	}
	if _, has := topics[registry.Topic]; has && !s.TopicFilter()(registry.Topic) {
		s.Note("%s is left out, so the schema ids in the copied records are valid only in the source's registry", registry.Topic)
	}
	if s.Export.Cluster != "" && !s.Link.Standby {
		s.Note("users and topologies are copied only with --standby, as are edge hosts and links")
	}
	return topics, PlanTopics(ctx, s, topics), nil
}

// Create stores a new link, and creates its topics and items.
func Create(ctx context.Context, s *Turn, q linkapi.LinkRequest) (r linkapi.LinkResult, err error) {
	_, p, err := Scan(ctx, s.Session, q)
	if err != nil {
		return r, err
	}
	if len(p.Create) == 0 && len(s.Problems) > 0 {
		r.Summary = "no link was created: none of its topics can be copied"
		return r, nil
	}
	s.Link.State = linkapi.Mirroring
	if err := Store(ctx, s); err != nil {
		return r, err
	}
	s.Fail("", p.Apply(ctx, s.Session))
	first := s.NewPass()
	first.readItems(ctx)
	s.Fail("", first.copyItems(ctx))
	s.State.Publish(s.Findings)
	first.noteLocalGrants()
	r.Summary = fmt.Sprintf("link %s was created, and mirrors %s", q.Name, mirror.Count(s.Mirrors()))
	return r, nil
}
