package share

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/internal/clock"
	"github.com/sluicehq/sluice/actors/internal/inbox"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
)

// Env is what the actor is started with.
type Env struct {
	Tree      *supervise.Tree
	Logger    *slog.Logger
	Config    group.Config
	World     func() group.World
	Partition func(partition.ID) (partition.Ref, error)
	// Coordinate asks the coordinator of a group, on whichever node it is.
	Coordinate func(id string, body kmsg.Request, done func(kmsg.Response))
	// DeadLetterPartition returns the partition of a dead-letter topic that takes those of
	// the source partition, and its largest batch. It may block. Without it groups have no
	// dead-letter topics.
	DeadLetterPartition func(ctx context.Context, topic string, source int32) (id partition.ID, maxBytes int, err error)
	// Append appends dead letters, on whichever node leads the partition.
	Append func(partition.ID, partition.Append)
}

// Ref is the address of a node's share partitions: of those that it leads.
type Ref struct{ s *shares }

// shares is what stays when the actor starts anew.
type shares struct {
	Env
	system *actor.ActorSystem
	clock  *clock.Clock
	self   atomic.Pointer[actor.PID]
	inbox  inbox.Inbox
	tally  tally
	// open are the requests that have no answer. Only the actor looks at them.
	open map[*Request]bool
}

// Start starts the actor below parent.
func Start(parent partition.Spawner, env Env) (Ref, error) {
	s := &shares{Env: env, system: parent.ActorSystem(), clock: clock.New(nil), open: map[*Request]bool{}}
	s.tally.entries = map[[2]string]*tallyEntry{}
	props := env.Tree.Props("share", supervise.Default, func() actor.Actor { return &Actor{shares: s} })
	if _, err := parent.SpawnNamed(props, "share/"+"groups"); err != nil {
		return Ref{}, fmt.Errorf("start the share partitions: %w", err)
	}
	return Ref{s}, nil
}

// crashed fails the actor with the panic of one of its goroutines.
func (s *shares) crashed(err error) { s.Tree.Owner(s.self.Load().Id)(err) }

// Handle has a ShareFetch or a ShareAcknowledge dealt with. Its Done is called
// once, in any case. gone says that nobody waits for the answer any more, or that
// the connection on which a session was opened has ended since: what the member
// has is given back.
func (r Ref) Handle(q Request) (gone func()) {
	if r.s == nil || !r.s.put(&q) {
		q.Done(Refuse(q.Body, kerr.NotLeaderForPartition.Code))
		return func() {}
	}
	return func() { r.s.put(deserted{&q}) }
}

// Forget says that what is kept of a group was changed by somebody else.
func (r Ref) Forget(groupID string) {
	if r.s != nil {
		r.s.put(forget{groupID})
	}
}

func (s *shares) put(item any) bool {
	wake, ok := s.inbox.Put(item)
	if self := s.self.Load(); wake && self != nil {
		s.system.Root.Send(self, Arrived{})
	} // an actor that has not begun looks into its inbox when it does
	return ok
}

// Refuse is the answer to body that says code.
func Refuse(body kmsg.Request, code int16) kmsg.Response {
	resp := body.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.ShareFetchResponse:
		r.ErrorCode, r.ErrorMessage = code, message(code)
	case *kmsg.ShareAcknowledgeResponse:
		r.ErrorCode, r.ErrorMessage = code, message(code)
	}
	return resp
}

// config is a setting of a group by Kafka's name, "" where it is not set.
func (s *shares) config(groupID, name string) string {
	v, _ := s.Config.Own(s.World(), groupID, name)
	return v
}

func (s *shares) number(groupID, name string, all int64) int64 {
	if n, err := strconv.ParseInt(s.config(groupID, name), 10, 64); err == nil && n > 0 {
		return n
	}
	return all
}

// lock is how long a member has a record, in ms.
func (s *shares) lock(groupID string) int64 {
	return s.number(groupID, "share.record.lock.duration.ms", s.Config.ShareRecordLock.Milliseconds())
}

// mayRenew reports whether the group's members may renew their locks.
func (s *shares) mayRenew(groupID string) bool {
	return !strings.EqualFold(s.config(groupID, "share.renew.acknowledge.enable"), "false")
}

// configure gives a partition's state the configs that its group has now.
func (s *shares) configure(p *part) {
	p.state.DeliveryMax, p.state.LocksMax = s.deliveryMax(p.group), s.locksMax(p.group)
	p.state.deadLetters = s.deadLetterTopic(p.group) != ""
}

func (s *shares) deliveryMax(groupID string) int16 {
	return int16(s.number(groupID, "share.delivery.count.limit", int64(s.Config.ShareDeliveryCountLimit)))
}

func (s *shares) locksMax(groupID string) int64 {
	return s.number(groupID, "share.partition.max.record.locks", int64(s.Config.SharePartitionRecordLocks))
}

// duration reads an ISO duration of days, hours, minutes and seconds.
func duration(text string) (time.Duration, error) {
	rest := text
	if len(rest) < 3 || rest[0] != 'P' {
		return 0, fmt.Errorf("duration %q", text)
	}
	rest = rest[1:]
	var total time.Duration
	clock := false
	for len(rest) > 0 {
		if rest[0] == 'T' && !clock {
			clock, rest = true, rest[1:]
			continue
		}
		n := 0
		for n < len(rest) && (rest[n] >= '0' && rest[n] <= '9' || rest[n] == '.') {
			n++
		}
		if n == 0 || n == len(rest) {
			return 0, fmt.Errorf("duration %q", text)
		}
		v, err := strconv.ParseFloat(rest[:n], 64)
		unit, known := map[string]time.Duration{"D": 24 * time.Hour, "TH": time.Hour, "TM": time.Minute, "TS": time.Second}[map[bool]string{true: "T"}[clock]+rest[n:n+1]]
		if err != nil || !known {
			return 0, fmt.Errorf("duration %q", text)
		}
		total += time.Duration(v * float64(unit))
		rest = rest[n+1:]
	}
	return total, nil
}
