// Package remoteconf reads an agent's configuration from ZooKeeper or from URIs, and keeps
// a copy with which the agent can start while the server is down.
package remoteconf

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/runtime/deploy"
)

// place is where one file of a configuration is.
type place interface {
	Get(ctx context.Context) ([]byte, error)
	// String names it in messages, without secrets.
	String() string
}

// source is a [deploy.Remote].
type source struct {
	backup *Backup // nil: none is kept
	log    *slog.Logger
	places []place
	znode  *zookeeper.Node // nil for URIs
}

// fromZooKeeper returns the configuration in the znode base/agent. An empty base is /flume.
func fromZooKeeper(connect, base, agent string) (*source, error) {
	node, err := zookeeper.New(connect, path.Join(cmp.Or(base, "/flume"), agent))
	if err != nil {
		return nil, fmt.Errorf("-z: %w", err)
	}
	return &source{places: []place{node}, znode: node}, nil
}

func (s *source) names() (names []string) {
	for _, p := range s.places {
		names = append(names, p.String())
	}
	return names
}

// Read returns all files, or none.
func (s *source) Read(ctx context.Context) ([]deploy.File, error) {
	var files []deploy.File
	for _, p := range s.places {
		data, err := p.Get(ctx)
		if err != nil {
			return nil, err
		}
		if s.znode != nil && len(bytes.TrimSpace(data)) == 0 { // created, and not yet set
			return nil, fmt.Errorf("the znode %s is empty; set it to the text of a flume.conf", p)
		}
		files = append(files, deploy.File{Name: p.String(), Text: string(data)})
	}
	return files, nil
}

// Watch reports the changes of a znode. URIs have to be polled.
func (s *source) Watch(ctx context.Context, changed func()) {
	if s.znode != nil {
		s.znode.Watch(ctx, changed)
	}
}

// Deployed replaces the backup. So that is always a configuration that has run.
func (s *source) Deployed(files []deploy.File) {
	if s.backup == nil {
		return
	}
	if err := s.backup.write(files); err != nil {
		s.log.Warn("cannot back up the configuration", "file", s.backup.path(), "err", err)
	}
}

var startRetry = backoff.Policy{Min: 500 * time.Millisecond, Max: 10 * time.Second}

// first returns the files to start with: the server's, else the backup's. With wait it
// retries until ctx ends instead of failing.
func (s *source) first(ctx context.Context, wait bool) ([]deploy.File, error) {
	for attempt := 0; ; attempt++ {
		files, err := s.Read(ctx)
		if err == nil || ctx.Err() != nil {
			return files, cmp.Or(ctx.Err(), err)
		}
		if s.backup != nil && attempt == 0 {
			files, saved, unusable := s.backup.read(s.names())
			if unusable == nil {
				s.log.Warn("cannot read the configuration; starting with its backup", "file", s.backup.path(), "saved", saved, "err", err)
				return files, nil
			}
			err = fmt.Errorf("%w (and no backup: %v)", err, unusable)
		}
		if !wait {
			return nil, err
		}
		s.log.Warn("waiting for the configuration", "err", err)
		if err := startRetry.Wait(ctx, attempt); err != nil {
			return nil, err
		}
	}
}
