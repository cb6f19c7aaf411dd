package broker

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/persistence/record"
)

// channelPositions implements partition.Env.ReadTo with the offsets that topic channels commit to
// their groups. Those expire like any others, so a channel that is gone holds nothing back for ever.
type channelPositions struct {
	env          *nodeEnv
	catalog      *Catalog
	leaders      *Leaders
	coordination *Coordination

	refresher *configSync
	latest    atomic.Pointer[channelScan]
}

// channelScan is the result of asking all coordinators once.
type channelScan struct {
	began     time.Time
	positions positionsByTopic
	err       error
}

// positionsByTopic has each channel's positions in the topics that it reads.
type positionsByTopic map[string][]ChannelPosition

// readTo returns the lowest position in a partition. A channel that has none there has stopped
// before the topic grew, and needs all of it: a key's tombstone may follow its value there.
func (all positionsByTopic) readTo(id partition.ID) record.Offset {
	lowest := partition.AllRead
	for _, channel := range all[id.Topic] {
		lowest = min(lowest, record.Offset(channel.Offsets[id.Index]))
	}
	return lowest
}

func newChannelPositions(e *nodeEnv, c *Catalog, l *Leaders, co *Coordination) *channelPositions {
	p := &channelPositions{env: e, catalog: c, leaders: l, coordination: co}
	p.refresher = newConfigSync(p.refreshBy(p.ask))
	return p
}

func (p *channelPositions) readTo(ctx context.Context, id partition.ID, maxAge time.Duration) (record.Offset, error) {
	if id.Topic == groupTopic || id.Topic == txn.Topic { // coordinators must not wait for each other
		return partition.AllRead, nil
	}
	if s := p.latest.Load(); s == nil || time.Since(s.began) >= maxAge {
		if err := p.refresher.sync(ctx); err != nil {
			return 0, err
		}
	}
	s := p.latest.Load()
	return s.positions.readTo(id), s.err
}

// refreshBy returns the request of the refresher.
func (p *channelPositions) refreshBy(ask func(context.Context) (positionsByTopic, error)) func(context.Context) error {
	return func(ctx context.Context) error {
		s := &channelScan{began: time.Now()}
		s.positions, s.err = ask(ctx)
		if err := ctx.Err(); err != nil { // which is only this caller's
			return err
		}
		p.latest.Store(s)
		return nil
	}
}

// ask fails unless every coordinator of groups answers.
func (p *channelPositions) ask(ctx context.Context) (positionsByTopic, error) {
	byNode := map[int32][]int32{}
	if t, exists := p.catalog.image().Topic(groupTopic); exists {
		for index := range int32(len(t.Partitions)) {
			node, _, ok := p.leaders.Leader(partition.ID{Topic: groupTopic, Index: index})
			if !ok {
				return nil, ErrNoCoordinator
			}
			byNode[node] = append(byNode[node], index)
		}
	}
	all := positionsByTopic{}
	for node, coordinators := range byNode {
		q := AskChannels{coordinators}
		answer, err := askNode(ctx, p.env, node, q, func(done func(ChannelsAre)) { p.answer(q, done) })
		if err == nil && !answer.Complete {
			err = errors.New("its group coordinators are not ready")
		}
		if err != nil {
			return nil, fmt.Errorf("ask node %d how far the topic channels have read: %w", node, err)
		}
		for _, position := range answer.Positions {
			all[position.Topic] = append(all[position.Topic], position)
		}
	}
	return all, nil
}

// answer does not block.
func (p *channelPositions) answer(q AskChannels, done func(ChannelsAre)) {
	answerLater(p.env, ChannelsAre{}, done, func() ChannelsAre {
		ctx, cancel := context.WithTimeout(context.Background(), peerMax)
		defer cancel()
		answer := ChannelsAre{Complete: true}
		for _, index := range q.Coordinators {
			positions, err := p.positionsAt(ctx, index)
			if err != nil {
				return ChannelsAre{}
			}
			answer.Positions = append(answer.Positions, positions...)
		}
		return answer
	})
}

// positionsAt returns those that one of this node's coordinators has.
func (p *channelPositions) positionsAt(ctx context.Context, coordinator int32) (positions []ChannelPosition, _ error) {
	ref, err := p.coordination.groups.at(coordinator)
	if err != nil {
		return nil, err
	}
	groups, err := ref.Summaries(ctx)
	for _, g := range groups {
		for _, t := range g.Topics {
			if !t.OfChannel {
				continue
			}
			position := ChannelPosition{Topic: t.Topic, Offsets: map[int32]int64{}}
			for _, o := range t.Offsets {
				position.Offsets[o.Partition] = o.Offset
			}
			positions = append(positions, position)
		}
	}
	return positions, err
}
