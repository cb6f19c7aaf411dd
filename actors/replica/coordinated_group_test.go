package replica_test

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	groups "github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/persistence/record"
)

// Whoever coordinates, a partition has one sink in a generation, a commit that was
// answered stays, a fenced sink commits nothing, and no event is skipped.
func TestReplicatedGroupsKeepTheirCursorsInEveryWorld(t *testing.T) {
	t.Logf("%d commits acknowledged", inEveryWorld(t, drained).acknowledged)
}

const (
	channelName       = "channel" // of its topic and its group
	channelPartitions = 4
	sinkSession       = 1500 * time.Millisecond
)

// logChannel is a topic that never runs dry, and a group of sinks whose committed
// offsets are its cursors.
type logChannel struct {
	*coordinated
	newer   bool // the coordinator assigns (KIP-848)
	healed  bool
	names   int
	commits int // that came to a coordinator; the log has them in that order
	cursors [channelPartitions]cursor
	holders map[[2]int32]string // by partition and generation
}

// cursor is what is known of a partition.
type cursor struct {
	delivered  int64 // all below it was
	generation int32 // the latest in which it was assigned
	// The newest commit of which somebody was told.
	commit int
	offset int64
}

func drained(t testing.TB, seed uint64, p plant, trace func(string, ...any)) *coordinated {
	c := &logChannel{coordinated: newCoordinated(t, seed, p, trace), holders: map[[2]int32]string{}}
	c.newer, c.open = c.chance(0.5), c.coordinator
	for range 3 {
		s := &channelSink{c: c}
		c.within(3*second, s.turn)
	}
	c.endure(func() {
		c.healed = true
		for p, was := range c.cursors {
			if !c.until(30*second, func() bool { return c.cursors[p].offset > was.delivered }) {
				c.violate("partition %d stays at %d after everything was mended: %s", p, c.cursors[p].offset, c.state())
			}
		}
	})
	return c.coordinated
}

func (c *logChannel) name() string {
	c.names++
	return fmt.Sprint("sink", c.names)
}

// oneTopic is all that the coordinator knows of the cluster.
type oneTopic struct{}

var channelTopic = groups.Topic{Name: channelName, ID: groups.TopicID{15: 1}, Partitions: channelPartitions}

func (oneTopic) Topic(string) (groups.Topic, bool)             { return channelTopic, true }
func (oneTopic) TopicByID(groups.TopicID) (groups.Topic, bool) { return channelTopic, true }
func (oneTopic) Topics() iter.Seq[groups.Topic]                { return slices.Values([]groups.Topic{channelTopic}) }
func (oneTopic) GroupConfig(_, _ string) (string, bool)        { return "", false }

// groupLogic is a coordinator of groups. Its answers are judged as they go out,
// whether anybody gets them or not.
type groupLogic struct {
	*groups.State
	c    *logChannel
	seat *seat
}

func (c *logChannel) coordinator(s *seat) logic {
	config := groups.Defaults()
	config.MinSessionTimeout, config.ConsumerSessionTimeout, config.InitialRebalanceDelay = sinkSession, sinkSession, sinkSession/10
	return &groupLogic{groups.NewState(config, oneTopic{}, c.name), c, s}
}

func (g *groupLogic) replay(key, value []byte) error { return g.Replay(key, value, -1) }

func (g *groupLogic) tick() { g.step(groups.Tick{}) }

// loaded asks for the offsets at once: the next commit would hide that one is lost.
func (g *groupLogic) loaded() {
	g.Loaded(g.c.millis())
	g.step(oneTopic{})
	g.fetch(func([]int64) {})
}

func (g *groupLogic) step(in any) {
	out := g.Step(g.c.millis(), in)
	if len(out.Records) > 0 {
		var b record.Builder
		for _, r := range out.Records {
			b.Add(r.Key, r.Value)
		}
		g.seat.append(b.Batch())
	}
	for _, a := range out.Answers {
		g.seat.whenCommitted(func() { a.Request.Done(a.Response) })
	}
}

func (g *groupLogic) request(body kmsg.Request, answer func(kmsg.Response)) {
	g.step(&groups.Request{Body: body, Done: func(r kmsg.Response) {
		switch b := body.(type) {
		case *kmsg.SyncGroupRequest:
			g.c.assigned(b.MemberID, b.Generation, assignmentOf(r))
		case *kmsg.ConsumerGroupHeartbeatRequest:
			g.c.assigned(b.MemberID, r.(*kmsg.ConsumerGroupHeartbeatResponse).MemberEpoch, assignmentOf(r))
		}
		answer(r)
	}})
}

