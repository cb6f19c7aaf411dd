package group

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group/internal/streams"
)

func streamsJoin(group, member, source string, changelogs ...kmsg.TopicInfo) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: group, MemberID: member, RebalanceTimeoutMillis: 20_000, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{source}, StateChangelogTopics: changelogs},
		}},
	}
}

// streamThread is a client in group g. It reads topic a.
type streamThread struct {
	s           *scenario
	id, process string
	changelogs  []kmsg.TopicInfo
	epoch       int32
	tasks       streams.Assignment
}

func streamsScenario(t *testing.T) *scenario {
	s := newScenario(t)
	s.play("> set g streams.initial.rebalance.delay.ms 0\n> set g streams.assignment.interval.ms 0\n> set g streams.num.standby.replicas 1")
	return s
}

var oneSubtopology = streams.Topology{Subtopologies: []streams.Subtopology{{ID: "0"}}}

// send sends a heartbeat and logs its records, but does not take the response.
func (th *streamThread) send() *kmsg.StreamsGroupHeartbeatResponse {
	b := streamsJoin("g", th.id, "a", th.changelogs...)
	b.ProcessID = &th.process
	if th.epoch != joining {
		owned := oneSubtopology.Wire(th.tasks)
		b.MemberEpoch, b.Topology, b.ActiveTasks, b.StandbyTasks = th.epoch, nil, owned.ActiveTasks, owned.StandbyTasks
	}
	out := th.s.state.Step(th.s.now, &Request{Body: b})
	for _, r := range out.Records {
		th.s.log = append(th.s.log, logged{Record: r, producer: -1})
	}
	return out.Answers[0].Response.(*kmsg.StreamsGroupHeartbeatResponse)
}

func (th *streamThread) beat() {
	resp := th.send()
	th.epoch = resp.MemberEpoch
	if resp.ErrorCode != 0 || resp.ActiveTasks != nil {
		th.tasks, _ = oneSubtopology.Owned(&kmsg.StreamsGroupHeartbeatRequest{ActiveTasks: resp.ActiveTasks, StandbyTasks: resp.StandbyTasks})
	}
}

// compact keeps the last record of each key, and no tombstone.
func (s *scenario) compact() {
	seen := map[string]bool{}
	slices.Reverse(s.log)
	s.log = slices.DeleteFunc(s.log, func(l logged) bool {
		superseded := seen[string(l.Key)]
		seen[string(l.Key)] = true
		return superseded || l.Value == nil
	})
	slices.Reverse(s.log)
}

// Threads come and go, responses are lost, and coordinators fail after any record.
func TestNoTaskEverHasTwoOwnersAndEachFindsOne(t *testing.T) {
	for seed := range uint64(30) {
		s, random := streamsScenario(t), rand.New(rand.NewPCG(seed, 0))
		var threads []*streamThread
		for i := range 5 {
			threads = append(threads, &streamThread{s: s, id: fmt.Sprint(i), process: fmt.Sprint(i / 2), changelogs: []kmsg.TopicInfo{{Topic: "b"}}})
		}
		for range 150 {
			threads[random.IntN(len(threads))].act(random)
			countTasks(t, seed, threads)
		}
		for _, th := range slices.Repeat(threads, 6) {
			th.beat()
		}
		active, copies := countTasks(t, seed, threads)
		if state := s.state.group("g").stateName(); active != 4 || copies != 8 || state != "Stable" {
			t.Fatalf("seed %d: the group is %s with %d tasks in %d copies, want Stable with 4 in 8", seed, state, active, copies)
		}
	}
}

func (th *streamThread) act(random *rand.Rand) {
	s := th.s
	switch random.IntN(10) {
	case 0:
		th.epoch, th.tasks = leaving, nil
	case 1:
		th.send()
	case 2:
		before := len(s.log)
		th.send()
		s.log = s.log[:before+random.IntN(len(s.log)-before+1)]
		s.compact()
		s.reload()
	default:
		th.beat()
	}
}

func countTasks(t *testing.T, seed uint64, threads []*streamThread) (active, copies int) {
	t.Helper()
	running, open := map[streams.Task]bool{}, map[string]bool{}
	for _, th := range threads {
		for task, role := range th.tasks {
			store := fmt.Sprint(th.process, task)
			if open[store] || role == streams.Active && running[task] {
				t.Fatalf("seed %d: thread %s has task %v, and so has another", seed, th.id, task)
			}
			open[store] = true
			if role == streams.Active {
				running[task] = true
			}
		}
	}
	return len(running), len(open)
}

