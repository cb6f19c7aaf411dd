package site

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/period"
)

// standby is a node that mirrors the site.
type standby struct{ *singleNode }

func startStandby(s *site) workload {
	b := &standby{startSingleNode(s, "the standby", standbyMachines)}
	s.standby = b
	c := b.cluster
	s.cluster.must("link", "allow-standby", "User:admin")
	// A link does not follow the deletion of a topic.
	c.must("link", "create", "main", "--standby", "--exclude", "scratch", "--exclude", singleTopic, "--exclude", oldTopics, "--skip-gaps",
		"--from", strings.Join(s.cluster.addresses(kafkaPort), ","), "--from-config", s.cluster.secure("client.properties"))
	s.watchers.every(2*pollPause, b.heedHealth)
	return workload{
		name:    "standby",
		probes:  []*probe{b.probe("orders")},
		changes: []change{b.kill(), {"pause the link", b.pause}},
		upgrade: b.upgrade,
		verify:  b.verify,
	}
}

// missedDeletes matches what health says of a topic whose tombstones or markers the link has missed.
var missedDeletes = regexp.MustCompile(`link main: (\S+)-\d+: [^;]*(is on one side only|has compacted its marker away)[^;]*; delete the topic here`)

// heedHealth has such a topic copied again, as health advises. Nothing else tells the operator of it.
func (b *standby) heedHealth(int) {
	match := missedDeletes.FindStringSubmatch(fmt.Sprint(b.node.healthy(b.site.ctx)))
	if match == nil {
		return
	}
	if match[1] == "_schemas" { // if this fails, so does the deletion
		_, _ = b.cluster.run(b.site.ctx, "topic", "alter", match[1], "--config", "schema.registry.guard=false")
	}
	_, err := b.cluster.run(b.site.ctx, "topic", "delete", match[1], "--yes")
	b.site.note("  %s; deleted it on the standby, error: %v", match[0], err)
}

// pause checks that health knows of it. It may last until tombstones have come and gone.
func (b *standby) pause(rnd *rand.Rand) error {
	if _, err := b.cluster.insist("link", "pause", "main"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(b.site.ctx, greenFor)
	defer cancel()
	err := eventually(ctx, func(ctx context.Context) error {
		if err := b.node.healthy(ctx); !strings.Contains(fmt.Sprint(err), "the link is paused") {
			return fmt.Errorf("the standby's health does not name its paused link: %v", err)
		}
		return nil
	})
	backoff.Sleep(ctx, pick(rnd, time.Second, 3*shortened(period.Tombstones)))
	_, resumeErr := b.cluster.insist("link", "resume", "main")
	return errors.Join(err, resumeErr)
}

func (b *standby) probe(topic string) *probe {
	return &probe{name: "copies on the standby", try: func(ctx context.Context) error { return b.follows(ctx, topic) }, alsoNeeds: b.cluster}
}

// follows waits until the standby has more records than the site has now.
func (b *standby) follows(ctx context.Context, topic string) error {
	ends, err := b.site.cluster.Admin().ListEndOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	return eventually(ctx, func(ctx context.Context) error {
		copied, err := b.cluster.Admin().ListEndOffsets(ctx, topic)
		for p, end := range ends[topic] {
			if got := copied[topic][p].Offset; got <= end.Offset {
				return errors.Join(err, fmt.Errorf("%s/%d is copied up to %d of %d", topic, p, got, end.Offset))
			}
		}
		return err
	})
}

// verify compares what consumers would read after a failover, and then asks the link itself.
func (b *standby) verify(ctx context.Context) error {
	names := slices.Collect(maps.Keys(topics))
	if b.site.layout.schemas {
		names = append(names, "_schemas")
	}
	for _, name := range names {
		if !strings.Contains(topics[name].configs, forever) && !isCompacted(name) {
			continue
		}
		err := eventually(ctx, func(ctx context.Context) error {
			want, siteErr := contents(ctx, b.site.cluster, name)
			got, standbyErr := contents(ctx, b.cluster, name)
			return errors.Join(siteErr, standbyErr, sameSequence("records of "+name, got, want))
		})
		if err != nil {
			return fmt.Errorf("%w; its health: %v", err, b.node.healthy(ctx))
		}
	}
	if err := eventually(ctx, b.node.healthy); err != nil {
		return err
	}
	_, err := b.cluster.insist("link", "verify", "main")
	return err
}

// contents describes each committed record of a topic that compaction cannot remove.
func contents(ctx context.Context, c *cluster, topic string) (list []string, err error) {
	records, err := readTopic(ctx, c, topic)
	table := tableOf(records)
	for _, r := range records {
		if !isCompacted(topic) || table[string(r.Key)] == r {
			list = append(list, fmt.Sprintf("%d@%d %q=%q", r.Partition, r.Offset, r.Key, r.Value))
		}
	}
	return list, err
}
