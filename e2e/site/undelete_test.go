package site

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

// undeleteScratch checks that a topic which is deleted right after a write comes back with that.
// It runs after the faults, any of which may outlast the shortened grace period.
func undeleteScratch(ctx context.Context, s *site) error {
	if !s.layout.tier {
		return nil
	}
	const value = "deleted by mistake"
	if err := recreateScratch(s, s.fork(), value); err != nil {
		return err
	}
	deleted, err := s.cluster.Admin().DeleteTopic(ctx, "scratch")
	if err != nil {
		return err
	}
	if _, err := s.cluster.run(ctx, "restore", "--from-tier", "--topics="+base64.RawURLEncoding.EncodeToString(deleted.ID[:])); err != nil {
		return fmt.Errorf("undelete scratch: %w", err)
	}
	return eventually(ctx, func(ctx context.Context) error {
		list, err := describe(ctx, s.cluster, "scratch")
		for _, p := range list {
			log, failed := p.read(ctx, p.Leader, readCommitted, 0)
			if slices.ContainsFunc(log.records, func(r *kgo.Record) bool { return string(r.Value) == value }) {
				return nil
			}
			err = errors.Join(err, failed)
		}
		return errors.Join(errors.New("scratch is back without its last record"), err)
	})
}
