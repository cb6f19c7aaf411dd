package site

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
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
		verify:  func(ctx context.Context) error { return eventually(ctx, b.verify) },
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
	for name, t := range topics {
		if !strings.Contains(t.configs, forever) && !isCompacted(name) {
			continue
		}
		want, siteErr := contents(ctx, b.site.cluster, name)
		got, standbyErr := contents(ctx, b.cluster, name)
		if err := errors.Join(siteErr, standbyErr, sameSequence("records of "+name, got, want)); err != nil {
			return err
		}
	}
	if _, err := b.cluster.run(ctx, "link", "verify", "main"); err != nil {
		return err
	}
	return b.node.healthy(ctx)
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
