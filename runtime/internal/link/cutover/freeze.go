package cutover

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// changeMirrors stores a change of the current version of each of mirrors.
func changeMirrors(ctx context.Context, s *session.Session, mirrors []mirror.Topic, change func(mirror.Topic) mirror.Topic) error {
	var changes []controller.ObjectChange
	for _, m := range s.View().Current(mirrors) {
		changes = append(changes, change(m).Change())
	}
	return s.Put(ctx, changes...)
}

// UndoRollback makes those of mirrors writable again that a rollback has frozen, finished or not.
func UndoRollback(ctx context.Context, s *session.Session, mirrors []mirror.Topic) error {
	frozen := mirror.InState(mirrors, linkapi.Frozen)
	if !mirror.CanRollBack(s.Link) || len(frozen) == 0 {
		return nil
	}
	for _, m := range frozen {
		if m.WentBack(s.Link) {
			s.Note("%s: what clients have done at the source since the rollback is not here", m.Topic)
		}
	}
	if s.Link.State == linkapi.RolledBack {
		if err := restartLink(ctx, s); err != nil {
			return err
		}
	}
	return unfreeze(ctx, s, frozen)
}

// restartLink first marks the topics, for which the state RolledBack may have stood.
func restartLink(ctx context.Context, s *session.Session) error {
	if err := changeMirrors(ctx, s, s.Mirrors(linkapi.Frozen), asRolledBack); err != nil {
		return err
	}
	s.Link.State = linkapi.Promoted
	if len(s.Mirrors(linkapi.Mirroring)) > 0 {
		s.Link.State = linkapi.Mirroring
	}
	return s.Save(ctx)
}

// unfreeze returns when all partitions of mirrors accept writes.
func unfreeze(ctx context.Context, s *session.Session, mirrors []mirror.Topic) error {
	if err := changeMirrors(ctx, s, mirrors, unfrozen); err != nil || len(mirrors) == 0 {
		return err
	}
	return backoff.Retry(ctx, cluster.Poll.For(session.CutoverWait), func() error {
		writable, _ := s.AskLeaders(ctx, session.PeerRequest{Link: s.Link.Name, Step: linkapi.Promoted})
		return session.AllReported(writable, mirrors...)
	})
}

// withoutRolledBack names and leaves out the topics that a standby's cut-over has kept read-only.
func withoutRolledBack(s *session.Session, mirrors []mirror.Topic) []mirror.Topic {
	return slices.DeleteFunc(mirrors, func(m mirror.Topic) bool {
		if m.RolledBack {
			s.Note("%s stays read-only, as the primary had rolled it back; delete it, or make it writable with sluice link failover %s --topics %[1]s", m.Topic, s.Link.Name)
		}
		return m.RolledBack
	})
}

// UndoPrimarysRollback makes those of mirrors writable that withoutRolledBack has named.
func UndoPrimarysRollback(ctx context.Context, s *session.Session, mirrors []mirror.Topic) error {
	return unfreeze(ctx, s, slices.DeleteFunc(mirror.InState(mirrors, linkapi.Promoted), func(m mirror.Topic) bool { return !m.RolledBack }))
}

// Freeze makes topics read-only, and returns their final offsets.
func Freeze(ctx context.Context, s *session.Session, mirrors []mirror.Topic) (map[partition.ID]session.ReplicaReport, error) {
	var changes []controller.ObjectChange
	for _, m := range mirrors {
		m.Link, m.State = s.Link.Name, linkapi.Frozen
		changes = append(changes, m.Change())
	}
	if err := s.Put(ctx, changes...); err != nil {
		return nil, err
	}
	return AwaitFrozen(ctx, s, mirrors, nil)
}

// AwaitFrozen also aborts the open transactions of the topics in seal.
func AwaitFrozen(ctx context.Context, s *session.Session, mirrors []mirror.Topic, seal []string) (reports map[partition.ID]session.ReplicaReport, err error) {
	err = backoff.Retry(ctx, cluster.Poll.For(session.CutoverWait), func() error {
		reports, _ = s.AskLeaders(ctx, session.PeerRequest{Link: s.Link.Name, Step: linkapi.Frozen, Seal: seal})
		return session.AllReported(reports, mirrors...)
	})
	return reports, err
}
