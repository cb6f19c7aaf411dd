package link

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/linkapi"
)

// changeMirrors stores a change of the current version of each of mirrors.
func changeMirrors(ctx context.Context, s *session, mirrors []mirror, change func(mirror) mirror) error {
	var changes []controller.ObjectChange
	for _, m := range s.view().current(mirrors) {
		changes = append(changes, change(m).Change())
	}
	return s.put(ctx, changes...)
}

// undoRollback makes those of mirrors writable again that a rollback has frozen, finished or not.
func undoRollback(ctx context.Context, s *session, mirrors []mirror) error {
	frozen := inState(mirrors, linkapi.Frozen)
	if !canRollBack(s.link) || len(frozen) == 0 {
		return nil
	}
	for _, m := range frozen {
		if m.wentBack(s.link) {
			s.note("%s: what clients have done at the source since the rollback is not here", m.Topic)
		}
	}
	if s.link.State == linkapi.RolledBack {
		if err := restartLink(ctx, s); err != nil {
			return err
		}
	}
	return unfreeze(ctx, s, frozen)
}

// restartLink first marks the topics, for which the state RolledBack may have stood.
func restartLink(ctx context.Context, s *session) error {
	if err := changeMirrors(ctx, s, s.mirrors(linkapi.Frozen), mirror.asRolledBack); err != nil {
		return err
	}
	s.link.State = linkapi.Promoted
	if len(s.mirrors(linkapi.Mirroring)) > 0 {
		s.link.State = linkapi.Mirroring
	}
	return s.save(ctx)
}

// unfreeze returns when all partitions of mirrors accept writes.
func unfreeze(ctx context.Context, s *session, mirrors []mirror) error {
	if err := changeMirrors(ctx, s, mirrors, mirror.unfrozen); err != nil || len(mirrors) == 0 {
		return err
	}
	return retry(ctx, cutoverWait, func() error {
		writable, _ := s.askLeaders(ctx, PeerRequest{Link: s.link.Name, Step: linkapi.Promoted})
		return allReported(writable, mirrors...)
	})
}

// withoutRolledBack names and leaves out the topics that a standby's cut-over has kept read-only.
func withoutRolledBack(s *session, mirrors []mirror) []mirror {
	return slices.DeleteFunc(mirrors, func(m mirror) bool {
		if m.RolledBack {
			s.note("%s stays read-only, as the primary had rolled it back; delete it, or make it writable with sluice link failover %s --topics %[1]s", m.Topic, s.link.Name)
		}
		return m.RolledBack
	})
}

// undoPrimarysRollback makes those of mirrors writable that withoutRolledBack has named.
func undoPrimarysRollback(ctx context.Context, s *session, mirrors []mirror) error {
	return unfreeze(ctx, s, slices.DeleteFunc(inState(mirrors, linkapi.Promoted), func(m mirror) bool { return !m.RolledBack }))
}
