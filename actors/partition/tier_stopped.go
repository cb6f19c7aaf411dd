package partition

import (
	"context"
	"log/slog"

	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// StoppedLog is the TierLog of a replica that no longer runs, for tiered.Tier.ExtendBackup. It takes
// every entry for committed. It has no actor, so it must not be asked to confirm or commit.
type StoppedLog struct{ TierLog }

// Stopped returns the StoppedLog of a log that nothing writes to.
func Stopped(log *persistence.Log, id ID, topic [16]byte) StoppedLog {
	p := &part{Env: Env{ID: id, TopicID: topic, Log: slog.New(slog.DiscardHandler)}}
	// A replica may have copied a compacted log without ever compacting its own.
	p.init(id, 0, p.Log, &Config{Compact: true}, nil)
	p.log.Store(log)
	p.serving.Store(true)
	p.publish(view{start: log.Start(), stable: log.Next(), hw: log.Next(), end: log.Next()})
	return StoppedLog{Ref{p}.Tier()}
}

// LostDeletes implements tiered.BackupLog.
func (l StoppedLog) LostDeletes(_ context.Context, from record.Offset) (bool, error) {
	c := core{shared: &l.ref.p.shared, log: l.ref.p.log.Load()}
	if err := c.loadCleaned(nil, 0); err != nil {
		return false, err
	}
	return l.precedes(from, c.cleaned.index)
}

// loadStopped is load for a log without a core.
func loadStopped[T any](log journal, family byte, decode func([]byte) (*T, error), begin func() *T) (*T, error) {
	return load(&core{log: log, kept: kept{generations: map[byte]uint32{}, chunks: map[byte]uint16{}}}, family, decode, begin)
}

// StoredHead returns the last Head in the log of a replica that does not run.
func StoredHead(log *persistence.Log) (tiered.Head, error) {
	var snapshot shared
	if _, err := loadStopped(log, persistence.KeySnapshot, snapshot.decodeSnapshot, snapshot.emptyState); err != nil {
		return tiered.Head{}, err
	}
	var last persistence.Entry
	err := log.Recordless(func(e persistence.Entry) error {
		if mayBeHead(e) {
			last = e
		}
		return nil
	})
	if err != nil || last.Index == 0 {
		return snapshot.tierHead(), err
	}
	data, err := log.Read(last, nil)
	if head := tiered.ParseHead(data); head.After(snapshot.tierHead()) {
		return head, err
	}
	return snapshot.tierHead(), err
}