func assignmentOf(r kmsg.Response) (partitions []int32) {
	switch r := r.(type) {
	case *kmsg.SyncGroupResponse:
		for _, p := range r.MemberAssignment {
			partitions = append(partitions, int32(p))
		}
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if r.Assignment != nil && len(r.Assignment.Topics) > 0 {
			return r.Assignment.Topics[0].Partitions
		}
	}
	return partitions
}

func (c *logChannel) assigned(member string, generation int32, partitions []int32) {
	for _, p := range partitions {
		at := [2]int32{p, generation}
		if other, taken := c.holders[at]; !taken {
			c.trace("%s has partition %d in generation %d", member, p, generation)
		} else if other != member {
			c.violate("partition %d is given to %s and to %s in generation %d", p, other, member, generation)
		}
		c.holders[at], c.cursors[p].generation = member, max(c.cursors[p].generation, generation)
	}
}

// commit puts the number of the commit into its metadata. The offset would not tell
// which is the newest: a sink's own commit that comes late may move it back.
func (g *groupLogic) commit(member string, generation, p int32, offset int64) {
	c := g.c
	c.commits++
	number, metadata, latest := c.commits, strconv.Itoa(c.commits), c.cursors[p].generation
	b := &kmsg.OffsetCommitRequest{Version: 9, Group: channelName, MemberID: member, Generation: generation}
	b.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: channelName, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p, Offset: offset, Metadata: &metadata}}}}
	if c.plant == fencesNobody {
		b.MemberID, b.Generation = c.holders[[2]int32{p, latest}], latest
	}
	g.request(b, func(r kmsg.Response) {
		if r.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode != 0 {
			return
		}
		if generation < latest && (!c.newer || c.changedHands(p, member, generation, latest)) {
			c.violate("%s of generation %d commits partition %d, which was assigned in %d", member, generation, p, latest)
		}
		c.seen.acknowledged++
		g.told(p, number, offset)
	})
}

// changedHands says whether another member had p after generation. If not, the earlier epoch may commit (KIP-1251).
func (c *logChannel) changedHands(p int32, member string, generation, latest int32) bool {
	for ; latest > generation; latest-- {
		if holder, ok := c.holders[[2]int32{p, latest}]; ok && holder != member {
			return true
		}
	}
	return false
}

func (g *groupLogic) told(p int32, commit int, offset int64) {
	if k := &g.c.cursors[p]; commit > k.commit {
		g.c.trace("commit %d: partition %d is at %d", commit, p, offset)
		k.commit, k.offset = commit, offset
	}
}

// fetch tells where the partitions are.
func (g *groupLogic) fetch(answer func([]int64)) {
	known := g.c.cursors
	g.seat.confirm(func() { g.read(known, answer) })
}

// read must not tell less than was known when the question came.
func (g *groupLogic) read(known [channelPartitions]cursor, answer func([]int64)) {
	topic := kmsg.OffsetFetchRequestTopic{Topic: channelName}
	for p := range int32(channelPartitions) {
		topic.Partitions = append(topic.Partitions, p)
	}
	g.request(&kmsg.OffsetFetchRequest{Version: 7, Group: channelName, Topics: []kmsg.OffsetFetchRequestTopic{topic}}, func(r kmsg.Response) {
		var offsets []int64
		for _, p := range r.(*kmsg.OffsetFetchResponse).Topics[0].Partitions {
			commit, _ := strconv.Atoi(*p.Metadata)
			if k, offset := known[p.Partition], max(0, p.Offset); commit < k.commit || commit == k.commit && offset != k.offset {
				g.c.violate("partition %d is at %d by commit %d, and was at %d by commit %d", p.Partition, offset, commit, k.offset, k.commit)
			}
			g.told(p.Partition, commit, p.Offset)
			offsets = append(offsets, max(0, p.Offset))
		}
		answer(offsets)
	})
}

// channelSink takes from the cursors of its partitions, delivers and commits.
type channelSink struct {
	c          *logChannel
	id         string
	generation int32           // or member epoch; 0: it has to join
	next       map[int32]int64 // in its partitions
}

func (s *channelSink) ask(body kmsg.Request, then func(kmsg.Response)) {
	insist(s.c.coordinated, s.c.anyhow, func(answer func(kmsg.Response)) {
		s.c.reach(func(l logic) { l.(*groupLogic).request(body, answer) })
	}, then)
}

