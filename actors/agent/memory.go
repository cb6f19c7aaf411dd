package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	deadletterfile "github.com/sluicehq/sluice/actors/internal/deadletter"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"
)

// How many events of a stopping memory channel share an fsync, and so are copied at once.
const (
	lettersPerSync = 10_000
	bytesPerSync   = 2 << 20
)

// Estimates of the time to write dead letters on a busy machine.
const (
	timePerLetter     = 50 * time.Microsecond
	timePerLetterByte = 20 * time.Nanosecond
)

// drainMemory waits until the memory channels that have sinks are empty.
func (st *stopper) drainMemory(ctx context.Context, channels map[string]runningChannel, sinks map[string]runningSink) {
	drained := map[string]bool{}
	for _, s := range sinks {
		for _, m := range s.spec.Members {
			name := m.Channel.Name()
			if _, ending := channels[name]; ending && m.Channel.Volatile() && !st.running.replays(st.running.definition, name) && s.spec.Paused.Swap(false) {
				st.env.Log.Info("paused sink drains a memory channel that stops, whose events would be lost", "agent", st.env.name, "sink", m.Name)
				defer s.spec.Paused.Store(true)
			}
			drained[name] = drained[name] || !s.spec.Paused.Load()
		}
	}
	for name, c := range channels {
		for drained[name] && c.ref.Volatile() && ctx.Err() == nil { // a later Inspect would fail for an empty channel too
			s, err := c.ref.Inspect(ctx)
			if err != nil {
				st.env.Log.Warn("channel not drained", "channel", name, "err", err)
				break
			}
			if s.Held == 0 {
				break
			}
			backoff.Sleep(ctx, 20*time.Millisecond)
		}
	}
}

// drainEnding lets the sinks deliver what the memory channels that go still hold.
func (st *stopper) drainEnding(ctx context.Context, actions map[string]topologies.Action, channels map[string]runningChannel, sinks map[string]runningSink) {
	ending := map[string]runningChannel{}
	for name, p := range channels {
		if ends(actions[name]) && !st.running.removed.isDone(name) {
			ending[name] = p
		}
	}
	st.drainMemory(ctx, ending, sinks)
}

// drainInTime is drainMemory within haltMax.
func (st *stopper) drainInTime(ctx context.Context, channels map[string]runningChannel, sinks map[string]runningSink) {
	ctx, cancel := context.WithTimeout(ctx, haltMax)
	defer cancel()
	st.drainMemory(ctx, channels, sinks)
}

// drainBeforeExit is drainMemory that leaves up to half of its time for emptyMemory.
func (st *stopper) drainBeforeExit(ctx context.Context, channels map[string]runningChannel, sinks map[string]runningSink) {
	end, bounded := ctx.Deadline()
	if !bounded {
		st.drainMemory(ctx, channels, sinks)
		return
	}
	half := time.Until(end) / 2
	for ctx.Err() == nil { // the time to leave shrinks as the sinks deliver
		wait := time.Until(end) - min(st.timeForLetters(channels), half)
		if wait <= 0 {
			return
		}
		waiting, cancel := context.WithTimeout(ctx, wait)
		st.drainMemory(waiting, channels, sinks)
		drained := waiting.Err() == nil
		cancel()
		if drained {
			return
		}
	}
}

func (st *stopper) timeForLetters(channels map[string]runningChannel) (total time.Duration) {
	for name, p := range channels {
		if st.running.hasOnlyCopy(name, p) {
			s := p.counts()
			total += time.Duration(s.Held)*timePerLetter + time.Duration(s.Bytes)*timePerLetterByte
		}
	}
	return total
}

// emptyAtStop is emptyMemory for all channels. LeftBehind waits for it, and then includes lostInput.
func (st *stopper) emptyAtStop(channels map[string]runningChannel, lostInput error) {
	defer st.report.beginEmptying()()
	left := lostInput
	for name, p := range channels {
		_, undelivered := st.emptyMemory(name, p)
		left = errors.Join(left, undelivered)
	}
	st.report.account()
	st.report.noteStopped(errors.Join(left, st.staging.describeLeft()))
}

// emptyAtChange is emptyMemory for a channel that Apply stops. LeftBehind waits for it too.
func (st *stopper) emptyAtChange(name string, p runningChannel) (lost int64) {
	defer st.report.beginEmptying()()
	lost, left := st.emptyMemory(name, p)
	st.env.reportLoss(left)
	st.warnOfUndrained(name, p)
	return lost
}

