package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluicehq/sluice/actors/sink"
)

// stagingDir has a directory for each sink with the files that it has committed but not
// yet uploaded to S3. Their events are in no channel any more.
func (g *Agent) stagingDir() string { return filepath.Join(g.env.Dir, "staging", g.name) }

// stagedFiles counts those files by sink. Empty directories are left out.
func (g *Agent) stagedFiles() (map[string]int, error) {
	dirs, err := os.ReadDir(g.stagingDir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	counts := map[string]int{}
	for _, dir := range dirs {
		if !dir.IsDir() {
			continue
		}
		files, readErr := os.ReadDir(filepath.Join(g.stagingDir(), dir.Name()))
		if err = errors.Join(err, readErr); len(files) > 0 {
			counts[dir.Name()] = len(files)
		}
	}
	return counts, err
}

// uploader is the running sink that will upload the files staged under name, or nil. Behind
// a topic channel a sink has another state, without their records. Under mu.
func (g *Agent) uploader(name string) *sink.Member {
	for _, p := range g.sinks {
		for i, m := range p.spec.Members {
			if m.Name == name && p.kinds[i] == "hdfs" && m.Channel.Topic() == nil {
				return m
			}
		}
	}
	return nil
}

// warnOfStrandedFiles logs the staged files that no sink will upload. Under mu.
func (g *Agent) warnOfStrandedFiles() {
	counts, err := g.stagedFiles()
	if err != nil {
		g.env.Log.Warn("cannot count the files staged for S3", "agent", g.name, "err", err)
	}
	for name, files := range counts {
		if g.halted || g.uploader(name) == nil {
			g.env.Log.Warn("a removed or changed sink left files that are not uploaded to S3; run it again with its name, type and channel to upload them",
				"agent", g.name, "sink", name, "files", files, "staging", filepath.Join(g.stagingDir(), name))
		}
	}
}

// checkUploads fails if stopping the agent could not upload its staged files. Files of a
// healthy sink do not count: an open one may close only when the sink stops. Under mu.
func (g *Agent) checkUploads() error {
	counts, err := g.stagedFiles()
	for name, files := range counts {
		if m := g.uploader(name); m == nil || m.Trouble() != nil {
			return fmt.Errorf("sink %s cannot upload its %d staged files", name, files)
		}
	}
	return err
}
