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

// drainBeforeExit is drainMemory that leaves up to half of its time for emptyMemory.
func (g *Agent) drainBeforeExit(ctx context.Context, channels map[string]channelPart, sinks map[string]sinkPart) {
	end, bounded := ctx.Deadline()
	if !bounded {
		g.drainMemory(ctx, channels, sinks)
		return
	}
	half := time.Until(end) / 2
	for ctx.Err() == nil { // the time to leave shrinks as the sinks deliver
		wait := time.Until(end) - min(g.timeForLetters(channels), half)
		if wait <= 0 {
			return
		}
		waiting, cancel := context.WithTimeout(ctx, wait)
		g.drainMemory(waiting, channels, sinks)
		drained := waiting.Err() == nil
		cancel()
		if drained {
			return
		}
	}
}

func (g *Agent) timeForLetters(channels map[string]channelPart) (total time.Duration) {
	for name, p := range channels {
		if g.hasOnlyCopy(name, p) {
			s := p.counts()
			total += time.Duration(s.Held)*timePerLetter + time.Duration(s.Bytes)*timePerLetterByte
		}
	}
	return total
}

// hasOnlyCopy reports whether a channel's events exist only in the memory of this process.
func (g *Agent) hasOnlyCopy(name string, p channelPart) bool {
	return p.ref.Volatile() && !p.ref.Java() && !g.replays(g.now, name)
}

// emptyAtStop is emptyMemory for all channels. LeftBehind waits for it, and then includes lostInput.
func (g *Agent) emptyAtStop(channels map[string]channelPart, lostInput error) {
	g.emptying.Lock()
	defer g.emptying.Unlock()
	left := lostInput
	for name, p := range channels {
		_, undelivered := g.emptyMemory(name, p)
		left = errors.Join(left, undelivered)
	}
	g.account()
	g.leftBehind = errors.Join(left, g.leftStaged())
	close(g.emptied)
}

// emptyAtChange is emptyMemory for a channel that Apply stops. LeftBehind waits for it too.
func (g *Agent) emptyAtChange(name string, p channelPart) (lost int64) {
	g.emptying.Lock()
	defer g.emptying.Unlock()
	lost, left := g.emptyMemory(name, p)
	g.reportLoss(left)
	g.warnOfUndrained(name, p)
	return lost
}

// emptyMemory comes before a channel stops, and after its sources and sinks have. Events that exist
// only in its memory become dead letters. It returns how many are lost instead, and an error that names both.
func (g *Agent) emptyMemory(name string, p channelPart) (lost int64, left error) {
	if g.hasOnlyCopy(name, p) {
		moved, err := g.moveToDeadLetters(p.ref, letterBatch(p))
		if err != nil {
			g.env.Log.Error("cannot keep the events of a stopping memory channel", "agent", g.name, "channel", name, "err", err)
		}
		if moved > 0 {
			g.env.Log.Warn("memory channel stopped with events in it: they are dead letters; see sluice dlq list", "agent", g.name, "channel", name, "events", moved)
			left = stopreport.DeadLettersError(fmt.Sprintf("%d events in memory channel %s.%s were not delivered, and are dead letters; send them with sluice dlq redrive", moved, g.name, name))
		}
	}
	if lost = g.loses(name, p); lost > 0 {
		text := fmt.Sprintf("%d events in memory channel %s.%s are lost; use a file channel, or raise --drain", lost, g.name, name)
		if p.ref.Java() {
			text = fmt.Sprintf("%d events in Java channel %s.%s are lost, unless its class stores them; use a file channel", lost, g.name, name)
		}
		left = errors.Join(left, stopreport.LostError(text))
	}
	return lost, left
}

// letterBatch goes by the average size of a channel's events.
func letterBatch(p channelPart) int {
	s := p.counts()
	if s.Bytes == 0 {
		return lettersPerSync
	}
	return int(min(1+s.Held*bytesPerSync/int64(s.Bytes), lettersPerSync))
}

// moveToDeadLetters takes from a channel as a sink does, so the ledger and the sources' positions follow.
func (g *Agent) moveToDeadLetters(from channel.Ref, batch int) (moved int, err error) {
	owner := topologies.Component{Name: from.Name()} // names the queue if there is no sink
	for _, s := range slices.Backward(g.now.Sinks) {
		if slices.Contains(s.Channels, from.Name()) {
			owner = s
			from.Taker(s.Name).Close() // a sink that hangs still has its leases
		}
	}
	taker := from.Taker("dead letters")
	defer taker.Close()
	asker := ask.NewAsker(g.env.Tree.System())
	defer asker.Close()
	for {
		lease, err := taker.Take(batch)
		if lease == nil {
			return moved, err
		}
		if err := g.writeLetters(&owner, lease); err != nil {
			return moved, err
		}
		moved += lease.Records
		commit := &channel.Commit{Life: lease.Life, Leases: []uint64{lease.ID}, Dead: lease.Records}
		if err := from.Commit(taker.Alive(), asker, commit); err != nil {
			return moved, err
		}
	}
}

// writeLetters releases lease, and returns nil once its events are on disk in the queue of sink.
func (g *Agent) writeLetters(sink *topologies.Component, lease *channel.Lease) error {
	defer lease.Release()
	queue := g.env.DeadLetters.InFile(deadletter.Name{Agent: g.StateName(), Component: sink.StateName()})
	var letters []deadletter.Letter
	for _, v := range lease.Views {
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
