package webhdfs

import (
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// SuiteDir is an empty directory of a real cluster, for the crash suite.
type SuiteDir struct {
	Dir  string
	Down atomic.Bool // every request gets a 500

	cluster cluster
	last    *suiteBackend
}

// StartSuite starts a cluster and returns a maker of directories in it.
func StartSuite(t *testing.T) func() *SuiteDir {
	c := startCluster(t, peers.StartHDFS)
	t.Setenv("SLUICE_PEER_HDFS", c.Dir) // for the cases that run in a child process
	return func() *SuiteDir { return &SuiteDir{Dir: newDir(), cluster: c} }
}

// Open is the backend of one process.
func (d *SuiteDir) Open(fault func() error) file.Open {
	return func(at file.Location) (b file.Backend, err error) {
		remote := d.cluster.location(at.Dir)
		remote.Replays, remote.Portable, remote.StagingDir = at.Replays, at.Portable, at.StagingDir
		d.last, err = openForSuite(remote, &d.Down, fault)
		return d.last, err
	}
}

// Files are the contents of all files by name, with what waits for a commit.
func (d *SuiteDir) Files(t *testing.T) map[string]string {
	files := contents(t, open(t, d.cluster.location(d.Dir)))
	d.last.addBuffered(files, d.Dir)
	return files
}
