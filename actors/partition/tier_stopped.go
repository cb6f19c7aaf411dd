package partition

import (
	"context"
	"log/slog"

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
	p.shared.init(id, 0, p.Log, &Config{Compact: true}, nil)
	p.log.Store(log)
	p.serving.Store(true)
	p.publish(view{start: log.Start(), stable: log.Next(), hw: log.Next(), end: log.Next()})
	return StoppedLog{Ref{p}.Tier()}
}

// LostDeletes implements tiered.BackupLog.
func (l StoppedLog) LostDeletes(_ context.Context, from record.Offset) (bool, error) {
	c := core{shared: &l.ref.p.shared, log: l.ref.p.log.Load()}
	if err := c.loadCleaned(); err != nil {
		return false, err
	}
	return l.precedes(from, c.cleaned.index)
}
