package site

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// standbyMachines is where the numbers of the standby's machines begin.
const standbyMachines = 200

// standby is a node that mirrors the site.
type standby struct {
	site    *site
	cluster *cluster
	node    *node
}

func startStandby(s *site) workload {
	c := newCluster(s.journal, s.cluster.machines, standbyMachines, 1, s.layout.encryption)
	b := &standby{site: s, cluster: c, node: c.all()[0]}
	s.note("the standby is in %s", c.Dir)
	c.start(s.initial, b.node)
	awaitHealthy(c)
	s.cluster.must("link", "allow-standby", "User:admin")
	// A link does not follow the deletion of a topic.
	c.must("link", "create", "main", "--standby", "--exclude", "scratch", "--skip-gaps",
		"--from", strings.Join(s.cluster.addresses(kafkaPort), ","), "--from-config", s.cluster.secure("client.properties"))
	return workload{
		name:    "standby",
		probes:  []*probe{{name: "copies on the standby", try: b.follows, alsoNeeds: c}},
		changes: []change{{"kill the standby, and start it", b.kill}, {"pause the link", b.pause}},
		upgrade: b.upgrade,
		verify:  b.verify,
	}
}

func (b *standby) upgrade() {
	b.site.note("upgrade the standby")
	b.node.stop()
	b.cluster.start(b.site.current, b.node)
}

func (b *standby) kill(*rand.Rand) error {
	b.node.kill()
	b.cluster.start(b.site.current, b.node)
	return nil
}

// pause checks that health knows of it.
func (b *standby) pause(*rand.Rand) error {
	if _, err := b.cluster.insist("link", "pause", "main"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(b.site.ctx, greenFor)
	defer cancel()
	err := eventually(ctx, func(ctx context.Context) error {
		if b.node.healthy(ctx) == nil {
			return errors.New("the standby is healthy, and its link is paused")
		}
		return nil
	})
	sleep(ctx, time.Second)
	_, resumeErr := b.cluster.insist("link", "resume", "main")
	return errors.Join(err, resumeErr)
}

// follows waits until the standby has more orders than the site has now.
func (b *standby) follows(ctx context.Context) error {
	ends, err := b.site.cluster.Admin().ListEndOffsets(ctx, "orders")
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	return eventually(ctx, func(ctx context.Context) error {
		copied, err := b.cluster.Admin().ListEndOffsets(ctx, "orders")
		for p, end := range ends["orders"] {
			if got := copied["orders"][p].Offset; got <= end.Offset {
				return errors.Join(err, fmt.Errorf("orders/%d is copied up to %d of %d", p, got, end.Offset))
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
	var stale []string
	for _, name := range names {
		if !strings.Contains(topics[name].configs, forever) && !isCompacted(name) {
			continue
		}
		surplus, err := b.compare(ctx, name)
		if err != nil {
			return err
		}
		stale = append(stale, surplus...)
	}
	if err := eventually(ctx, b.node.healthy); err != nil {
		return err
	}
	if len(stale) > 0 {
		_, status := b.cluster.run(ctx, "link", "status", "main")
		return fmt.Errorf("it has keys that the site has deleted: %.200v; the link's status: %v", stale, status)
	}
	_, err := b.cluster.insist("link", "verify", "main")
	return err
}

// compare waits until the standby has a topic's records. It returns those that a compacted one has besides.
func (b *standby) compare(ctx context.Context, topic string) (surplus []string, err error) {
	err = eventually(ctx, func(ctx context.Context) error {
		want, siteErr := contents(ctx, b.site.cluster, topic)
		all, standbyErr := contents(ctx, b.cluster, topic)
		var got []string
		surplus = nil
		for _, record := range all {
			if isCompacted(topic) && !slices.Contains(want, record) {
				surplus = append(surplus, record)
			} else {
				got = append(got, record)
			}
		}
		return errors.Join(siteErr, standbyErr, sameSequence("records of "+topic, got, want))
	})
	return surplus, err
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