func (s *channelSink) turn() {
	s.deliver()
	switch {
	case s.c.newer:
		s.beat()
	case s.generation == 0:
		s.join()
	default:
		s.ask(&kmsg.HeartbeatRequest{Version: 4, Group: channelName, MemberID: s.id, Generation: s.generation}, func(r kmsg.Response) {
			s.goOn(r.(*kmsg.HeartbeatResponse).ErrorCode)
		})
	}
}

// goOn joins anew after an error. Now and then the sink stands still, perhaps for
// longer than its session, and goes on as if it had not.
func (s *channelSink) goOn(code int16) {
	if code == kerr.UnknownMemberID.Code {
		s.id = ""
	}
	switch {
	case code != 0:
		s.generation, s.next = 0, nil
		s.c.within(50*ms, s.turn)
	case !s.c.healed && s.c.chance(0.04):
		s.c.within(4*second, s.turn)
	default:
		s.c.within(400*ms, s.turn)
	}
}

func (s *channelSink) deliver() {
	c, id, generation := s.c, s.id, s.generation
	for _, p := range slices.Sorted(maps.Keys(s.next)) {
		k := &c.cursors[p]
		if s.next[p] > k.delivered {
			c.violate("%s takes event %d of partition %d, and %d was never delivered", id, s.next[p], p, k.delivered)
		}
		next := s.next[p] + 1 + c.pick(3)
		s.next[p], k.delivered = next, max(k.delivered, next)
		c.anyhow(func() { c.reach(func(l logic) { l.(*groupLogic).commit(id, generation, p, next) }) })
	}
}

// own gives up all partitions but these, and begins new ones at their cursors.
func (s *channelSink) own(partitions []int32) {
	maps.DeleteFunc(s.next, func(p int32, _ int64) bool { return !slices.Contains(partitions, p) })
	if len(s.next) == len(partitions) {
		s.goOn(0)
		return
	}
	insist(s.c.coordinated, s.c.anyhow, func(answer func([]int64)) {
		s.c.reach(func(l logic) { l.(*groupLogic).fetch(answer) })
	}, func(offsets []int64) {
		next := map[int32]int64{}
		for _, p := range partitions {
			next[p] = offsets[p]
		}
		maps.Copy(next, s.next)
		s.next = next
		s.goOn(0)
	})
}

func (s *channelSink) join() {
	meta := kmsg.ConsumerMemberMetadata{Topics: []string{channelName}}
	s.ask(&kmsg.JoinGroupRequest{
		Version: 9, Group: channelName, MemberID: s.id, SessionTimeoutMillis: int32(sinkSession.Milliseconds()),
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any", Metadata: meta.AppendTo(nil)}},
	}, func(r kmsg.Response) {
		joined := r.(*kmsg.JoinGroupResponse)
		if s.id, s.generation = joined.MemberID, joined.Generation; joined.ErrorCode != 0 {
			s.goOn(joined.ErrorCode)
			return
		}
		s.sync(joined.Members)
	})
}

// sync assigns by chance, so that it shows when a generation is assigned twice.
func (s *channelSink) sync(members []kmsg.JoinGroupResponseMember) {
	b := &kmsg.SyncGroupRequest{Version: 5, Group: channelName, MemberID: s.id, Generation: s.generation}
	for _, m := range members {
		b.GroupAssignment = append(b.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID})
	}
	for p := byte(0); p < channelPartitions && len(members) > 0; p++ {
		to := &b.GroupAssignment[s.c.pick(int64(len(members)))]
		to.MemberAssignment = append(to.MemberAssignment, p)
	}
	s.ask(b, func(r kmsg.Response) {
		if code := r.(*kmsg.SyncGroupResponse).ErrorCode; code != 0 {
			s.goOn(code)
			return
		}
		s.own(assignmentOf(r))
	})
}

// beat tells what the sink has, and hears what it should have.
func (s *channelSink) beat() {
	if s.id == "" {
		s.id = s.c.name()
	}
	b := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: channelName, MemberID: s.id, MemberEpoch: s.generation, RebalanceTimeoutMillis: int32(sinkSession.Milliseconds()),
		SubscribedTopicNames: []string{channelName}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if len(s.next) > 0 {
		b.Topics = append(b.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: channelTopic.ID, Partitions: slices.Sorted(maps.Keys(s.next))})
	}
	s.ask(b, func(r kmsg.Response) {
		told := r.(*kmsg.ConsumerGroupHeartbeatResponse)
		if s.generation = told.MemberEpoch; told.ErrorCode != 0 {
			s.goOn(told.ErrorCode)
			return
		}
		s.own(assignmentOf(r))
	})
}