func (th *streamThread) wantTasks(when string, want int) {
	th.s.t.Helper()
	th.beat()
	if len(th.tasks) != want {
		th.s.t.Fatalf("%s, thread %s has %v, want %d tasks", when, th.id, th.tasks, want)
	}
}

func (th *streamThread) commit(offset int) {
	th.s.request(th.id, "OffsetCommit", 9, fmt.Sprintf(
		`{"Group":"g","MemberID":%q,"Generation":%d,"Topics":[{"Topic":"a","Partitions":[{"Offset":%d}]}]}`, th.id, th.epoch, offset))
}

func TestStreamsGroupsKeepTheirDelaysAndTimeouts(t *testing.T) {
	s := newScenario(t)
	slow, other := &streamThread{s: s, id: "slow"}, &streamThread{s: s, id: "other"}
	slow.wantTasks("during the initial delay", 0)
	s.command("at 3s")
	other.beat()
	slow.wantTasks("during the assignment interval", 4)
	s.command("at 4s")
	slow.wantTasks("after the assignment interval", 2)
	s.play("> reload\n> at 23s")
	other.wantTasks("while the revocation is not confirmed", 0)
	s.command("at 24s")
	other.wantTasks("after the rebalance timeout", 4)
}

func TestMembersAreToldToHeartbeatWithinTheirSession(t *testing.T) {
	s := streamsScenario(t)
	s.command("set g streams.session.timeout.ms 3000")
	if got := (&streamThread{s: s, id: "1"}).send().HeartbeatIntervalMillis; got != 1000 {
		t.Errorf("the heartbeat interval is %d ms, want 1000", got)
	}
}

func TestAnAbandonedStreamsGroupExpiresAWeekAfterItsLastMember(t *testing.T) {
	s := streamsScenario(t)
	th := &streamThread{s: s, id: "1"}
	th.beat()
	th.commit(7)
	s.play("> at 1h\n> reload\n> at 168h44s")
	if g := s.state.group("g"); g == nil || len(g.offsets) != 1 {
		t.Fatal("the offset has expired early")
	}
	s.command("at 168h45s")
	s.compact()
	if _, due := s.state.Next(); due || len(s.log) > 0 || len(s.state.groups) > 0 {
		t.Errorf("%d records and %d groups are left; a timer: %v", len(s.log), len(s.state.groups), due)
	}
}

func TestTheNewTasksOfAnOrderedTopicWaitForTheOldRecords(t *testing.T) {
	s := streamsScenario(t)
	th := &streamThread{s: s, id: "1"}
	th.beat()
	th.commit(3)
	s.command("ordered a 8 4=5,0,0,0")
	th.wantTasks("before the seal", 4)
	s.play("> reload\n> ordered a 8 4=5,0,0,0")
	th.wantTasks("at the next coordinator", 4)
	th.commit(5)
	th.wantTasks("at the seal", 8)
	s.command("ordered a 4")
	th.wantTasks("after the topic has shrunk", 4)
}

func TestAStreamsGroupRecoversFromTheLossOfItsTopologyRecord(t *testing.T) {
	s := streamsScenario(t)
	th := &streamThread{s: s, id: "1"}
	th.beat()
	s.log = s.log[1:]
	if got := s.play("> reload\n" + `> admin StreamsGroupDescribe 0 {"Groups":["g"]}` + "\n> at 1ms"); !strings.Contains(got, "20121 g 1 gone") {
		t.Fatalf("the member was not removed:\n%s", got)
	}
	th.wantTasks("when it is fenced", 0)
	th.wantTasks("when it has rejoined", 4)
}

func TestMembersHearOfEndpointsOnlyWhenTheyChange(t *testing.T) {
	s := streamsScenario(t)
	known := int32(0)
	endpointsIn := func(b *kmsg.StreamsGroupHeartbeatRequest) int {
		b.EndpointInformationEpoch = known
		resp := s.state.Step(0, &Request{Body: b}).Answers[0].Response.(*kmsg.StreamsGroupHeartbeatResponse)
		known = max(known, resp.EndpointInformationEpoch)
		return len(resp.PartitionsByUserEndpoint)
	}
	var got []int
	for _, id := range []string{"1", "2"} {
		join := streamsJoin("g", id, "a")
		join.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: id}
		got = append(got, endpointsIn(join))
	}
	beat := &kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: "2", MemberEpoch: 3}
	got = append(got, endpointsIn(beat))
	endpointsIn(&kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: "1", MemberEpoch: leaving})
	got = append(got, endpointsIn(beat))
	if want := []int{1, 2, 0, 1}; !slices.Equal(got, want) {
		t.Errorf("two joins, and heartbeats before and after a leave, were told of %v endpoints, want %v", got, want)
	}
}