// emptyMemory comes before a channel stops, and after its sources and sinks have. Events that exist
// only in its memory become dead letters. It returns how many are lost instead, and an error that names both.
func (st *stopper) emptyMemory(name string, p runningChannel) (lost int64, left error) {
	if st.running.hasOnlyCopy(name, p) {
		moved, err := st.moveToDeadLetters(p.ref, letterBatch(p))
		if err != nil {
			st.env.Log.Error("cannot keep the events of a stopping memory channel", "agent", st.env.name, "channel", name, "err", err)
		}
		if moved > 0 {
			st.env.Log.Warn("memory channel stopped with events in it: they are dead letters; see sluice dlq list", "agent", st.env.name, "channel", name, "events", moved)
			left = stopreport.DeadLettersError(fmt.Sprintf("%d events in memory channel %s.%s were not delivered, and are dead letters; send them with sluice dlq redrive", moved, st.env.name, name))
		}
	}
	if lost = st.loses(name, p); lost > 0 {
		text := fmt.Sprintf("%d events in memory channel %s.%s are lost; use a file channel, or raise --drain", lost, st.env.name, name)
		if p.ref.Java() {
			text = fmt.Sprintf("%d events in Java channel %s.%s are lost, unless its class stores them; use a file channel", lost, st.env.name, name)
		}
		left = errors.Join(left, stopreport.LostError(text))
	}
	return lost, left
}

// letterBatch goes by the average size of a channel's events.
func letterBatch(p runningChannel) int {
	s := p.counts()
	if s.Bytes == 0 {
		return lettersPerSync
	}
	return int(min(1+s.Held*bytesPerSync/int64(s.Bytes), lettersPerSync))
}

// moveToDeadLetters takes from a channel as a sink does, so the ledger and the sources' positions follow.
func (st *stopper) moveToDeadLetters(from channel.Ref, batch int) (moved int, err error) {
	owner := topologies.Component{Name: from.Name()} // names the queue if there is no sink
	for _, s := range slices.Backward(st.running.definition.Sinks) {
		if slices.Contains(s.Channels, from.Name()) {
			owner = s
			from.Taker(s.Name).Close() // a sink that hangs still holds the batches that it has taken
		}
	}
	taker := from.Taker("dead letters")
	defer taker.Close()
	asker := ask.NewAsker(st.env.Tree.System())
	defer asker.Close()
	for {
		taken, err := taker.Take(batch)
		if taken == nil {
			return moved, err
		}
		if err := st.writeLetters(&owner, taken); err != nil {
			return moved, err
		}
		moved += taken.Records
		commit := &channel.Commit{Life: taken.Life, Leases: []uint64{taken.ID}, Dead: taken.Records}
		if err := from.Commit(taker.Alive(), asker, commit); err != nil {
			return moved, err
		}
	}
}

// writeLetters releases taken, and returns nil once its events are on disk in the queue of sink.
func (st *stopper) writeLetters(sink *topologies.Component, taken *channel.Lease) error {
	defer taken.Release()
	queue := st.env.DeadLetters.InFile(deadletter.Name{Agent: st.env.stateName(), Component: sink.StateName()})
	var letters []deadletter.Letter
	for _, v := range taken.Views {
		for i := range v.Count {
			letters = append(letters, deadletter.New(deadletter.Origin{Sink: sink.Name}, v.Slab, v.First+i, deadletterfile.CodeStopped, "its memory channel stopped"))
		}
	}
	discarded, err := queue.Add(letters)
	if err != nil {
		return err
	}
	if discarded > 0 {
		return errors.New("the dead-letter queue is full, and deadLetter.whenFull is discard")
	}
	return queue.Sync()
}

// loses says how many events are lost with a channel that stops now.
func (st *stopper) loses(name string, p runningChannel) int64 {
	if !p.ref.Volatile() {
		return 0
	}
	held := p.counts().Held
	if held > 0 && st.running.replays(st.running.definition, name) {
		st.env.Log.Info("memory channel stopped with events in it: they are read again", "agent", st.env.name, "channel", name, "events", held)
		return 0
	}
	if held > 0 && p.ref.Java() {
		st.env.Log.Warn("Java channel stopped with events in it: they are lost unless its class stores them", "agent", st.env.name, "channel", name, "events", held)
	} else if held > 0 {
		st.env.Log.Warn("memory channel stopped with events in it: they are lost", "agent", st.env.name, "channel", name, "events", held)
	}
	return held
}
