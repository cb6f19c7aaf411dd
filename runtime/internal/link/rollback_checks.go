package link

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
)

// checkTargetConfigs compares the topics with those at the source, which keep their own configs.
// It returns the source's limits for the topics whose records are worth reading first: all in a dry
// run, which keeps no client waiting.
func checkTargetConfigs(ctx context.Context, s *session, mirrors []mirror, topics map[string]sourceTopic, dryRun bool) map[string]copyback.Limits {
	limits := map[string]copyback.Limits{}
	for chunk := range slices.Chunk(mirrors, requestNames) {
		there, sourceErr := describeConfigs(ctx, s.source, chunk)
		here, localErr := describeConfigs(ctx, s.local, chunk)
		s.fail("", cmp.Or(atSource("DescribeConfigs", sourceErr), localErr))
		for _, m := range chunk {
			s.fail(m.Topic, topics[m.Topic].checkISR(there[m.Topic].Configs))
			if err := kerr.ErrorForCode(there[m.Topic].ErrorCode); err != nil {
				s.note("%s: its configs are not checked: %s", m.Topic, atSource("DescribeConfigs", err))
				continue
			}
			if theirs := settings.TopicLimits(there[m.Topic].Configs); dryRun || theirs.MayReject(settings.TopicLimits(here[m.Topic].Configs), time.Now()) {
				limits[m.Topic] = theirs
			}
			for _, difference := range settings.TopicDifferences(here[m.Topic].Configs, there[m.Topic].Configs) {
				s.note("%s: %s; configs do not go back, so change it there first if the records or clients need it", m.Topic, difference)
			}
		}
	}
	return limits
}

// checkLimits refuses the topics that have a record left to copy which the source would reject.
func (d *backDrain) checkLimits(ctx context.Context, limits map[string]copyback.Limits) {
	d.drop(func(m mirror) error {
		theirs, wanted := limits[m.Topic]
		if !wanted {
			return nil
		}
		for _, id := range partitionsOf(m) {
			p := d.Progress(id)
			d.s.progress("checking the records of %s", m.Topic)
			if err := theirs.Check(ctx, d.local, copyback.At{ID: id, Offset: p.Local}, p.End, time.Now()); err != nil {
				return fmt.Errorf("partition %d: %w", id.Index, err)
			}
		}
		return nil
	})
}

// checkISR says why the source would refuse a write with acks=all.
func (t sourceTopic) checkISR(configs []kmsg.DescribeConfigsResponseResourceConfig) error {
	needed := 1
	for _, c := range configs {
		if c.Name == "min.insync.replicas" && c.Value != nil {
			needed, _ = strconv.Atoi(*c.Value)
		}
	}
	if needed = min(needed, t.replicas); t.smallestISR < needed {
		return fmt.Errorf("a partition has %s at the source, and needs %d to take writes; start the missing brokers", plural.Count(t.smallestISR, "in-sync replica"), needed)
	}
	return nil
}

// noteACLsBack names the ACLs that may keep the topics' clients out of the source: grants that it
// lacks, and denials that only it has.
func noteACLsBack(ctx context.Context, s *session, mirrors []mirror) {
	there, err := readACLs(ctx, s.source)
	if err != nil || len(there) == 0 { // it has no authorizer, or the link was never meant to see ACLs
		return
	}
	here := s.view().ACLs().All()
	for _, m := range mirrors {
		for _, a := range here {
			if a.Permission == kmsg.ACLPermissionTypeAllow && coversTopic(a, m.Topic) && !slices.Contains(there, a) {
				s.note("the ACL that allows %s to %s topic %q is missing at the source, and does not go back", a.Principal, a.Operation, a.Name)
			}
		}
		for _, a := range there {
			if a.Permission == kmsg.ACLPermissionTypeDeny && coversTopic(a, m.Topic) && !slices.Contains(here, a) {
				s.note("an ACL at the source forbids %s to %s topic %q; remove it if it was a fence", a.Principal, a.Operation, a.Name)
			}
		}
	}
}
