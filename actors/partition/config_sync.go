package partition

import (
	"context"
	"errors"
	"reflect"
)

// Deletions are planned outside of the actor, by configs that may change meanwhile or be stale
// already. So each asks the cluster just before it takes effect, and is dropped if they differ.

// errReconfigured ends work that was planned with other configs. The next check plans it again.
var errReconfigured = errors.New("the topic's configs have changed")

// syncConfig returns when Configure was called for all changes made before the call.
func (p *part) syncConfig(ctx context.Context) (err error) {
	if p.SyncConfig != nil {
		err = p.SyncConfig(ctx)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// compactsLike reports whether a pass that was planned with c is right for other too.
func (c *Config) compactsLike(other *Config) bool {
	return c.Compact == other.Compact && c.compaction() == other.compaction() && reflect.DeepEqual(c.Cuts, other.Cuts)
}

// passContext returns the context of a new pass. Configure cancels it, so read the configs afterwards.
func (p *part) passContext() context.Context {
	ctx, cancel := context.WithCancelCause(p.life)
	p.interruptPass()
	p.cancelPass.Store(&cancel)
	return ctx
}

// interruptPass ends the pass that waits or runs, if any.
func (p *part) interruptPass() {
	if cancel := p.cancelPass.Load(); cancel != nil {
		(*cancel)(errReconfigured)
	}
}

// WatchConfig returns a function that reports whether the replica's configs of now are still the topic's.
func (l TierLog) WatchConfig() (unchanged func(context.Context) (bool, error)) {
	p := l.ref.p
	planned := p.config.Load()
	return func(ctx context.Context) (bool, error) {
		err := p.syncConfig(ctx)
		return err == nil && p.config.Load() == planned, err
	}
}
