package file

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/topologies"
)

// Schemes chooses a backend by the scheme of hdfs.path. "file" is the local one.
type Schemes map[string]Open

// HDFS is the api.Factory of hdfs sinks that write to any of the schemes.
func (t Schemes) HDFS(s topologies.Settings, env api.Env) (api.Sink, error) {
	settings, err := readHDFSSettings(s, env)
	if err == nil {
		if err := t.check(settings.at); err != nil {
			s.Fail("hdfs.path", err.Error())
			return nil, s.Err()
		}
	}
	if err != nil || env.ValidateOnly {
		return nil, err
	}
	return startHDFS(t.open, settings, s, env)
}

func (t Schemes) check(at Location) error {
	if t[at.scheme()] != nil {
		return nil
	}
	return fmt.Errorf("cannot write to %s: the supported schemes are %s", at.Store(), strings.Join(slices.Sorted(maps.Keys(t)), ", "))
}

func (t Schemes) open(at Location) (Backend, error) {
	if err := t.check(at); err != nil {
		return nil, err
	}
	return t[at.scheme()](at)
}

// stores are the backends of one sink: that of its Location, and those of the stores in
// which an earlier configuration left files. It changes only during recovery.
type stores struct {
	open     Open
	at       Location
	backends map[string]Backend // by Record.Store
	stranded error              // why the files in an earlier store were not recovered
}

func openStores(open Open, at Location) (*stores, error) {
	own, err := open(at)
	if err != nil {
		return nil, err
	}
	return &stores{open: open, at: at, backends: map[string]Backend{at.Store(): own}}, nil
}

// of is the backend of a file that was staged or recovered in this run.
func (s *stores) of(rec Record) Backend { return s.backends[rec.Store] }

// recover is Backend.Recover in the record's store, which it opens if necessary.
func (s *stores) recover(rec Record) (Recovered, error) {
	if s.of(rec) == nil {
		at, err := s.earlier(rec)
		if err != nil {
			return Recovered{}, err
		}
		b, err := s.open(at)
		if err != nil {
			return Recovered{}, err
		}
		s.backends[rec.Store] = b
	}
	return s.of(rec).Recover(rec)
}

// earlier is the Location of a record from another store, with today's credentials.
func (s *stores) earlier(rec Record) (at Location, err error) {
	at = s.at
	at.URL, at.Dir, at.MakeDir, at.RecoverOnly = nil, "/", false, true
	if rec.Store == "" {
		return at, nil
	}
	scheme, host, _ := strings.Cut(rec.Store, "://")
	at.URL, at.Dir = &url.URL{Scheme: scheme, Host: host}, rec.Dir
	if s.at.URL == nil {
		at.Hadoop, err = hadoopconf.Load() // a file: path does not read it
	} else if strings.HasPrefix(scheme, "s3") && strings.HasPrefix(s.at.URL.Scheme, "s3") {
		at.URL.User = s.at.URL.User
	}
	return at, err
}

// Uploader is a Backend whose Publish goes on in the background.
type Uploader interface {
	// UploadProblem is why a Publish in progress fails, or nil.
	UploadProblem() error
}

// earlierProblem is why files that were staged for an earlier store do not get there.
func (s *stores) earlierProblem() error {
	err := s.stranded
	for store, b := range s.backends {
		if u, ok := b.(Uploader); ok && err == nil && store != s.at.Store() {
			err = u.UploadProblem()
		}
	}
	if err != nil {
		return fmt.Errorf("files staged for an earlier hdfs.path: %w", err)
	}
	return nil
}

// syncNames does not let an unavailable store hide a failed fsync in another.
func (s *stores) syncNames() error {
	var failed, unavailable error
	for _, b := range s.backends {
		if err := b.SyncNames(); errors.Is(err, api.ErrUnavailable) {
			unavailable = err
		} else {
			failed = errors.Join(failed, err)
		}
	}
	return cmp.Or(failed, unavailable)
}

func (s *stores) close() {
	for _, b := range s.backends {
		b.Close()
	}
}
